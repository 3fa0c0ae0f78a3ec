#!/bin/bash
# The pages have what fresh.sh, install.test.sh and release.sh expect of them. TAP.
# build: plain
# needs: all
set -u
# shellcheck source=/dev/null
. "${TN_SOURCE_DIR:?}/tests/install/page_examples.sh"
cd "${TMPDIR:?}" || exit 1
export PATH=${TN_BUILD_DIR:?}/bin:$PATH:/usr/sbin:/sbin PYTHONPATH=$TN_SOURCE_DIR/python
export LD_LIBRARY_PATH=$TN_BUILD_DIR/python
count=0
failed=0

check() { # check FUNCTION: one test, in an empty folder. Its output is shown when it fails.
    count=$((count + 1))
    if (mkdir "$1" && cd "$1" && "$1") >"$1.log" 2>&1; then
        echo "ok $count - $1"
    else
        failed=$((failed + 1))
        echo "not ok $count - $1"
        sed 's/^/# /' "$1.log"
    fi
}

offline() { # offline COMMANDS: with a loopback of their own. Their processes end with them.
    unshare --map-root-user --net --pid --mount-proc --fork --kill-child \
        bash -c "ip link set lo up || exit; $1" 2>&1
}

# readme.test.py checks that the commands print what the page shows.
the_readme_starts_a_server_and_shows_a_lock() {
    shell_example | grep '^tenured .*&' && shell_example 1 >output &&
        shell_example_has_worked output
}

the_c_example_leads_alone() { # SIGPIPE ends the program
    c_example >embed.c && cc embed.c -I"$TN_SOURCE_DIR/include" -L"$TN_BUILD_DIR/lib" -ltenure \
        -Wl,-rpath,"$TN_BUILD_DIR/lib" && offline 'timeout 60 ./a.out' | c_example_has_worked -
}

the_python_example_locks() {
    offline "$(python_example)" | tee output && python_example_has_worked output
}

the_files_that_the_guides_name_are_installed() {
    DESTDIR=$PWD cmake --install "$TN_BUILD_DIR" --prefix /usr/local >/dev/null &&
        has_the_named_files /usr/local usr/local
}

check the_readme_starts_a_server_and_shows_a_lock
check the_files_that_the_guides_name_are_installed
if offline true >/dev/null; then
    check the_c_example_leads_alone
    check the_python_example_locks
else
    echo "ok $((count += 1)) - the_examples_run # SKIP namespaces are not allowed here"
fi
echo "1..$count"
[ "$failed" -eq 0 ]
