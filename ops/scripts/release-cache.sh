#!/usr/bin/env bash
# Prints the folder with the programs of an earlier release, which the tests of updates run beside today's. Builds them
# once from the repository's history, outside every target folder; that takes about as long as a first build.
#
#   ops/scripts/release-cache.sh [COMMIT]    by default 1928378e
#
# HOLDFAST_PREVIOUS_RELEASE names a folder that has the programs of 1928378e already, for example where the history is shallow.
set -euo pipefail
release=${1:-1928378e}
programs=(site-agent dc-hub holdfast holdfast-gateway)
if [ "$release" = 1928378e ] && [ -n "${HOLDFAST_PREVIOUS_RELEASE:-}" ]; then
    realpath --canonicalize-existing "$HOLDFAST_PREVIOUS_RELEASE"
    exit
fi
root=$(cd "$(dirname "$0")/../.." && pwd)
cache=${HOLDFAST_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/holdfast}
folder=$cache/release-$release

mkdir -p "$cache"
exec 9>"$cache/.release.lock"
flock 9 # two builds at once wait for each other instead of compiling twice
if [ ! -d "$folder" ]; then
    git -C "$root" cat-file -e "$release^{commit}" 2>/dev/null || {
        echo "the history lacks release $release: run git fetch --unshallow" >&2
        exit 1
    }
    echo "building release $release once into the cache; about ten minutes on two cores" >&2
    work=$cache/release-build
    # The target folder stays, since releases share most libraries. With new times, cargo compiles all of the release's own code.
    rm -rf "$work/source" "$work/programs"
    mkdir -p "$work/source" "$work/programs"
    git -C "$root" archive "$release" | tar --extract --touch --directory "$work/source"
    (
        cd "$work/source"
        . ops/env.sh
        ops/ui.sh
        CARGO_INCREMENTAL=0 cargo build --locked --workspace --target-dir "$work/target" "${programs[@]/#/--bin=}"
    ) >&2
    mv "${programs[@]/#/$work/target/debug/}" "$work/programs"
    # A rename, so that a build that is cut short leaves no half release.
    mv "$work/programs" "$folder"
    rm -rf "$work/source"
fi
echo "$folder"
