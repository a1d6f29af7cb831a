#!/usr/bin/env bash
# Gives new target folders the third-party libraries, compiled for the tests and for clippy. Like RocksDB, they are compiled once
# and kept outside the checkout. A folder that has a build already is left alone.
#
#   ops/scripts/library-cache.sh FOLDER...
#
# The cache is a target folder in which only tests/features is ever built. So it has none of Holdfast's code, and cargo itself
# decides what is out of date, there and in each copy.
set -euo pipefail
exec >&2
cd "$(dirname "$0")/../.."
. ops/env.sh
cache=${HOLDFAST_TOOLS%/*}
libraries=$cache/libraries-$(rustc -vV | cksum | cut -d ' ' -f 1)

exec 9>"$cache/.libraries.lock"
flock 9 # nobody copies while another compiles
for folder in "$@"; do
    [ ! -e "$folder/debug" ] || continue
    # A machine that stops before it has written a library leaves an empty file, which cargo takes for up to date.
    [ ! -e "$libraries.unsynced" ] || rm -rf "$libraries"
    touch "$libraries.unsynced"
    sync "$cache"
    for command in build check; do
        cargo $command --locked --package holdfast-all-features --target-dir "$libraries"
    done
    sync --file-system "$cache"
    rm "$libraries.unsynced"
    mkdir -p "$folder"
    rm -rf "$folder/debug.new"
    # With their times, which cargo compares. The rename keeps a copy that is cut short from being used.
    cp --archive --reflink=auto "$libraries/debug" "$folder/debug.new"
    mv "$folder/debug.new" "$folder/debug"
done
