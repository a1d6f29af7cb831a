#!/usr/bin/env bash
# Prints the folder with the programs of the last release, which the tests of updates run beside today's. Builds them
# once from the repository's history, outside every target folder; that takes about as long as a first build.
set -euo pipefail
release=64260603
programs=(site-agent dc-hub holdfast holdfast-gateway)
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
    rm -rf "$work/source" "$work/programs"
    mkdir -p "$work/source" "$work/programs"
    # The release shares many libraries with this source. With new times, cargo compiles all of the release's own code.
    "$root/ops/scripts/library-cache.sh" "$work/target"
    git -C "$root" archive "$release" | tar --extract --touch --directory "$work/source"
    (
        cd "$work/source"
        . ops/env.sh
        ops/scripts/ui.sh
        CARGO_INCREMENTAL=0 cargo build --locked --workspace --target-dir "$work/target" "${programs[@]/#/--bin=}"
    ) >&2
    mv "${programs[@]/#/$work/target/debug/}" "$work/programs"
    # A rename, so that a build that is cut short leaves no half release.
    mv "$work/programs" "$folder"
    rm -rf "$work"
fi
echo "$folder"
