#!/bin/sh
# include/tenure/tenure.hpp: see header.cpp.
# needs: cxx_programs
program=${TN_BUILD_DIR:?}/tests/cxx_header
if [ ! -x "$program" ]; then
    printf 'ok 1 - cxx_header # SKIP this build has no C++ compiler\n1..1\n'
    exit 0
fi
CMOCKA_MESSAGE_OUTPUT=TAP exec "$program"
