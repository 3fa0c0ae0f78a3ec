#!/bin/sh
# Makes the root directory of a small Debian with systemd, for the machines of systemd.py, and
# prints its path. It is kept in build/unpacked, because this takes minutes. It needs root.
#
#   tests/hosts/debian_root.sh [SUITE]      bookworm or trixie; by default this machine's
set -eu
cd "$(dirname "$0")/../.."
# shellcheck disable=SC1091 # a file of the machine
suite=${1:-$(. /etc/os-release && echo "$VERSION_CODENAME")}
root=$PWD/build/unpacked/debian-$suite

# A root that another version of this script has made may lack packages.
if [ ! -d "$root" ] || ! cmp -s tests/hosts/debian_root.sh "$root.sh"; then
    echo "fetching: Debian $suite" >&2
    # shellcheck disable=SC2016 # apt expands the field
    mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | head -n 1)
    rm -rf --one-file-system "$root" "$root.new"
    mkdir -p "$root.new"
    # The namespaces end with the commands, so no mount and no process stays after a failure.
    # The libraries are those of tenure's package. The servers are only put into apt's cache, from
    # which a test installs them without a network.
    # shellcheck disable=SC2016 # the inner shell expands them
    unshare --mount --pid --fork --mount-proc sh -ec '
        debootstrap --variant=minbase --include=systemd,systemd-sysv,dbus "$1" "$2" "$3"
        export DEBIAN_FRONTEND=noninteractive
        install="chroot $2 apt-get install --yes --no-install-recommends"
        $install libnss-systemd curl openssl etcd-client python3-minimal libpython3-stdlib \
            libuv1 liburing2 libjansson4 libhttp-parser2.9 libyaml-0-2 "^libmimalloc[0-9]"
        chroot "$2" apt-get clean
        $install --download-only etcd-server nginx gunicorn
    ' sh "$suite" "$root.new" "${mirror:-http://deb.debian.org/debian}" >"$root.log" 2>&1 ||
        { tail "$root.log" >&2; exit 1; }
    mv "$root.new" "$root"
    cp tests/hosts/debian_root.sh "$root.sh"
fi
echo "$root"
