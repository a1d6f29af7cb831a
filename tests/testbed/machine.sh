#!/usr/bin/env bash
# A fresh machine for installing packages: systemd on a copy of this machine's file system, in namespaces of its own. Everything
# on it is gone when it ends. Needs root. Started by `machine.rs`, which may set these variables:
#
#   MACHINE_SYSTEM  a folder with another system to copy
#   MACHINE_DISK    a file with a file system, which becomes /var/lib/holdfast
#   MACHINE_OFF     a file that keeps the machine from starting again while it exists
set -euo pipefail

if [ $# = 0 ]; then
    # A control group of its own, which systemd takes for the root of all.
    groups=$(mktemp -d)
    mount -t cgroup2 cgroup2 "$groups"
    find "$groups" -maxdepth 1 -name 'holdfast-machine-*' -exec rmdir --ignore-fail-on-non-empty {} + 2>/dev/null || true
    mkdir "$groups/holdfast-machine-$$"
    echo $$ > "$groups/holdfast-machine-$$/cgroup.procs"
    exec unshare --uts --net --mount bash "$0" hardware
fi

# The disk and the network outlast a power cut, which kills the first process and so all others.
if [ "$1" = hardware ]; then
    ip link set lo up
    disk=$(mktemp -d)
    # As large as a month of footage needs, or the status would say that it is too small. Only what is written takes memory.
    mount -t tmpfs -o size=2T tmpfs "$disk"
    mkdir "$disk"/{changes,work,root,data}
    [ -z "${MACHINE_DISK:-}" ] || mount -o loop,noatime "$MACHINE_DISK" "$disk/data"
    while :; do
        setpriv --pdeathsig KILL unshare --pid --fork --kill-child --cgroup --ipc --mount bash "$0" boot "$disk" || true
        rm "$disk/root-was-mounted" || exit 1
        while [ -e "${MACHINE_OFF:-}" ]; do sleep 0.2; done
    done
fi

disk=$2
mount -t overlay overlay -o "lowerdir=${MACHINE_SYSTEM:-/},upperdir=$disk/changes,workdir=$disk/work" "$disk/root"
touch "$disk/root-was-mounted"
cd "$disk/root"
mount -t proc proc proc
mount -t sysfs sysfs sys
mount -t cgroup2 cgroup2 sys/fs/cgroup
mount -t tmpfs tmpfs run
mount -t tmpfs tmpfs tmp
mount --rbind /dev dev
[ -z "${MACHINE_DISK:-}" ] || mount --mkdir --bind "$disk/data" var/lib/holdfast
# Containers have it, so that packages start no services. Machines don't.
rm -f usr/sbin/policy-rc.d
# It has no network, and apt would spend most of its time indexing these.
rm -f var/lib/apt/lists/*_Packages* var/lib/man-db/auto-update
exec chroot . env --ignore-environment container=other PATH=/usr/sbin:/usr/bin:/sbin:/bin \
    /lib/systemd/systemd --unit=multi-user.target
