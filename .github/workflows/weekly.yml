# Untried: actionlint accepts this file, but it has never run on GitHub.
name: Weekly

on:
  schedule:
    - cron: "17 3 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  long:
    runs-on: ubuntu-24.04
    # A new machine builds everything first, and for some parts the last release or the packages for arm64.
    timeout-minutes: 150
    strategy:
      fail-fast: false
      matrix:
        part: [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16]
    container:
      image: rust:1.100-bookworm
      # The tests make network namespaces and mounts, and leave orphans to be reaped.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
          # The last release is built from the history.
          fetch-depth: 0
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - run: .ci/prepare
      - run: ops/test.sh --long --part ${{ matrix.part }}/${{ strategy.job-total }}

  advisories:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    container: rust:1.100-bookworm
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - run: .ci/prepare
      - run: ops/advisories.sh
