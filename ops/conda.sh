#!/usr/bin/env bash
# Installs a program that Debian 12 lacks from conda-forge, into the tools folder of ops/env.sh. Does nothing if it is there.
# It uses micromamba, or without that py-rattler, the conda project's client on PyPI, which needs Debian's python3-venv.
#
#   ops/conda.sh NAME=VERSION
set -euo pipefail
exec >&2
if [[ $# != 1 || $1 != ?*=?* ]]; then
    echo "usage: ops/conda.sh NAME=VERSION"
    exit 2
fi
tools=${HOLDFAST_TOOLS:?source ops/env.sh first}
program=${1%%=*}
prefix=$tools/conda/${1/=/-}
link=$tools/bin/$program
# The link is made last, so it says that everything is there.
[[ ! -x $link || $(readlink "$link") != "$prefix/bin/$program" ]] || exit 0

echo "installing $1 into $prefix"
rm -rf "$prefix"
if command -v micromamba >/dev/null; then
    micromamba create --yes --quiet --prefix "$prefix" --override-channels --channel conda-forge "$1"
else
    client=$(mktemp -d)
    trap 'rm -rf "$client"' EXIT
    /usr/bin/python3 -m venv "$client"
    "$client/bin/pip" install --quiet --no-deps --only-binary :all: py-rattler==0.28.0
    "$client/bin/python" - "$1" "$prefix" <<'PYTHON'
import asyncio, sys
from rattler import VirtualPackage, install, solve
records = asyncio.run(solve(["conda-forge"], [sys.argv[1]], virtual_packages=VirtualPackage.detect()))
asyncio.run(install(records, sys.argv[2], show_progress=False))
PYTHON
fi
mkdir -p "$tools/bin"
ln -sf "$prefix/bin/$program" "$link"
