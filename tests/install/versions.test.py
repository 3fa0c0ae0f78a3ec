#!/usr/bin/env python3
"""CMake refuses a dependency that is too old, and names it. It accepts the minimum version.

The test uses this machine's libraries, with copies of their pkg-config files that state other
versions.
"""
# build: plain
import os
import pathlib
import re
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "house"))
import tap  # noqa: E402
from repository import SOURCE, run  # noqa: E402

# For each library: a version that is too old, and the minimum version.
VERSIONS = {"libuv": ("1.18.0", "1.19.0"), "openssl": ("1.1.1", "3.0.0"),
            "jansson": ("2.12", "2.13"), "libnghttp2": ("1.47.0", "1.48.0"),
            "liburing": ("2.1", "2.2"), "libxxhash": ("0.7.4", "0.8.0")}
suite = tap.Suite()


def configure(scratch, too_old):
    for name, (lacking, enough) in VERSIONS.items():
        folder = run("pkg-config", "--variable=pcfiledir", name).stdout.strip()
        text = pathlib.Path(folder, f"{name}.pc").read_text()
        version = lacking if name == too_old else enough
        (scratch / f"{name}.pc").write_text(re.sub(r"(?m)^Version:.*", f"Version: {version}", text))
    return run("cmake", "-S", SOURCE / "tests/install/parent", "-B", scratch / "build", "-G",
               "Ninja", f"-DFOLDER={SOURCE}", "-U", "__pkg_config_checked_*",
               env=dict(os.environ, PKG_CONFIG_PATH=str(scratch)))


def main(scratch):
    for name, (lacking, _) in VERSIONS.items():
        done = configure(scratch, name)
        is_named = re.search(f"{name}.*{re.escape(lacking)}", done.stdout)
        suite.check(f"{name}_{lacking}_is_refused", done.returncode != 0 and bool(is_named),
                    done.stdout)
    done = configure(scratch, None)
    suite.check("the_oldest_versions_are_accepted", done.returncode == 0, done.stdout)


with tempfile.TemporaryDirectory(prefix="versions-") as temporary:
    main(pathlib.Path(temporary))
sys.exit(suite.finish())
