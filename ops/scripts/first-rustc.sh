#!/usr/bin/env bash
# A RUSTC_WRAPPER that compiles without the caches of incremental compilation, which only slow a first build down.
# CARGO_INCREMENTAL=0 would do the same, but the next cargo command without it would compile all our crates again.
arguments=()
while [ $# -gt 0 ]; do
    if [[ $1 == -C && ${2:-} == incremental=* ]]; then
        shift
    else
        arguments+=("$1")
    fi
    shift
done
exec "${arguments[@]}"
