#!/usr/bin/env python3
"""PostgreSQL refuses the write of a former owner, with the statement of fencing.md."""
# needs: bin/tenured bin/tenure
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

from pages import page
from world import cluster, tap

FENCING = page("guides/fencing.md")
USER = "nobody" if os.geteuid() == 0 else None  # PostgreSQL does not run as root


@FENCING.tests("Change the kind of a lock")
def check_change_of_kind(suite, programs, folder):
    server = cluster.Cluster(1, lease="4s", scratch=folder).start_all().wait_ready()
    environment = cluster.environment(
        PATH=f"{cluster.BUILD / 'bin'}:{programs}:{os.environ['PATH']}", PSQLRC=os.devnull,
        TENURE_ENDPOINTS=server.endpoints, PGHOST=folder, PGDATABASE="postgres",
        **({"PGUSER": USER} if USER else {}))

    def shell(command, text=""):
        return "".join(cluster.run(["sh", "-c", command], typed=text, env=environment)[1:]).strip()

    def new_token(kind):
        return int(shell(f"tenure lock {kind} report -- printenv TENURE_LOCK_TOKEN"))

    def write(token, column="token"):
        statement = re.sub(r"(?<!:)token", column, FENCING.block("INSERT"))
        return shell(f"psql -v token={token} -v body=text", statement)

    def check_zero(column):
        shell("psql -c 'DELETE FROM reports'")
        result = write(0, column)
        suite.check(f"the column {column} refuses 0", "violates check" in result, result)

    check_zero("token")
    plain = new_token("")
    results = [write(plain), write(new_token("--durable"))]
    suite.check("another kind alone is refused", results == ["INSERT 0 1", "INSERT 0 0"], results)
    results = [shell(FENCING.block("ALTER TABLE")), write(plain)]
    suite.check("after the change, the former kind fails", "does not exist" in results[1], results)
    first, second = new_token("--durable"), new_token("--durable")
    results = [write(token, FENCING.inline("durable_token")) for token in (first, second, first)]
    suite.check("and the new kind is fenced", results == ["INSERT 0 1"] * 2 + ["INSERT 0 0"],
                results)
    check_zero("durable_token")


@FENCING.tests("PostgreSQL")
def check_tokens(suite, programs, folder):
    def run(program, *arguments, text=""):
        return subprocess.run([programs / program, *arguments], input=text, user=USER, cwd=folder,
                              stdout=subprocess.PIPE, text=True, check=True).stdout

    def sql(text, *options):
        return run("psql", "-XAt", "-h", folder, *options, "postgres", text=text).strip()

    def write(token, body):
        return sql(FENCING.block("INSERT"), "-v", f"token={token}", "-v", f"body={body}")

    run("initdb", "--no-sync", "--auth=trust", "--locale=C", "data")
    run("pg_ctl", "start", "-D", "data", "-l", "log", "-o", f"-h '' -k {folder}")
    try:
        sql(FENCING.block("CREATE TABLE"))
        later = 10**18
        results = [write(5, "first"), write(later, "second"), write(later, "third")]
        suite.check("an owner changes one row", results == ["INSERT 0 1"] * 3, results)
        results = [write(5, "late"), sql("SELECT body FROM reports")]
        suite.check("a former owner changes none", results == ["INSERT 0 0", "third"], results)
        sql("DELETE FROM reports")
        check_change_of_kind(suite, programs, folder)
    finally:
        cluster.stop_all()
        run("pg_ctl", "stop", "-D", "data", "-m", "immediate")


def main():
    suite = tap.Suite()
    if found := sorted(pathlib.Path("/usr/lib/postgresql").glob("*/bin/initdb")):
        with tempfile.TemporaryDirectory(prefix="fencing-", dir="/tmp") as folder:
            if USER:
                shutil.chown(folder, USER)
            check_tokens(suite, found[-1].parent, folder)
    else:
        suite.skip("fencing", "it needs Debian's package postgresql")
    return suite.finish()


sys.exit(main())
