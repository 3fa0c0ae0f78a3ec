#!/usr/bin/env python3
"""The commands of the tutorial, and of the guide to exporting data, print what the pages show."""
# packages: jq
# quiet
import os
import pathlib
import shutil
import sys
import tempfile

import terminal
from terminal import cluster, tap

ALL_MAY_STOP = "[ $(tenure members | grep -c 'connected  *yes') = 3 ]"
TUTORIAL_PAUSES = {
    "server=$!": "curl -sf localhost:2379/readyz",
    "first=$!": "tenure who nightly | grep first",
    "sleep 4": ALL_MAY_STOP,
}
EXPORT_PAUSES = {"copy.log &": "grep -q 'clients at' copy.log"}
EXPORTED_STORE = """tenure put /app/limit 100 && tenure put /app/limit 200 &&
    tenure put /app/motd $'two\\nlines' && tenure lease grant 1h &&
    tenure role add reader && tenure role grant reader read /app/ --prefix &&
    tenure user add ann:secret && tenure user grant ann reader &&
    tenure user add root:secret && tenure user grant root root && tenure auth enable &&
    tenure backup store.backup --user root:secret && tenure auth disable --user root:secret &&
    tenure user delete root"""


def new_shell(folder):
    return terminal.Shell(folder, PATH=f"{cluster.BUILD / 'bin'}:{os.environ['PATH']}")


def check_tutorial(suite, folder):
    shell = new_shell(folder)
    terminal.check_page(suite, shell, "docs/start/tutorial.md", TUTORIAL_PAUSES)
    suite.check("the tutorial leaves nothing behind",
                shell.type('[ -z "$(jobs -r)" ] && [ ! -e tutorial ]') == 0)


def check_export(suite, folder):
    if not shutil.which("jq"):
        suite.skip("export", "jq is not installed")
        return
    shell = new_shell(folder)
    shell.type("tenured --lease 1s 2>server.log &")
    suite.check("a store is filled", shell.wait_until("curl -sf localhost:2379/readyz")
                and shell.type(EXPORTED_STORE) == 0, shell.printed())
    terminal.check_page(suite, shell, "docs/guides/export.md", EXPORT_PAUSES)
    suite.check("the lease is exported",
                shell.type("jq -e '.grantedTTL == \"3600\"' leases.json") == 0, shell.printed())


def main():
    terminal.enter()
    suite = tap.Suite()
    for check in (check_tutorial, check_export):
        with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder:
            check(suite, pathlib.Path(folder))
    return suite.finish()


sys.exit(main())
