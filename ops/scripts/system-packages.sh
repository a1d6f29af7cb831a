#!/usr/bin/env bash
# Installs those of the named Debian packages whose tools this machine lacks. It looks for the tools themselves, so another
# distribution's packages count too. Without root or apt it installs nothing, prints the line that would, and fails.
#
#   ops/scripts/system-packages.sh PACKAGE...
set -euo pipefail
exec >&2
# shellcheck source=ops/scripts/tools.sh
. "$(dirname "$0")/tools.sh"

has_programs() {
    local program
    for program in "$@"; do
        command -v "$program" >/dev/null || return 1
    done
}

# Whether a file that matches the pattern lies where distributions keep libraries.
has_library() {
    local folder
    for folder in /usr/lib /usr/lib64 /usr/lib/*-linux-gnu /usr/lib/llvm*/lib /usr/local/lib ${LIBCLANG_PATH:+"$LIBCLANG_PATH"}; do
        ! compgen -G "$folder/$1" >/dev/null || return 0
    done
    return 1
}

has_module() { /usr/bin/python3 -c "import importlib.util as u; assert u.find_spec('$1')" 2>/dev/null; }

is_present() {
    case $1 in
        g++) has_programs "${CXX:-c++}" ;;
        libclang-dev) has_library 'libclang*.so' ;;
        iproute2) has_programs ip tc ;;
        nftables) has_programs nft ;;
        util-linux) has_programs flock setpriv setsid unshare ;;
        procps) has_programs ps /bin/kill ;;
        ffmpeg) has_programs ffmpeg ffprobe ;;
        git | mount | openssl) has_programs "$1" ;;
        tzdata) [ -e /usr/share/zoneinfo/Europe/Berlin ] ;;
        python3) has_programs /usr/bin/python3 ;;
        python3-pip) has_module pip ;;
        python3-gi) has_module gi ;;
        gir1.2-gstreamer-1.0) has_library girepository-1.0/Gst-1.0.typelib ;;
        gir1.2-gst-plugins-base-1.0) has_library girepository-1.0/GstVideo-1.0.typelib ;;
        gir1.2-gst-rtsp-server-1.0) has_library girepository-1.0/GstRtspServer-1.0.typelib ;;
        gstreamer1.0-plugins-base) has_library gstreamer-1.0/libgstvideotestsrc.so ;;
        gstreamer1.0-plugins-good) has_library gstreamer-1.0/libgstrtp.so ;;
        gstreamer1.0-plugins-bad) has_library gstreamer-1.0/libgstx265.so ;;
        gstreamer1.0-plugins-ugly) has_library gstreamer-1.0/libgstx264.so ;;
        gstreamer1.0-libav) has_library gstreamer-1.0/libgstlibav.so ;;
        # Only the whole suite and releases need the others, and those need Debian.
        *) [ "$(dpkg-query -W -f '${db:Status-Status}' "$1" 2>/dev/null)" = installed ] ;;
    esac
}

# The services that a package would start, now and at every boot. The tests want only its programs.
services_of() {
    case $1 in
        openssh-server) echo ssh.service ssh.socket ;;
        haproxy | prometheus) echo "$1.service" ;;
        squid-openssl) echo squid.service ;;
        nginx-light) echo nginx.service ;;
        docker.io) echo docker.service docker.socket containerd.service ;;
    esac
}

missing=()
services=()
for package in "$@"; do
    ! is_present "$package" || continue
    missing+=("$package")
    read -r -a own <<<"$(services_of "$package")"
    services+=("${own[@]}")
done
[ ${#missing[@]} -gt 0 ] || exit 0

if ! has_programs apt-get; then
    echo "This machine lacks some tools, and has no apt. Install its equivalents of what this line installs on Debian:"
    echo "    sudo apt-get install --no-install-recommends ${missing[*]}"
    exit 1
fi
if [ "$(id -u)" != 0 ]; then
    # Nobody is asked for a password by a script that they haven't read.
    ! sudo --non-interactive true 2>/dev/null || exec sudo "$0" "${missing[@]}"
    echo "This machine lacks some tools, which only root can install. Run this line, and then the same command again:"
    if [[ ${#services[@]} = 0 && ${missing[*]} != *:arm64* ]]; then
        echo "    sudo apt-get update && sudo apt-get install --no-install-recommends ${missing[*]}"
    else
        echo "    sudo ops/scripts/system-packages.sh ${missing[*]}"
    fi
    exit 1
fi

echo "installing packages: ${missing[*]}"
[[ ${missing[*]} != *:arm64* ]] || dpkg --add-architecture arm64
apt-get update -q
# This is `systemctl mask` for a unit that is not there yet.
for service in "${services[@]}"; do
    install -d /etc/systemd/system
    [ -e "/etc/systemd/system/$service" ] || ln -s /dev/null "/etc/systemd/system/$service"
done
# RUNLEVEL says the same to machines without systemd.
DEBIAN_FRONTEND=noninteractive RUNLEVEL=1 apt-get install -y -q --no-install-recommends "${missing[@]}"
