#!/usr/bin/env bash
# Prints the folder with a hub and a site agent whose own code is optimised, for a test that runs dozens of them on two cores.
# They share their libraries with the unoptimised programs, so they build much sooner than a release.
set -euo pipefail
cd "$(dirname "$0")/../.."
. ops/env.sh
target=$PWD/target/optimised
ops/scripts/library-cache.sh "$target"
CARGO_INCREMENTAL=0 cargo build --locked --target-dir "$target" --package={site-agent,dc-hub,holdfast-all-features} \
    --config profile.dev.opt-level=1 --config 'profile.dev.package."*".opt-level=0' >&2
echo "$target/debug"
