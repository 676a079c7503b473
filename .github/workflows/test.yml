# What each change must pass. The release workflow calls this one, too.
name: test

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  # test/README.md says what the gate runs.
  gate:
    runs-on: ubuntu-24.04
    timeout-minutes: 75 # The caches are cold here. Two cores then need 20 minutes, and slow ones twice as long.
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # Tests build the previous release from the history.
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version-file: go.mod
          cache: false # The gate runs as root, whose caches this action does not save.
      - name: Let root use the clone, and make Debian machines on Ubuntu
        run: |
          sudo git config --system --add safe.directory "$GITHUB_WORKSPACE"
          sudo apt-get update
          sudo apt-get install --yes debian-archive-keyring
      - run: sudo env "PATH=$PATH" .ci/run

  # The quick suite and the linters must also pass without root, and on the newest patch release of Go.
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    env:
      GOTOOLCHAIN: local # Otherwise Go would fetch the toolchain that go.mod names.
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27"
          check-latest: true
          cache-dependency-path: |
            go.sum
            .ci/tools/go.sum
      - run: make test lint
