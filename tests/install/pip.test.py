#!/usr/bin/env python3
"""pip installs the Python package from a git URL or a folder, and it works outside the sources.

pip uses the machine's setuptools and no index, so the test needs no network.
"""
# packages: wheel
# build: plain
# needs: tenure_shared bin/tenured bin/tenure
import os
import pathlib
import shutil
import sys
import tempfile

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TESTS / "house"), str(TESTS / "cluster/support")]
import cluster  # noqa: E402
import tap  # noqa: E402
from python_package import faults  # noqa: E402
from repository import publish, run  # noqa: E402

PYTHON = "/usr/bin/python3"  # the interpreter that sees Debian's packages
SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="pip-"))
LOCK = """import sys, tenure
with tenure.Client(sys.argv[1]).lock("job") as lock:
    print(lock.token)"""
NODE = """import tenure.node
with tenure.node.Node(name="a", lease="300ms", data_dir="a.tenure") as node:
    print("opened")"""
suite = tap.Suite()


def install(*words):
    return run(PYTHON, "-m", "pip", "--isolated", "install", "--no-index", "--no-build-isolation",
               "--no-cache-dir", "--no-compile", "--disable-pip-version-check", *words).stdout


def check_package(name, site, said):
    wrong = faults(site)
    return suite.check(name, not wrong, f"{wrong}\n{said}")


def python(program, *arguments, libraries=""):
    environment = cluster.environment(PYTHONPATH=str(SCRATCH / "site"), LD_LIBRARY_PATH=libraries)
    return run(PYTHON, "-c", program, *arguments, cwd=SCRATCH, env=environment, timeout=60)


def main():
    if not (shutil.which("git") and os.path.exists(PYTHON) and
            run(PYTHON, "-c", "import setuptools, wheel, pip").returncode == 0):
        suite.skip("pip install", "it needs git, python3-pip, python3-setuptools, python3-wheel")
        return
    sources = SCRATCH / "sources"
    url = publish(sources, ["pyproject.toml", "README.md", "LICENSE", "python", "src"])
    version = run(cluster.TENURE, "--version").stdout.split()[1]
    said = install("--target", SCRATCH / "site", f"git+{url}")
    if not check_package("a_git_url_gives_the_package", SCRATCH / "site", said):
        return
    suite.check("it_has_the_version_of_the_programs", f"installed tenure-{version}\n" in said, said)

    (sources / "build/lib").mkdir(parents=True)
    (sources / "build/lib/libtenure.a").touch()
    (sources / "build-python/package/lib").mkdir(parents=True)
    (sources / "build-python/package/lib/stale.py").touch()
    said = install("--target", SCRATCH / "second", sources)
    first, second = (sorted(os.listdir(SCRATCH / name)) for name in ("site", "second"))
    suite.check("a_folder_gives_nothing_of_other_builds", first == second, f"{second}\n{said}")

    server = cluster.Cluster(1, lease="3s", scratch=SCRATCH).start_all().wait_ready()
    done = python(LOCK, server.endpoints)
    suite.check("the_client_takes_a_lock", done.stdout.strip().isdigit(), done.stdout)
    done = python(NODE, libraries=str(cluster.BUILD / "lib"))
    suite.check("a_node_opens_with_the_library", "opened" in done.stdout.split(), done.stdout)
    if python("import ctypes; ctypes.CDLL('libtenure.so.0')").returncode == 0:
        suite.skip("a_missing_library_is_explained", "this machine has libtenure installed")
    else:
        last = python(NODE).stdout.splitlines()[-1]
        suite.check("a_missing_library_is_explained",
                    last.startswith("OSError") and "make install" in last, last)


cluster.play(main, suite, SCRATCH)
