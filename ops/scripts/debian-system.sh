#!/usr/bin/env bash
# Prints the folder with a fresh Debian 12 or 13, from which test machines boot. It has systemd, and what Holdfast's packages
# need and recommend, since those machines reach no mirror. It is made once, and kept outside the checkout. Needs root.
#
#   ops/scripts/debian-system.sh 12|13
set -euo pipefail
case ${1:-} in
    12) suite=bookworm ;;
    13) suite=trixie ;;
    *)
        echo "usage: ops/scripts/debian-system.sh 12|13" >&2
        exit 2
        ;;
esac
scripts=$(cd "$(dirname "$0")" && pwd)
packages=systemd,systemd-sysv,dbus,iproute2,procps,passwd,tzdata,ca-certificates,ffmpeg,minisign
cache=${HOLDFAST_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/holdfast}
folder=$cache/debian-$1-$(cksum <<<"$packages" | cut -d ' ' -f 1)

mkdir -p "$cache"
exec 9>"$cache/.debian.lock"
flock 9
if [ ! -d "$folder" ]; then
    "$scripts/system-packages.sh" mmdebstrap >&2
    echo "making a Debian $1 once into the cache" >&2
    # This machine's mirrors, which have every release.
    # shellcheck disable=SC2016 # apt fills these in
    mapfile -t mirrors < <(apt-get indextargets --format 'deb $(REPO_URI) $(RELEASE) main' 'Origin: Debian' |
        grep -E ' [a-z]+(-security)? main$' | sed -E "s/ [a-z]+(-security)? main$/ $suite\1 main/" | sort -u)
    rm -rf --one-file-system "$folder.new"
    # An empty machine-id lets each machine make its own.
    # shellcheck disable=SC2016 # mmdebstrap fills it in
    mmdebstrap --quiet --variant=apt --include="$packages" --dpkgopt=force-unsafe-io \
        --customize-hook=': >"$1"/etc/machine-id; rm -f "$1"/etc/hostname "$1"/etc/resolv.conf "$1"/etc/dpkg/dpkg.cfg.d/99mmdebstrap' \
        $suite "$folder.new" "${mirrors[@]}" >&2
    # A rename, so that a run that is cut short leaves no half system.
    mv "$folder.new" "$folder"
fi
echo "$folder"
