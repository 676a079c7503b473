# The quick suite and the linters, on the two newest releases of Go. The runner's user is not root.
# .ci/run has the other tests.
name: test

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  test:
    name: Go ${{ matrix.go }}
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        go: ["1.26", "1.27"]
    env:
      GOTOOLCHAIN: local # Otherwise both jobs would fetch the toolchain that go.mod names.
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: ${{ matrix.go }}
          check-latest: true
          cache-dependency-path: |
            go.sum
            .ci/tools/go.sum
      - run: make test lint
