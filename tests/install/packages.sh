#!/bin/bash
# Installs, upgrades and removes the packages of tools/deb.sh in a folder of its own, and runs the
# first example of README.md with the installed programs. `make deb` calls it. TAP.
#
#   tests/install/packages.sh BUILD/deb
#
# dpkg keeps its records in that folder too, and runs the packages' scripts with DPKG_ROOT. So
# nothing outside the folder changes, and root is not needed.
set -u
PATH=$PATH:/usr/sbin:/sbin # dpkg looks for ldconfig
packages=$(realpath "${1:?}")
folder=$(mktemp -d)
root=$folder/root
server=
trap '[ -n "$server" ] && kill "$server" 2>/dev/null; wait; rm -rf "$folder"' EXIT
count=0
failed=0

check() { # check NAME COMMAND...: one test; the command's output is shown when it fails.
    local name=$1 said
    shift
    count=$((count + 1))
    if said=$("$@" 2>&1); then
        echo "ok $count - packages_$name"
    else
        failed=$((failed + 1))
        echo "not ok $count - packages_$name"
        printf '%s\n' "$said" | sed 's/^/# /'
    fi
}

apart() { # dpkg for that folder; the libraries of other packages are this machine's
    fakeroot dpkg --root="$root" --log=/dev/null --force-depends \
        --force-script-chrootless --force-not-root "$@"
}

installs() {
    mkdir -p "$root/var/lib/dpkg/updates" "$root/var/lib/dpkg/info" "$root/etc" &&
        touch "$root/var/lib/dpkg/status" && apart -i "$packages"/*.deb &&
        grep '^tenure:' "$root/etc/passwd" &&
        find "$root" -path '*/lib/systemd/system/tenured.service' | grep . &&
        ! find "$root/etc/systemd" -name 'tenured.service' | grep .
}

# The same packages with a higher version.
upgrades() {
    local package
    mkdir "$folder/next"
    for package in "$packages"/*.deb; do
        dpkg-deb -R "$package" "$folder/next/tree" &&
            sed -i 's/^Version: .*/&+next/; s/(= \(.*\))/(= \1+next)/' \
                "$folder/next/tree/DEBIAN/control" &&
            dpkg-deb -Znone --root-owner-group -b "$folder/next/tree" "$folder/next/" &&
            rm -r "$folder/next/tree" || return 1
    done
    apart -i "$folder"/next/*.deb && dpkg-query --admindir="$root/var/lib/dpkg" \
        -W -f '${Version} ${db:Status-Status}\n' tenure libtenure0 libtenure-dev |
        grep -c '+next installed$' | grep -x 3
}

# README.md, "Try it", without the ports of this machine.
example_runs() {
    local token endpoint port=$((10000 + $$ % 20000))
    endpoint=127.0.0.1:$port
    "$root/usr/bin/tenured" --lease 1s --listen-client $endpoint --data-dir "$folder/data" \
        >"$folder/log" 2>&1 &
    server=$!
    token=$("$root/usr/bin/tenure" lock --endpoints $endpoint --wait 30s nightly -- \
        sh -c 'echo "$TENURE_LOCK_TOKEN"') && [ "$token" -gt 0 ] &&
        "$root/usr/bin/tenure" who nightly --endpoints $endpoint
    local status=$?
    kill $server && wait $server
    server=
    [ $status -eq 0 ] || { cat "$folder/log"; return 1; }
}

library_links() {
    cc -I "$root/usr/include" "$(dirname "$0")/consumer/consumer.c" -o "$folder/consumer" \
        -L "$root/usr/lib" -ltenure && LD_LIBRARY_PATH=$root/usr/lib "$folder/consumer"
}

removes() {
    apart --purge tenure libtenure0 libtenure-dev &&
        ! find "$root" -not -type d -path '*tenure*' | grep .
}

check install installs
check run_the_first_example example_runs
check give_a_library_that_links library_links
check upgrade upgrades
check run_the_example_after_the_upgrade example_runs
check are_removed_without_a_trace removes
echo "1..$count"
exit $((failed > 0))
