# Points a shell at the RocksDB library and the tools that are kept outside the checkout: `. ops/env.sh`. The scripts source it.
# Cargo doesn't need it once ops/setup.sh has written .cargo/config.toml.
. "$(dirname "${BASH_SOURCE[0]:-$0}")/scripts/tools.sh"
ROCKSDB_LIB_DIR=$("$(dirname "${BASH_SOURCE[0]:-$0}")/scripts/rocksdb-cache.sh") || return 1
export ROCKSDB_LIB_DIR ROCKSDB_STATIC=1
