#!/usr/bin/env python3
"""Each page that a release names in a message or a shipped file can be found at its former path.

Those programs and files are still in use, so the page must exist, have the title that they quote,
and lead on to a page in one of the manual's parts.
"""
import os
import pathlib
import re
import sys

import tap

SOURCE = pathlib.Path(os.environ.get("TN_SOURCE_DIR", pathlib.Path(__file__).resolve().parents[2]))
# The pages that releases up to 0.4.0 name, with the titles that they quote.
NAMED = {
    "operations.md": ["A member that cannot come back", "Audit log", "Changing the key",
                      "Moving to derived certificates"],
    "recovery.md": ["An old copy of a directory", "Lost quorum", "Replacing a member"],
    "embedding.md": ["Backups"],
    "etcd_compatibility.md": ["A full store"],
    **dict.fromkeys(["api.md", "kubernetes.md", "lease.md", "log.md", "members.md", "python.md",
                     "runtime.md", "troubleshooting.md", "wire_format.md", "witness.md"], []),
}
# The pages that 0.5.0 names in its messages, headers, modules and examples, and that still have
# their text.
KEPT = {
    "guides": """audit_log change_key derived_certificates go group_backup java javascript
                 lost_quorum old_copy prometheus python python_files python_member
                 renew_certificates replace_member split_brain stateful_set upgrade_commands
                 watch_prefix witness_failure""",
    "internals": "lease log members",
    "reference": "api troubleshooting",
    "start": "install",
}
LINK_TO_A_PART = re.compile(r"\]\((?:start|guides|concepts|reference|internals)/")

suite = tap.Suite()
for name, titles in NAMED.items():
    page = SOURCE / "docs" / name
    lines = page.read_text().splitlines() if page.exists() else []
    leading_on = [line for line in lines if LINK_TO_A_PART.search(line)]
    missing = [title for title in titles if not any(title in line for line in leading_on)]
    suite.check(f"docs/{name} leads on, also from each quoted title",
                bool(leading_on) and not missing, missing)
gone = [f"{part}/{name}.md" for part, names in KEPT.items() for name in names.split()
        if not (SOURCE / f"docs/{part}/{name}.md").exists()]
suite.check("each page that 0.5.0 names exists", not gone, gone)
gone = [f"{file.relative_to(SOURCE)}: {path}"
        for folder in ("src", "include", "python", "examples", "packaging", "man")
        for file in (SOURCE / folder).rglob("*") if file.is_file() and file.suffix != ".pyc"
        for path in re.findall(r"\bdocs/[\w/]+\.md", file.read_text(errors="replace"))
        if not (SOURCE / path).exists()]
suite.check("each page that the present sources name exists", not gone, "\n".join(gone))
sys.exit(suite.finish())
