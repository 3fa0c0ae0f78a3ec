#!/bin/bash
# Installs, upgrades and removes the packages of tools/deb.sh in a folder of its own, and runs the
# first example of README.md with the installed programs. `make deb` calls it. TAP.
#
#   tests/install/packages.sh BUILD/deb [FORMER]
#
# dpkg keeps its records in that folder too, and runs the packages' scripts with DPKG_ROOT. So
# nothing outside the folder changes, and root is not needed.
set -u
PATH=$PATH:/usr/sbin:/sbin # dpkg looks for ldconfig
packages=$(realpath "${1:?}")
folder=$(mktemp -d)
root=$folder/root
former=${2:-$folder/former.deb}
source=$(dirname "$0")/../..
SETTINGS=/etc/default/tenured
PYTHON=/usr/share/tenure/python
server=
trap '[ -n "$server" ] && kill "$server" 2>/dev/null; wait; rm -rf "$folder"' EXIT
count=0
failed=0

check() { # check NAME COMMAND...: one test; the command's output is shown when it fails.
    local name=$1 said
    shift
    count=$((count + 1))
    if said=$("$@" 2>&1); then
        echo "ok $count - packages_$name$(grep -o -m 1 ' # SKIP .*' <<<"$said")"
    else
        failed=$((failed + 1))
        echo "not ok $count - packages_$name"
        printf '%s\n' "$said" | sed 's/^/# /'
    fi
}

apart() { # dpkg for that folder; the libraries of other packages are this machine's
    fakeroot dpkg --root="$root" --log=/dev/null --force-depends \
        --force-script-chrootless --force-not-root "$@" </dev/null # a question ends dpkg
}

make_root() {
    mkdir -p "$root/var/lib/dpkg/updates" "$root/var/lib/dpkg/info" "$root/etc/default" &&
        touch "$root/var/lib/dpkg/status"
}

installs() {
    make_root && apart -i "$packages"/*.deb &&
        grep '^tenure:' "$root/etc/passwd" &&
        find "$root" -path '*/lib/systemd/system/tenured.service' | grep . &&
        ! find "$root/etc/systemd" -name 'tenured.service' | grep .
}

has_the_manual() { # but for the paths, which release.sh checks
    diff -r -I /usr/ "$source/docs" "$root/usr/share/doc/tenure/docs" &&
        diff -I /usr/ "$source/README.md" "$root/usr/share/doc/tenure/README.md"
}

# Each line is a comment, and each variable in it is an option of the server.
has_commented_settings() {
    local option
    grep -x "$SETTINGS" "$root/var/lib/dpkg/info/tenure.conffiles" &&
        ! grep '^[^#]' "$root$SETTINGS" && grep -q '^#TENURED_NAME=' "$root$SETTINGS" || return 1
    "$root/usr/bin/tenured" --help-all >"$folder/help"
    sed -En 's/^#(TENURED|ETCD)_(\w+)=.*/--\2/p' "$root$SETTINGS" | tr '_[:upper:]' '-[:lower:]' |
        while read -r option; do
            grep -q -E -e "^  $option( |\$)" "$folder/help" || { echo "no option $option"; exit 1; }
        done
}

write_settings() {
    echo TENURED_NAME=ours >"$root$SETTINGS" && chmod 600 "$root$SETTINGS"
}

settings_are_kept() {
    grep -x TENURED_NAME=ours "$root$SETTINGS" && stat -c %a "$root$SETTINGS" | grep -x 600 &&
        ! ls "$root$SETTINGS.dpkg-operator"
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
    write_settings && apart -i "$folder"/next/*.deb && dpkg-query --admindir="$root/var/lib/dpkg" \
        -W -f '${Version} ${db:Status-Status}\n' tenure libtenure{0,-node0,-client0,-sim0,-dev} |
        grep -c '+next installed$' | grep -x 6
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

depends_only_on() { # depends_only_on PACKAGE PATTERN, beside the C library and OpenSSL
    dpkg-deb -f "$packages/$1"_*.deb Depends | tr , '\n' >"$folder/depends" &&
        grep libssl "$folder/depends" && ! grep -vE "^ ?lib(c6|ssl|$2)" "$folder/depends"
}

python_package() {
    "$source/tests/install/python_package.py" "$1$PYTHON"
}

python_has_its_library() {
    dpkg-deb -f "$packages"/tenure_*.deb Depends | grep 'libtenure-client0 (>= ' &&
        PYTHONPATH=$root$PYTHON LD_LIBRARY_PATH=$root/usr/lib \
            python3 -B -c 'import tenure; tenure.Client().close()'
}

leave_bytecode() { # as a program of root does
    python3 -I -m compileall -q "$root$PYTHON"
}

removes() {
    leave_bytecode && apart --purge tenure libtenure{0,-node0,-client0,-sim0,-dev} &&
        ! find "$root" -not -type d -path '*tenure*' | grep .
}

# A new root with the package of 0.2.0, which did not own the settings, and an operator's file.
# Unless FORMER names that package, it is today's without the settings and the scripts.
install_former() {
    local tree=$folder/tree
    if [ ! -e "$former" ]; then
        dpkg-deb -R "$packages"/tenure_*.deb "$tree" &&
            rm -rf "${tree:?}/etc" "$tree"/DEBIAN/{conffiles,pre*,post*} &&
            sed -i 's/^Version: .*/Version: 0.2.0-0/' "$tree/DEBIAN/control" &&
            dpkg-deb -Znone --root-owner-group -b "$tree" "$former" || return 1
    fi
    rm -rf "$root" && make_root && apart -i "$former" && write_settings
}

upgrade_keeps_unowned_settings() {
    install_former && apart -i "$packages"/tenure_*.deb && settings_are_kept &&
        apart -i "$folder"/next/tenure_*.deb && settings_are_kept
}

# As after `make install`.
first_installation_keeps_settings() {
    rm -rf "$root" && make_root && write_settings && apart -i "$packages"/tenure_*.deb &&
        settings_are_kept
}

repeated_unpacking_keeps_settings() {
    install_former && apart --unpack "$packages"/tenure_*.deb &&
        apart -i "$packages"/tenure_*.deb && settings_are_kept
}

failed_upgrade_keeps_settings() {
    head -c -1000 "$packages"/tenure_*.deb >"$folder/cut.deb" && install_former &&
        ! apart -i "$folder/cut.deb" && settings_are_kept
}

removal_after_unpacking_keeps_settings() {
    install_former && apart --unpack "$packages"/tenure_*.deb && apart --remove tenure &&
        settings_are_kept
}

check install installs
check have_the_python_package python_package "$root"
check give_python_its_library python_has_its_library
check have_the_manual has_the_manual
check have_commented_settings has_commented_settings
check run_the_first_example example_runs
check give_a_library_that_links library_links
check have_a_node_without_the_server depends_only_on libtenure-node0 'uv|uring'
check have_a_client_without_a_node depends_only_on libtenure-client0 'jansson|http-parser'
check upgrade upgrades
check keep_edited_settings settings_are_kept
check run_the_example_after_the_upgrade example_runs
check are_removed_without_a_trace removes
check keep_the_settings_of_0.2.0_without_a_question upgrade_keeps_unowned_settings
check keep_settings_at_a_first_installation first_installation_keeps_settings
check keep_settings_when_unpacked_twice repeated_unpacking_keeps_settings
check keep_settings_when_the_upgrade_fails failed_upgrade_keeps_settings
check keep_settings_when_removed_half_way removal_after_unpacking_keeps_settings
echo "1..$count"
exit $((failed > 0))
