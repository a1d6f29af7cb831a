#!/usr/bin/env bash
# Makes a folder with conda-forge's static RocksDB library, completed so that it links like the one that we compile.
# Fails with a reason if it has none for this version and machine; ops/scripts/rocksdb-cache.sh then compiles one.
#
#   ops/scripts/rocksdb-prebuilt.sh VERSION TARGET FOLDER
#
# A new version of RocksDB needs a new line in `case`, with the SHA-256 of lib/librocksdb.a.
set -euo pipefail
exec >&2
here=$(cd "$(dirname "$0")" && pwd)
folder=$3

give_up() {
    echo "no prebuilt RocksDB: $1"
    exit 1
}

case "$1 $2" in
    "11.8.1 x86_64-unknown-linux-gnu")
        package=rocksdb=11.8.1=h5280e37_1_default
        checksum=8fede0587dfe3c34d9de2c511440970501919d27f2f97b1f19a3e169078fa39b
        ;;
    *) give_up "none of version $1 is pinned for $2" ;;
esac

mkdir -p "${folder%/*}"
exec 9>"${folder%/*}/.rocksdb.lock"
flock 9
[ ! -d "$folder" ] || exit 0
work=$folder.new
rm -rf "$work"
mkdir -p "$work/result"
trap 'rm -rf "$work"' EXIT
cd "$work"

"$here/conda.sh" --prefix "$work/conda" "$package" || give_up "$package could not be installed"
library=result/librocksdb.a
cp conda/lib/librocksdb.a $library
sha256sum --check --status <<<"$checksum  $library" || give_up "$package has another checksum than the pinned one"

# Turns each symbol that the library needs, and that matches the pattern, into a call of `unsupported_compression`.
refuse() {
    nm --undefined-only $library | awk -v pattern="$1" '$1 == "U" && $2 ~ pattern { print "REFUSE(" $2 ")" }' | sort -u
}
compile() { "${CXX:-c++}" -std=c++20 -O1 -fPIC "$@"; }
# Cargo builds zstd. Our own build has no other compression, so this one gets none either.
refuse '^(LZ4_|BZ2_|deflate|inflate|_Z.*6snappy)' >refused.inc
compile -c -I. "$here/rocksdb-prebuilt.cc" -o completion.o || give_up "the C++ compiler can't complete it"
ar rs $library completion.o

# The library was built with a newer compiler than some systems have, so it has to store a row before it is trusted.
refuse '^(ZSTD_|ZDICT_)' >>refused.inc
{ compile -DTRIAL -I. -Iconda/include "$here/rocksdb-prebuilt.cc" $library -pthread -o trial && ./trial; } ||
    give_up "it doesn't work with this machine's C++ library"
sync $library
mv result "$folder"
