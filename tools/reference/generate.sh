#!/bin/sh
# generate.sh FOLDER: writes the reference of the headers into FOLDER/reference. A warning fails it.
set -eu
mkdir -p "${1:?name a folder}"
OUTPUT=$(realpath "$1")
cd "$(dirname "$0")/../.."
VERSION=$(sed -n 's/^#define TN_VERSION_TEXT "\(.*\)"/\1/p' include/tenure/version.h)
export OUTPUT VERSION
doxygen tools/reference/Doxyfile
echo "$OUTPUT/reference/index.html"
