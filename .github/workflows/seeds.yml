# Each night: the tests that are too slow for the gate, such as the soak, the whole table of outages, all tests with the race
# detector, and the random tests with new seeds. To repeat a run, use the command in its log.
name: seeds

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  simulate:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # The walks build the previous release from the history.
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version-file: go.mod
          cache: false # The tests run as root, whose caches this action does not save.
      - name: Let root use the clone
        run: sudo git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - name: Draw a seed, and test
        run: |
          seed=$(shuf --input-range 1000-1000000000 --head-count 1)
          echo "make check-release ARGS='sim race e2e' SEED=$seed" | tee -a "$GITHUB_STEP_SUMMARY"
          sudo env "PATH=$PATH" make check-release ARGS='sim race e2e' SEED="$seed"
