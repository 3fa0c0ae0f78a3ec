#!/usr/bin/env python3
"""The sources of the libraries and programs compile against musl's headers, without a warning.

Nothing is linked: Debian has no other library for musl. So the compiler gets a folder with links
to the headers of those libraries and of the kernel, and never sees glibc's.
"""
# build: plain
# timeout: 900
import json
import os
import pathlib
import shlex
import shutil
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "house"))
import tap  # noqa: E402
from repository import SOURCE, run  # noqa: E402

BUILD = pathlib.Path(os.environ.get("TN_BUILD_DIR", SOURCE / "build"))
HEADERS = ("linux asm asm-generic uv uv.h openssl jansson*.h nghttp2 yaml.h zlib.h zconf.h xxh*.h "
           "http_parser.h llhttp.h liburing* ares*.h")
# Debian's package leaves musl's crypt.h out. musl has crypt_r(), and no crypt_gensalt().
CRYPT_H = """struct crypt_data { int initialized; };
char *crypt_r(const char *key, const char *salt, struct crypt_data *data);
"""
suite = tap.Suite()


def link_headers(folder, system):
    folder.mkdir()
    for pattern in HEADERS.split():
        for path in system.glob(pattern):
            (folder / path.name).symlink_to(path)
    return ["-isystem", folder]


def main(scratch):
    os.environ["REALGCC"] = "gcc"  # and not Debian's
    system = pathlib.Path("/usr/include")
    flags = link_headers(scratch / "common", system) + link_headers(
        scratch / "machine", system / run("gcc", "-print-multiarch").stdout.strip())
    (scratch / "common/crypt.h").write_text(CRYPT_H)
    flags += ["-fsyntax-only", "-Werror"]
    commands = {pathlib.Path(step["file"]).resolve(): shlex.split(step["command"])
                for step in json.loads((BUILD / "compile_commands.json").read_text())}
    for folder in sorted(path for path in (SOURCE / "src").iterdir() if path.is_dir()):
        runs = [run("musl-gcc", *words[1:words.index("-o")], *flags, file)
                for file, words in commands.items() if folder in file.parents]
        suite.check(f"{folder.name}_compiles", {done.returncode for done in runs} == {0},
                    "".join(done.stdout for done in runs))


if shutil.which("musl-gcc"):
    with tempfile.TemporaryDirectory(prefix="musl-") as temporary:
        main(pathlib.Path(temporary))
else:
    suite.skip("musl", "it needs: tools/setup.sh musl")
sys.exit(suite.finish())
