#!/usr/bin/env bash
# Provides librocksdb.a once, outside every target folder, and prints the folder that holds it. Development takes a
# prebuilt library if it can (rocksdb-prebuilt.sh). Otherwise, and always for packages and benchmarks, this compiles
# the sources of the librocksdb-sys that Cargo.lock names, which takes minutes. HOLDFAST_ROCKSDB_OPT_LEVEL=1 asks for
# the compiled library in development, too.
#
# The sources are compiled about sixty to a unit, which takes a quarter of the time that the crate's own
# build script needs: most of it goes into headers. The defines are those of that script for Linux.
#
# The cache key is everything the result depends on: crate version, optimisation level, choice of sources, target, C++ compiler.
# The library is published by a rename, so a build that is cut short leaves no half library.
set -euo pipefail
root=$(cd "$(dirname "$0")/../.." && pwd)
cache=${HOLDFAST_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/holdfast}
locked() { awk -v name="$1" '$0 == "name = \"" name "\"" { getline; gsub(/version = |"/, ""); print; exit }' "$root/Cargo.lock"; }
version=${1:-$(locked librocksdb-sys)}
# Packages and benchmarks ask for level 2, which takes longer to compile.
opt_level=${HOLDFAST_ROCKSDB_OPT_LEVEL:-1}
target=${CARGO_BUILD_TARGET:-$(rustc -vV | awk '/^host:/ { print $2 }')}
compiler=$("${CXX:-c++}" -dumpfullversion -dumpversion)
lib=$cache/rocksdb-$version-zstd-O$opt_level-$target-cxx$compiler

# Level 1, for the demo and the tests, optimises only the sources that every key passes through. It compiles in about
# 60 % of the time, and runs half as fast.
busy='^(cache/(cache|lru_cache|sharded_cache)|memory/(concurrent_)?arena|memtable/skiplistrep'
busy+='|db/(arena_wrapped_db_iter|db_iter|dbformat|log_writer|memtable|range_[a-z_]*|table_cache|write_batch|write_thread)'
busy+='|db/compaction/compaction_(iterator|outputs)|table/(format|get_context|iterator|(compaction_)?merging_iterator)'
busy+='|table/block_based/(block|block_builder|block_based_table_(builder|iterator|reader))'
busy+='|util/(cleanable|coding|comparator|crc32c|crc32c_arm64|hash|thread_local|xxhash))\.cc'
# Every level leaves out what Holdfast never calls. The linker names a symbol that is needed after all.
unused='^(tools/|test_util/transaction|table/sst_file_dumper|utilities/transactions/(lock|optimistic|pessimistic|transaction|write)'
unused+='|utilities/(backup|blob_db|cache_dump|cassandra|fault_injection|persistent_cache|simulator_cache))'
lib+=-$(cksum <<<"$busy$unused" | cut -d ' ' -f 1)

# A machine that had to compile the library keeps it, so that it doesn't ask the network again at every call.
if [ -z "${HOLDFAST_ROCKSDB_OPT_LEVEL:-}" ]; then
    prebuilt=$root/ops/scripts/rocksdb-prebuilt.sh
    folder=$cache/rocksdb-$version-prebuilt-$target-cxx$compiler-$(cat "$prebuilt" "${prebuilt%.sh}.cc" | cksum | cut -d ' ' -f 1)
    if [ -d "$folder" ] || { [ ! -f "$lib/librocksdb.a" ] && "$prebuilt" "${version#*+}" "$target" "$folder"; }; then
        echo "$folder"
        exit
    fi
fi

if [ ! -f "$lib/librocksdb.a" ]; then
    mkdir -p "$cache"
    exec 9>"$cache/.rocksdb.lock"
    flock 9 # two builds at once wait for each other instead of compiling twice
fi
if [ ! -f "$lib/librocksdb.a" ]; then
    echo "building RocksDB ($version) once into the cache, which takes some minutes" >&2
    work=$cache/rocksdb-build
    rm -rf "$work"
    mkdir -p "$work/src"
    : >"$work/src/lib.rs"
    cat >"$work/Cargo.toml" <<EOF
[package]
name = "rocksdb-build"
version = "0.0.0"
edition = "2024"
[dependencies]
librocksdb-sys = { version = "=$version", default-features = false, features = ["zstd"] }
zstd-sys = { version = "=$(locked zstd-sys)", default-features = false }
[workspace]
EOF
    folder_of() {
        (cd "$work" && cargo metadata --format-version 1) | python3 -c '
import json, os, sys
print(*(os.path.dirname(p["manifest_path"]) for p in json.load(sys.stdin)["packages"] if p["name"] == sys.argv[1]))' "$1"
    }
    crate=$(folder_of librocksdb-sys)
    # Only its headers: cargo builds and links the library.
    zstd=$(folder_of zstd-sys)/zstd/lib
    # build_version.cc comes generated with the crate.
    sources() { grep -Ev "^util/build_version.cc\$|$unused" "$crate/rocksdb_lib_sources.txt"; }
    units() { sed 's|.*|#include "rocksdb/&"|' | split --lines="$2" --numeric-suffixes --additional-suffix=.cc - "$work/$1"; }
    if [ "$opt_level" = 1 ]; then
        sources | grep -E "$busy" | units unit-busy 42
        sources | grep -Ev "$busy" | units unit-plain 75
    else
        sources | units unit 58
    fi
    cp "$crate/build_version.cc" "$work/"
    defines=(
        NDEBUG=1 ZSTD=1 HAVE_ALIGNED_NEW HAVE_UINT128_EXTENSION OS_LINUX ROCKSDB_PLATFORM_POSIX ROCKSDB_LIB_IO_POSIX
        ROCKSDB_SCHED_GETCPU_PRESENT ROCKSDB_AUXV_GETAUXVAL_PRESENT ROCKSDB_FALLOCATE_PRESENT ROCKSDB_RANGESYNC_PRESENT
    )
    (
        cd "$work"
        for unit in *.cc; do
            if [[ $unit == unit-plain* ]]; then echo "-O0 $unit"; else echo "-O$opt_level $unit"; fi
        done | xargs -n 2 -P "$(nproc)" "${CXX:-c++}" -c -w -std=c++20 \
            -fPIC -ffunction-sections -fdata-sections -include cstdint "${defines[@]/#/-D}" \
            -I"$crate" -I"$crate/rocksdb/include" -I"$crate/rocksdb" -I"$zstd" >&2
    )
    mkdir -p "$lib"
    rm -f "$lib/librocksdb.a.new"
    ar crs "$lib/librocksdb.a.new" "$work"/*.o
    mv "$lib/librocksdb.a.new" "$lib/librocksdb.a"
    rm -rf "$work"
fi
echo "$lib"
