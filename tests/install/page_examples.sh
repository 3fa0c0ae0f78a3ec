#!/bin/bash
# What the long tests of an installation take from the pages, and what they expect of it. They
# source this file. page_examples.test.sh tries the same with the build, without an installation.
pages=$(realpath "$(dirname "${BASH_SOURCE[0]}")/../..")

block() { # block PAGE WORDS [N]: the first block of code with these words, or the Nth after it
    awk -v words="$2" -v later="${3:-0}" '
        /^```/ { inside = !inside; count += inside; next }
        inside { blocks[count] = blocks[count] $0 "\n" }
        inside && !found && index($0, words) { found = count }
        END { if (!found || found + later > count) exit 1; printf "%s", blocks[found + later] }
    ' "$pages/$1" || { echo "$1 has no such block of code: ${*:2}" >&2; return 1; }
}

has_lines() { # has_lines FILE PATTERN...
    local pattern
    for pattern in "${@:2}"; do
        grep -q -E "$pattern" "$1" || { echo "not printed: $pattern"; return 1; }
    done
}

shell_example() { # shell_example [1]: its commands, or with 1 the output that the page shows
    block README.md 'tenure who nightly' "${1:-0}"
}

shell_example_has_worked() { # shell_example_has_worked OUTPUT
    has_lines "$1" '^token [1-9]' 'nightly.*token [1-9]' '^done' '^my turn'
}

c_example() {
    block docs/guides/embedding.md 'int main('
}

c_example_has_worked() { # c_example_has_worked OUTPUT. It stops reading at the line that shows it.
    has_lines "$1" ' leads, token [1-9]'
}

python_example() { # commands that start a server, and run the guide's program
    local program
    program=$(block docs/guides/python.md 'import tenure') || return 1
    echo 'tenured --lease 1s &'
    echo 'timeout 60 bash -c "until : </dev/tcp/127.0.0.1/2379; do sleep 0.1; done" 2>/dev/null'
    printf 'timeout 60 python3 -c %q && echo finished\n' "$program"
}

python_example_has_worked() { # python_example_has_worked OUTPUT
    has_lines "$1" '\btoken [1-9]' '^finished$'
}

has_the_named_files() { # has_the_named_files PREFIX FOLDER: those below PREFIX in the guides
    local files file
    files=$(grep -r -h -o -E "$1/(share/(doc/)?tenure[^ \`]*[a-z]|bin/tenure\b)" \
        "$2/share/doc/tenure/docs/guides") || return 1
    for file in $files; do
        ls "$2${file#"$1"}" || return 1
    done
}
