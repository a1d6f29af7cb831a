#!/bin/sh
# Starts what a container was asked to run: a subcommand of its daemon, such as `run`, or a whole command line, such as
# the one that the hub prints for joining.
set -eu
case $HOLDFAST_IMAGE in
    hub) daemon=dc-hub first="'init HOST', or with the line that 'holdfast node invite' prints" ;;
    site) daemon=site-agent first="the line that 'holdfast site add NAME' prints" ;;
    gateway) daemon=holdfast-gateway first="the line that 'holdfast gateway add SITE NAME' prints" ;;
esac

if [ "$*" = run ] && [ -x /etc/holdfast ] && [ ! -e "/etc/holdfast/$HOLDFAST_IMAGE.toml" ]; then
    echo "This $HOLDFAST_IMAGE is not set up yet. Run its image once, with the same volumes and with $first." >&2
    exit 1
fi
# The daemon is asked first, since `join` is also a program of the system.
if "$daemon" help "${1:-}" >/dev/null 2>&1 || ! command -v -- "${1:-}" >/dev/null; then
    exec "$daemon" "$@"
fi
exec "$@"
