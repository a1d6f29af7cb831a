#!/usr/bin/env bash
# Runs tests, after it has set up and built what they need. All but --quick and --text need root and Debian 12.
#
#   ops/test.sh --quick            most tests of single crates, and five of whole installations (.config/nextest.toml)
#   ops/test.sh                    all but the long tests
#   ops/test.sh --rest             those of them that --quick leaves out
#   ops/test.sh --long             all but the long tests, and then the long tests
#   ops/test.sh --long --part K/N  only one of N parts of the long tests
#   ops/test.sh --text             the checks that only read text, in seconds
#   ops/test.sh --only FILTER ...  the tests in tests/tests whose names contain FILTER, such as end-to-end and browser tests.
#                                  It compiles no other tests, and installs nothing: run `ops/setup.sh --tests` once.
#                                  Further arguments go to `cargo nextest run`
set -euo pipefail
cd "$(dirname "$0")/.."
# So that property tests try the same cases in every run. Set another to search further.
export PROPTEST_RNG_SEED=${PROPTEST_RNG_SEED:-1}

usage() {
    echo "usage: ops/test.sh [--text | --quick | --rest | --only FILTER | --long [--part K/N]]" >&2
    exit 2
}

check_text() { cargo test --locked --quiet --package holdfast-checks; }

run_quick_tests() {
    ops/setup.sh --quick
    . ops/env.sh
    local chosen='default()'
    echo "These are the quick tests. They leave out browsers, players, packages, object stores, name and mail servers, torture," \
        "benchmarks, fuzzing, the simulator, slow tests and all but five end-to-end tests; ops/test.sh runs those too." >&2
    if ! ops/scripts/own-network.sh true 2>/dev/null; then
        echo "This system gives you no user namespace, so the five end-to-end tests are left out as well." >&2
        chosen='not test(/^e2e::/)'
    fi
    [ -d target/nextest/quick ] || export RUSTC_WRAPPER=${RUSTC_WRAPPER:-$PWD/ops/scripts/first-rustc.sh}
    # The excluded crates have no quick test, so they needn't be compiled.
    exec cargo nextest run --locked --workspace --exclude=holdfast-{torture,bench,wan,line,fuzz,sim,decide-mutants} \
        --profile quick --test-threads $((5 * $(nproc))) --filterset "$chosen"
}

# The filter of the profile `quick`.
quick_filter() {
    /usr/bin/python3 -c 'import sys, tomllib; print(tomllib.load(sys.stdin.buffer)["profile"]["quick"]["default-filter"])' \
        <.config/nextest.toml
}

part=
case $* in
    --quick) run_quick_tests ;;
    "--only "?*)
        ops/scripts/toolchain.sh
        . ops/env.sh
        for program in cargo-nextest ffmpeg; do
            command -v $program >/dev/null || { echo "$program is missing: run ops/setup.sh --tests once" >&2; exit 1; }
        done
        # Cargo would only warn of a mistake in a page.
        ops/scripts/ui.sh
        cargo build --locked --package={site-agent,dc-hub,holdfast-{ops,gateway,all-features}}
        exec cargo nextest run --locked --package holdfast-tests --test all "${@:2}"
        ;;
    "--long --part "*)
        part=${*:3}
        [[ $part =~ ^[1-9][0-9]*/[1-9][0-9]*$ && ${part%/*} -le ${part#*/} ]] || usage
        ;;
    --rest)
        ops/setup.sh --tests
        ops/package.sh --for-tests
        . ops/env.sh
        exec cargo nextest run --locked --workspace --filterset "not ($(quick_filter))"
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

chosen=$(cargo nextest list --locked --workspace --run-ignored only --message-format json | ops/scripts/long-part.py "${part:-1/1}")
{ read -r -a needs && read -r filter; } <<<"$chosen"
# Here, since the tests that need them have a time limit.
ops/scripts/test-servers.sh --garage
for need in "${needs[@]}"; do
    case $need in
        release)
            if ops/scripts/toolchain.sh --arm64; then
                ops/release.sh --for-tests --arm64 >/dev/null
            else
                echo "The test of the arm64 package is skipped." >&2
                filter="($filter) - test(/^e2e::long::arm64::/)"
                ops/release.sh --for-tests >/dev/null
            fi
            ;;
        optimised) ops/package.sh --programs >/dev/null ;;
        analytics) ops/scripts/test-analytics.sh ;;
        last_release) ops/scripts/release-cache.sh >/dev/null ;;
    esac
done
exec cargo nextest run --locked --workspace --run-ignored only --profile long --filterset "$filter"
