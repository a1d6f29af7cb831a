#!/usr/bin/env bash
# The main job on this machine: three hub nodes with a directory as their store, two sites, two simulated cameras each. A WAN is
# thinner than its cameras, then cut and healed, a node is lost with its disks and replaced, a recorder is killed and taken over
# through a camera gateway, and every frame is accounted for. Sets up and builds what it needs first.
#
#   ops/demo.sh [--for 60s | --stay] [--json] [--keep DIR]
#
# With --stay it prints a link to the web interface and runs until Ctrl-C.
# It needs no root, except where the system forbids user namespaces; there it asks sudo. With --json the last line is one JSON object.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
"$here/setup.sh"
exec "$here/../target/debug/holdfast-demo" "$@"
