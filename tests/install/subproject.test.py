#!/usr/bin/env python3
"""Another CMake project includes tenure by FetchContent and by add_subdirectory().

Without an option the test configures that project, and compiles only the project's own source. With
--build (`make subproject`) it also builds the library, and runs the programs that are linked to it.
One of them is a server, against which the commands of the README run. And it runs part.py.
"""
# build: plain
import json
import pathlib
import re
import shutil
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "house"))
import tap  # noqa: E402
from repository import SOURCE, publish, run  # noqa: E402

# Entries of the cache that have tenure's name, and those of CMake's own modules.
ADDED = re.compile(r"(?i)(.*_)?(tn|tenure)(_.*)?|FETCHCONTENT_.*|GIT_EXECUTABLE.*|PKG_CONFIG_.*"
                   r"|FIND_PACKAGE_MESSAGE_DETAILS_.*|CMAKE_HAVE_LIBC_PTHREAD|prefix_result")
# Entries that differ between any two build folders.
OF_THE_FOLDER = {"CMAKE_CACHEFILE_DIR", "CMAKE_FIND_PACKAGE_REDIRECTS_DIR", "parent_BINARY_DIR",
                 "CMAKE_NUMBER_OF_MAKEFILES", "URL", "FOLDER"}
OWN_OBJECT = r"CMakeFiles/consumer\.dir/\S+\.o"
suite = tap.Suite()


def configure(build, *options):
    return run("cmake", "-S", SOURCE / "tests/install/parent", "-B", build, "-G", "Ninja", *options)


def cache(build):
    entries = re.findall(r"^([\w-]+):\w+=(.*)$", (build / "CMakeCache.txt").read_text(), re.M)
    return {name: value for name, value in entries if name not in OF_THE_FOLDER}


def own_flags(build):
    """How the parent's source is compiled, without the folders of headers."""
    commands = json.loads(run("ninja", "-C", build, "-t", "compdb").stdout)
    command = next(one["command"] for one in commands if re.fullmatch(OWN_OBJECT, one["output"]))
    return [word for word in command.split() if not word.startswith("-I")]


def try_way(way, build, option, alone):
    done = configure(build, option)
    if not suite.check(f"{way}_configures", done.returncode == 0, done.stdout):
        return
    before, after = cache(alone), cache(build)
    changed = [name for name in sorted({*before, *after}) if before.get(name) != after.get(name)
               and (name in before or not ADDED.fullmatch(name))]
    suite.check(f"{way}_leaves_the_cache_alone", not changed, changed)
    suite.check(f"{way}_leaves_the_flags_alone", own_flags(build) == own_flags(alone),
                own_flags(build))
    commands = run("ninja", "-C", build, "-t", "commands", "all").stdout
    folders = set(re.findall(r" -c \S+/src/(\w+)/[\w/]+\.c$", commands, re.M))
    suite.check(f"{way}_builds_only_the_library",
                "node" in folders and not folders & {"cmd", "sim"}, folders)
    done = run("cmake", "--install", build, "--prefix", build / "prefix")
    suite.check(f"{way}_installs_nothing",
                done.returncode == 0 and not (build / "prefix").exists(), done.stdout)
    done = run("ninja", "-C", build, "-t", "commands", "-s", re.search(OWN_OBJECT, commands)[0])
    done = run("sh", "-c", done.stdout, cwd=build)
    suite.check(f"{way}_gives_the_headers", done.returncode == 0, done.stdout)


def try_programs(build):
    done = run("cmake", "--build", build)
    if suite.check("the_library_builds", done.returncode == 0, done.stdout):
        for name in ("consumer", "consumer_static"):
            done = run(build / name)
            suite.check(f"{name}_takes_a_lease", done.returncode == 0, done.stdout)
        done = run(SOURCE / "tests/install/readme.test.py", build / "server")
        if "# SKIP" in done.stdout:
            suite.skip("the_readme_runs_against_the_library", "it needs curl and namespaces")
        else:
            suite.check("the_readme_runs_against_the_library", done.returncode == 0, done.stdout)


def try_part(part, url):
    name = f"the_{part}_builds_without_the_other_packages"
    done = run(SOURCE / "tests/install/part.py", part, url)
    if done.returncode == 0 and "# SKIP" in done.stdout:
        suite.skip(name, "it needs namespaces")
    else:
        suite.check(name, done.returncode == 0, done.stdout)


def main(scratch):
    alone = scratch / "alone"
    configure(alone).check_returncode()
    try_way("add_subdirectory", scratch / "added", f"-DFOLDER={SOURCE}", alone)
    if shutil.which("git"):
        url = publish(scratch / "tenure", ["CMakeLists.txt", "include", "src", "packaging"])
        try_way("fetch_content", scratch / "fetched", f"-DURL={url}", alone)
    else:
        suite.skip("fetch_content", "no git here")
    if sys.argv[1:] == ["--build"]:
        try_programs(scratch / "fetched")
        try_part("node", url)
        try_part("client", url)


with tempfile.TemporaryDirectory(prefix="subproject-") as folder:
    main(pathlib.Path(folder))
sys.exit(suite.finish())
