#!/usr/bin/env bash
# Builds the container images from the packages that ops/package.sh has made, as files for `zcat FILE | docker load`:
# target/holdfast-{hub,site,gateway}_*.image.tar.gz. Prints their paths. Needs root and a mirror of Debian, but neither a
# registry nor a container engine.
#
#   ops/images.sh [--for-tests] [--base IMAGE]
#
#   --for-tests   from and into target/debug. Takes Debian from this machine's mirrors, and keeps it for the next time
#   --base IMAGE  builds on this image of Debian 12, instead of making one with mmdebstrap
set -euo pipefail
cd "$(dirname "$0")/.."
exec 3>&1 >&2
usage() {
    echo "usage: ops/images.sh [--for-tests] [--base IMAGE]"
    exit 2
}
for_tests=false folder=target base=
while [ $# -gt 0 ]; do
    case $1 in
        --for-tests) for_tests=true folder=target/debug ;;
        --base)
            [ $# -gt 1 ] || usage
            base=$2
            shift
            ;;
        *) usage ;;
    esac
    shift
done

roles=(hub site gateway)
packages=()
for role in "${roles[@]}"; do
    found=("$folder/holdfast-$role"_*.deb)
    if [ ${#found[@]} != 1 ] || [ ! -f "${found[0]}" ]; then
        echo "$folder must have exactly one package holdfast-$role: run ops/package.sh$($for_tests && echo " --for-tests")"
        exit 1
    fi
    packages+=("${found[0]}")
done
if ! command -v buildah >/dev/null || ! command -v mmdebstrap >/dev/null; then
    ops/setup.sh --images
fi
[ "$(id -u)" = 0 ] || {
    echo "ops/images.sh needs root"
    exit 1
}
version=$(dpkg-deb --field "${packages[0]}" Version)
version=${version%-*}
architecture=$(dpkg-deb --field "${packages[0]}" Architecture)

cache=${HOLDFAST_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/holdfast}
mkdir -p "$cache"
exec 9>"$cache/.images.lock"
flock 9
work=$(mktemp -d "$cache/images-build.XXXXXX")
trap 'rm -rf --one-file-system "$work"' EXIT
# A release starts from nothing, so that it has Debian's latest fixes.
storage=$work/storage mirrors=() compression=-6
if $for_tests; then
    storage=$cache/images compression=--fast
    # shellcheck disable=SC2016 # apt fills these in
    mapfile -t mirrors < <(apt-get indextargets --format 'deb $(REPO_URI) $(RELEASE) main' 'Origin: Debian' |
        grep -E ' bookworm(-updates|-security)? ' | sort -u)
fi
# The images of this machine's own engine are left alone.
buildah() {
    command buildah --root "$storage" --runroot "$work/run" --storage-driver overlay \
        --storage-opt overlay.skip_mount_home=true "$@"
}

if [ -z "$base" ]; then
    base=localhost/holdfast-debian:12
    if ! buildah inspect --type image $base >/dev/null 2>&1; then
        echo "making an image of Debian 12"
        # shellcheck disable=SC2016 # mmdebstrap fills it in
        mmdebstrap --quiet --variant=apt --dpkgopt='path-exclude=/usr/share/man/*' \
            --dpkgopt='path-exclude=/usr/share/locale/*' --customize-hook='rm "$1"/etc/hostname "$1"/etc/resolv.conf' \
            bookworm "$work/debian.tar" "${mirrors[@]}"
        empty=$(buildah from scratch)
        buildah add --quiet "$empty" "$work/debian.tar" /
        buildah config --env PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin "$empty"
        buildah commit --quiet --rm --format docker "$empty" $base >/dev/null
        rm "$work/debian.tar"
    fi
fi

mkdir "$work/context"
cp "${packages[@]}" ops/container/entrypoint.sh "$work/context"
checksum=$(cat "$work"/context/* | sha256sum)
build() { # STAGE NAME
    # Docker's format, since OCI's has no health check. chroot works also where containers can't be started.
    buildah build --quiet --layers --format docker --isolation chroot --network host --file ops/container/Containerfile \
        --build-arg "BASE=$base" --build-arg "CHECKSUM=${checksum%% *}" --target "$1" --tag "$2" "$work/context" >/dev/null
}
echo "installing ffmpeg in it"
# What has a name stays in the storage.
build video localhost/holdfast-video
rm -f "$folder"/holdfast-*.image.tar.gz
for role in "${roles[@]}"; do
    name=localhost/holdfast-$role:$version file=$folder/holdfast-${role}_${version}_$architecture.image.tar.gz
    echo "building $name"
    build "$role" "$name"
    buildah push --quiet "$name" "docker-archive:$work/image.tar:$name"
    buildah rmi "$name" >/dev/null
    gzip $compression --no-name "$work/image.tar"
    mv "$work/image.tar.gz" "$file"
    echo "$file" >&3
done
buildah rmi --prune >/dev/null
