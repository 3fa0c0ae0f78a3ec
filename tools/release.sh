#!/bin/bash
# Writes the files of a release into BUILD/release. `make release` calls it, after `make deb`,
# `make static` and `make static-arm64`. docs/start/install.md lists the files.
#
#   tools/release.sh [BUILD]
#
# The folder appears only when it is complete. TAG, if it is set, must be this version's: v1.2.3.
set -euo pipefail
cd "$(dirname "$0")/.."
build=$(realpath "${1:-build}")
version=$(sed -n 's/.*TN_VERSION_TEXT "\(.*\)"/\1/p' include/tenure/version.h)
native=$(dpkg --print-architecture)
# The static programs contain these libraries, so their licences go with them.
LINKED=(libc6-dev libc-ares-dev libcrypt-dev libhttp-parser-dev libjansson-dev libnghttp2-dev
    libssl-dev liburing-dev libuv1-dev libxxhash-dev libyaml-dev zlib1g-dev)

if [ "${TAG:-v$version}" != "v$version" ]; then
    echo "the tag is $TAG, but include/tenure/version.h has $version. Tag it v$version" >&2
    exit 1
fi
if [ -e .git ]; then
    : "${SOURCE_DATE_EPOCH:=$(git log -1 --format=%ct)}"
    [ -z "$(git status --porcelain)" ] ||
        echo "warning: uncommitted changes. The source archive lacks untracked files." >&2
else
    : "${SOURCE_DATE_EPOCH:=$(stat -c %Y include/tenure/version.h)}"
fi
export SOURCE_DATE_EPOCH

umask 022
scratch=$build/release.new
rm -rf "$build/release" "$scratch"
trap 'rm -rf "$scratch"' EXIT
out=$scratch/release
common=$scratch/common
manual=$common/share/doc/tenure
mkdir -p "$out"

pack() { # pack FOLDER ARCHIVE: the same files always give the same archive
    tar -c -C "$scratch" --sort name --owner 0 --group 0 --numeric-owner \
        --mtime "@$SOURCE_DATE_EPOCH" "$1" | gzip -9 -n >"$out/$2"
}

add_architecture() { # add_architecture ARCH FOLDER STRIP: the static programs, and their image
    local name=tenure-$version-linux-$1 program
    cp -r "$common" "$scratch/$name"
    for program in tenured tenure; do
        "$3" -o "$scratch/$name/bin/$program" "$2/$program"
    done
    pack "$name" "$name.tar.gz"
    tools/image.sh "$scratch/$name/bin" "$version" "$out/$name" "$1"
}

tools/source_archive.sh "tenure-$version" >"$out/tenure-$version.tar.gz"
cp "$build"/deb/*_"$version"-*.deb packaging/compose.yaml "$out/"

playground/build.py "$build" >/dev/null
cp "$build/playground.html" "$out/tenure-$version-playground.html"

# A chart's archive is its folder, so it needs no helm.
cp -r packaging/helm/tenure "$scratch/"
sed -i -E "s/^(version|appVersion): .*/\1: $version/" "$scratch/tenure/Chart.yaml"
pack tenure "tenure-$version.tgz"

# What `make install` puts below /usr/local, without the programs and the libraries. The Python
# package needs those libraries, so it is left out, too.
DESTDIR=$scratch/installed cmake --install "$build" --prefix /usr/local >/dev/null
mkdir -p "$common"/{bin,lib}
mv "$scratch/installed/usr/local/lib/systemd" "$common/lib/"
mv "$scratch/installed/usr/local/share" "$common/"
rm -r "$common/share/tenure/python"
find "$common/share" -name 'tenure-sim.*' -delete
mkdir "$manual/licences"
for package in "${LINKED[@]}"; do
    cp "/usr/share/doc/$package/copyright" "$manual/licences/${package%-dev}"
done

add_architecture "$native" "$build/static" strip
tools/wheel.sh "$build" "$out"
if [ "$native" != arm64 ]; then
    add_architecture arm64 "$build/static-arm64/static" aarch64-linux-gnu-strip
    tools/wheel.sh "$build/static-arm64" "$out" build/unpacked/arm64/usr/lib/aarch64-linux-gnu
fi
tools/image_index.py "tenured:$version" "$out/tenure-$version.oci.tar" "$out"/*-linux-*.oci.tar

(cd "$out" && sha256sum -- *) >"$scratch/SHA256SUMS"
mv "$scratch/SHA256SUMS" "$out/"
mv "$out" "$build/release"
ls "$build"/release/*
