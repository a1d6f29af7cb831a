#!/usr/bin/env bash
# Runs a command that makes networks of its own, as the demo and the end-to-end tests do. Root may do that anyway. For another user
# the command runs in a user namespace, where it counts as root, sees no real network, and has only that user's rights to files.
#
#   ops/scripts/own-network.sh COMMAND [ARGUMENT...]
set -euo pipefail
[ "$(id -u)" != 0 ] || exec "$@"
PATH=$PATH:/usr/sbin:/sbin
# `ip netns` keeps its namespaces in /run.
exec unshare --user --map-root-user --net --mount \
    sh -ec 'ip link set lo up; mount -t tmpfs tmpfs /run; exec "$@"' own-network "$@"
