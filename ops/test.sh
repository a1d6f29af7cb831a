#!/usr/bin/env bash
# Every test. `--long` adds the long suites. Sets up and builds what it needs first; needs root, since the
# end-to-end tests make networks of their own.
#
# `--quick` runs the tests that need neither root nor a browser and take little time (.config/nextest.toml). It installs
# nothing.
set -euo pipefail
cd "$(dirname "$0")/.."
# So that property tests try the same cases in every run. Set another to search further.
export PROPTEST_RNG_SEED=${PROPTEST_RNG_SEED:-1}
arguments=()
case ${1:-} in
    --long) arguments+=(--run-ignored all) ;;
    --quick)
        . ops/env.sh
        for program in cargo-nextest ffmpeg node; do
            command -v $program >/dev/null || { echo "$program is missing: run ops/setup.sh --tests once" >&2; exit 1; }
        done
        exec cargo nextest run --locked --workspace --profile quick
        ;;
    "") ;;
    *)
        echo "usage: ops/test.sh [--quick | --long]" >&2
        exit 2
        ;;
esac
ops/setup.sh "${1:---tests}"
ops/package.sh --for-tests
# Here, since the tests that need them have a time limit.
[ "${1:-}" != --long ] || ops/release-cache.sh 1928378e >/dev/null
[ "${1:-}" != --long ] || ops/release-cache.sh 4acab18f >/dev/null
[ "${1:-}" != --long ] || ops/release.sh --for-tests --arm64 >/dev/null
[ "${1:-}" != --long ] || ops/test-servers.sh --garage
[ "${1:-}" != --long ] || ops/test-analytics.sh
. ops/env.sh
exec cargo nextest run --locked --workspace "${arguments[@]}"
