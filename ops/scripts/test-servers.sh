#!/usr/bin/env bash
# Provides the servers that tests and benchmarks start on loopback and Debian lacks: MinIO with its client and Garage for S3, and MediaMTX.
# It takes those on PATH, else conda-forge's, else Garage from its sources. Without MinIO, the tests use Garage and leave out locks
# and versions; without MediaMTX, they leave it out. With CI set, they fail instead. `ops/setup.sh --tests` runs this.
#
#   ops/scripts/test-servers.sh            at least one S3 server
#   ops/scripts/test-servers.sh --garage   Garage in any case, for the long tests
set -euo pipefail
exec >&2
cd "$(dirname "$0")/../.."
. ops/env.sh

has() { command -v "$1" >/dev/null; }

# conda-forge doesn't have each for every processor.
provide() { has "$2" || ops/scripts/conda.sh "$@" || echo "$2 could not be installed"; }

provide minio-server=2025.01.20.14.49.07 minio
# It calls itself mc, like Midnight Commander.
provide minio-client=2025.08.13.08.35.41 minio-client mc
provide garage=2.2.0 garage
provide mediamtx=1.17.1 mediamtx
if ! has garage && { [ "${1:-}" = --garage ] || ! has minio; }; then
    echo "compiling Garage into $HOLDFAST_TOOLS, about five minutes"
    CARGO_PROFILE_DEV_DEBUG=false cargo install --debug --quiet --locked --root "$HOLDFAST_TOOLS" garage@2.5.0
fi
