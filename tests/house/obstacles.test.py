#!/usr/bin/env python3
"""The table of obstacles in troubleshooting.md has the names of TN_OBSTACLE_TABLE, in its order."""
import os
import pathlib
import re
import sys

import tap

SOURCE = pathlib.Path(os.environ.get("TN_SOURCE_DIR", pathlib.Path(__file__).resolve().parents[2]))
suite = tap.Suite()

defined = re.findall(r'X\([A-Z_]+, "(\w+)",',
                     (SOURCE / "src/common/node_base/obstacle.h").read_text())
page = (SOURCE / "docs/reference/troubleshooting.md").read_text()
section = page.partition("\n## Obstacles\n")[2].partition("\n## ")[0]
rows = [[cell.strip() for cell in line.strip("|").split("|")]
        for line in section.splitlines() if line.startswith("| `")]
listed = [row[0].strip("`") for row in rows]

suite.check("the_header_has_obstacles", "no_quorum" in defined, defined)
suite.check("the_page_has_the_same_names", listed == defined, f"{listed}\n{defined}")
suite.check("each_has_a_meaning_and_a_remedy", all(len(row) == 3 and all(row) for row in rows),
            rows)
sys.exit(suite.finish())
