#!/usr/bin/env bash
# Provides the servers that tests and benchmarks start on loopback and Debian lacks: MinIO with its client and Garage for S3, and MediaMTX.
# It takes those on PATH, else conda-forge's if micromamba is there, else Garage from its sources. Without MinIO, the tests
# use Garage and leave out locks and versions; without MediaMTX, they leave it out. `ops/setup.sh --tests` runs this.
#
#   ops/test-servers.sh            at least one S3 server
#   ops/test-servers.sh --garage   Garage in any case, for the long tests
set -euo pipefail
exec >&2
cd "$(dirname "$0")/.."
. ops/env.sh

has() { command -v "$1" >/dev/null; }

wanted=()
has minio || wanted+=(minio-server)
has minio-client || wanted+=(minio-client)
has garage || wanted+=(garage)
has mediamtx || wanted+=(mediamtx)
if [ ${#wanted[@]} -gt 0 ] && has micromamba; then
    echo "installing ${wanted[*]} into $HOLDFAST_TOOLS/servers"
    mkdir -p "$HOLDFAST_TOOLS/bin"
    for package in "${wanted[@]}"; do
        program=${package%-server}
        # One by one, since conda-forge doesn't have each for every processor.
        if micromamba create --yes --quiet --prefix "$HOLDFAST_TOOLS/servers/$program" --channel conda-forge "$package"; then
            # The client calls itself mc, like Midnight Commander.
            ln -sf "../servers/$program/bin/${program/minio-client/mc}" "$HOLDFAST_TOOLS/bin/$program"
        else
            echo "micromamba could not install $package"
        fi
    done
fi
if ! has garage && { [ "${1:-}" = --garage ] || ! has minio; }; then
    echo "compiling Garage into $HOLDFAST_TOOLS, about five minutes"
    CARGO_PROFILE_DEV_DEBUG=false cargo install --debug --quiet --locked --root "$HOLDFAST_TOOLS" garage@2.5.0
fi
