#!/usr/bin/env bash
# Runs tests. The end-to-end tests need root, since they make networks of their own.
#
#   ops/test.sh                    all but the long tests; sets up and builds what they need
#   ops/test.sh --long             the same, and then the long tests
#   ops/test.sh --long --part K/N  only one of N parts of the long tests
#   ops/test.sh --text             the checks that only read text, in seconds
#   ops/test.sh --quick            those that need neither root nor a browser and take little time (.config/nextest.toml)
#   ops/test.sh --only FILTER ...  the tests in tests/tests whose names contain FILTER, such as end-to-end and browser tests.
#                                  It compiles no other tests. Further arguments go to `cargo nextest run`
#
# --quick and --only install nothing: run `ops/setup.sh --tests` once.
set -euo pipefail
cd "$(dirname "$0")/.."
# So that property tests try the same cases in every run. Set another to search further.
export PROPTEST_RNG_SEED=${PROPTEST_RNG_SEED:-1}

usage() {
    echo "usage: ops/test.sh [--text | --quick | --only FILTER | --long [--part K/N]]" >&2
    exit 2
}

check_text() { cargo test --locked --quiet --package holdfast-checks; }

use_installed_tools() {
    . ops/env.sh
    for program in cargo-nextest ffmpeg node; do
        command -v $program >/dev/null || { echo "$program is missing: run ops/setup.sh --tests once" >&2; exit 1; }
    done
}

part=
case $* in
    --quick)
        check_text
        use_installed_tools
        exec cargo nextest run --locked --workspace --profile quick
        ;;
    "--only "?*)
        use_installed_tools
        # Cargo would only warn of a mistake in a page.
        ops/ui.sh
        cargo build --locked --package={site-agent,dc-hub,holdfast-{ops,gateway,all-features}}
        exec cargo nextest run --locked --package holdfast-tests --test all "${@:2}"
        ;;
    "--long --part "*)
        part=${*:3}
        [[ $part =~ ^[1-9][0-9]*/[1-9][0-9]*$ && ${part%/*} -le ${part#*/} ]] || usage
        ;;
    "" | --long | --text) ;;
    *) usage ;;
esac
ops/setup.sh --text
check_text
[ "${1:-}" != --text ] || exit 0

ops/setup.sh "${1:---tests}"
ops/package.sh --for-tests
. ops/env.sh
[ -n "$part" ] || cargo nextest run --locked --workspace
[ "${1:-}" = --long ] || exit 0

chosen=$(cargo nextest list --locked --workspace --run-ignored only --message-format json | ops/long-part.py "${part:-1/1}")
{ read -r -a needs && read -r filter; } <<<"$chosen"
# Here, since the tests that need them have a time limit.
ops/test-servers.sh --garage
for need in "${needs[@]}"; do
    case $need in
        release) ops/release.sh --for-tests --arm64 >/dev/null ;;
        optimised) ops/optimised.sh >/dev/null ;;
        analytics) ops/test-analytics.sh ;;
        *) ops/release-cache.sh "$need" >/dev/null ;;
    esac
done
exec cargo nextest run --locked --workspace --run-ignored only --profile long --filterset "$filter"
