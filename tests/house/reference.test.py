#!/usr/bin/env python3
"""`make docs`: Doxygen has no warning, and the pages have the headers' functions and comments."""
# packages: docs
# build: plain
import html
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

import tap

SOURCE = pathlib.Path(__file__).resolve().parents[2]
suite = tap.Suite()

if shutil.which("doxygen") is None:
    print("ok 1 - reference # SKIP doxygen is not installed\n1..1")
    sys.exit(0)
with tempfile.TemporaryDirectory() as folder:
    done = subprocess.run([SOURCE / "tools/reference/generate.sh", folder], capture_output=True,
                          text=True, check=False)
    suite.check("there_is_no_warning", done.returncode == 0 and not done.stderr, done.stderr)
    pages = "".join(path.read_text() for path in pathlib.Path(folder).glob("reference/*.html")
                    if not path.name.endswith("_source.html"))
text = " ".join(html.unescape(re.sub(r"<[^>]*>", "", pages)).split())
exported = re.findall(r"(?m)^ +(tn_\w+?)(?:_sized)?;", "".join(
    path.read_text() for path in SOURCE.glob("packaging/*.map")))
FOR_PYTHON = ("tn_mailbox_clear", "tn_mailbox_propose")  # no public header has these
missing = [name for name in exported if f"{name} (" not in text and name not in FOR_PYTHON]
suite.check("each_function_is_there", len(exported) > 50 and not missing, missing)
for kind, words in (("file", "Your state machine in tenure's simulator"),
                    ("function", "Add the regular file at path"),
                    ("client_function", "May the work under the lock go on?"),
                    ("field", "members that have joined"),
                    ("class", "A value or an error")):
    suite.check(f"the_comment_of_a_{kind}_is_there", words in text)
sys.exit(suite.finish())
