#!/bin/bash
# Writes the source tree as a .tar.gz to standard output, below the folder NAME.
#
#   tools/source_archive.sh NAME
#
# In a clone the archive has the tracked files as they are on the disk, because the programs are
# built from those. Elsewhere it has all files but those that .gitignore names. Each file gets the
# time SOURCE_DATE_EPOCH, so equal trees give equal archives.
set -euo pipefail
cd "$(dirname "$0")/.."
name=${1:?usage: tools/source_archive.sh NAME}

list_files() {
    if [ -e .git ]; then
        git ls-files -z
    else
        find . \( -path './build*' -o -name __pycache__ -o -name '*.o' -o -name '*.tenure' \
            -o -name '*.egg-info' \) -prune -o -not -type d -printf '%P\0'
    fi
}

list_files | LC_ALL=C sort -z |
    tar -c --null -T - --transform "s|^|$name/|S" --format gnu --owner 0 --group 0 \
        --numeric-owner --mode u+rw,go=rX --mtime "@${SOURCE_DATE_EPOCH:?}" |
    gzip -9 -n
