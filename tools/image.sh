#!/bin/bash
# Makes the image of packaging/Containerfile with umoci and skopeo. It needs no container engine and
# no root.
#
#   tools/image.sh CONTEXT VERSION STEM
#
# CONTEXT is the folder with the files to copy. STEM.oci.tar is the image as an OCI archive.
# STEM.docker.tar is the same image for `docker load`, which does not read OCI archives in all its
# configurations. The image's date is SOURCE_DATE_EPOCH.
set -euo pipefail
containerfile=$(dirname "$0")/../packaging/Containerfile
context=${1:?usage: tools/image.sh CONTEXT VERSION STEM} version=${2:?} stem=${3:?}
date=$(date -u -d "@${SOURCE_DATE_EPOCH:?}" +%FT%TZ)
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
image=$scratch/layout:image
root=$scratch/bundle/rootfs
settings=(--created "$date" --config.label "org.opencontainers.image.version=$version")
declare -A copies

# A second copy of a file is a hard link, which takes no space in the layer.
copy() {
    mkdir -p "$(dirname "$root$2")"
    if [ -n "${copies[$1]:-}" ]; then
        ln "${copies[$1]}" "$root$2"
    else
        cp "$context/$1" "$root$2"
        copies[$1]=$root$2
    fi
}

umask 022
umoci init --layout "$scratch/layout"
umoci new --image "$image"
umoci unpack --rootless --image "$image" "$scratch/bundle"
while read -r line; do
    read -r _ first second <<<"$line"
    case $line in
    '' | '#'* | 'FROM scratch') ;;
    'COPY '*' /'*) copy "$first" "$second" ;;
    "ENV $first") settings+=(--config.env "$first") ;;
    "VOLUME $first") settings+=(--config.volume "$first") ;;
    "ENTRYPOINT $first") settings+=(--config.entrypoint "$(cut -d '"' -f 2 <<<"$first")") ;;
    *)
        echo "tools/image.sh does not know this line of $containerfile: $line" >&2
        exit 1
        ;;
    esac
done <"$containerfile"
find "$root" -exec touch -d "$date" {} +
umoci repack --image "$image" --history.created "$date" "$scratch/bundle"
umoci config --image "$image" --no-history "${settings[@]}"
skopeo copy -q "oci:$image" "oci-archive:$stem.oci.tar:tenured:$version"
skopeo copy -q --additional-tag tenured:latest "oci:$image" \
    "docker-archive:$stem.docker.tar:tenured:$version"
