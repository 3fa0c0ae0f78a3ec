#!/usr/bin/env python3
"""Writes the playground: one HTML file that needs nothing else (docs/internals/scenarios.md).

    playground/build.py FOLDER [--open]     writes FOLDER/playground.html, and prints its address

The page has the scenario player as WebAssembly, once as it is and once for each weakened rule. A
weakened rule is the patch that a story names as its mutant: only the patched file is compiled
again. The page also has the stories, and the text of the rules from the manual.
"""
import argparse
import base64
import gzip
import hashlib
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parent
BYTES_MAX = 1_500_000
PIECE_BYTES = 16384

# A title names the source if the story is the one that docs/internals/origins.md plays for it.
STORIES = {
    "lease_five_nodes": "Two nodes compete (Keyspace)",
    "lease_split_2_3": "A split network (PaxosLease-go)",
    "cluster_forward_after_hand_over": "A leader hands over (PhxPaxos)",
    "log_recovery_uncommitted": "A new leader finds a value (Ceph)",
    "log_equal_ballots_resolved": "Equal numbers, after a value is chosen (basic Paxos)",
    "log_equal_ballots_undecided": "Equal numbers, before a value is chosen (basic Paxos)",
    "log_equal_ballots_suggest": "One node uses a ballot twice",
    "lease_lost_master": "A dead owner",
    "lease_dynamic_deadlock_four": "Four nodes outbid each other",
    "log_reconfiguration_prepare": "Members join",
}
BREAKS = ("break_restart_wait", "break_one_grant", "break_repeated_answer", "break_reports_ignored")
SCRIPTS = ("player.js", "sentences.js", "draw.js", "page.js")
MANUAL = ("internals/lease.md", "internals/log.md", "internals/simulation.md")

# The scenario player and its dependencies. No scenario starts the etcd server, so the server's host
# is left out. Its functions remain unresolved imports of the module, and the page aborts a run that
# calls one.
SOURCES = ("common/base/*.c", "common/node_base/*.c", "paxos/*/*.c", "node/convert/*.c",
           "node/replica/**/*.c", "sim/check/growing_text.c", "sim/check/sequence.c",
           "sim/check/linear*.c", "sim/scenario/*.c", "sim/world/*.c", "sim/judges/lease_judge*.c",
           "sim/judges/log_judge*.c", "sim/judges/members_truth.c",
           "node/locks/lease_forward_note.c")
LEFT_OUT = ("world_service*.c", "world_streams*.c")

RULES = """
root = {root}
clang = clang-22 --target=wasm32-wasi -Oz -mbulk-memory
rule compile
  command = $clang -std=c23 -I"$root/include" -I"$root/src" -Iinclude $
    -ffile-prefix-map="$root/=" -MD -MF $out.d -c $in -o $out
  depfile = $out.d
rule patch
  command = patch --silent --batch --no-backup-if-mismatch -o $out $in
rule link
  command = $clang -mexec-model=reactor $in -o $out -Wl,--strip-all,--stack-first $
    -Wl,-z,stack-size=4194304,--max-memory=536870912 $
    -Wl,--export=tn__scenario_json,--export=malloc,--allow-undefined-file=imports.txt
"""


def header_of(text: str, key: str) -> str:
    """The lines `# key: ...` of a scenario or a patch, joined."""
    return " ".join(re.findall(rf"^# {key}: (.*)$", text, re.M))


def scenario_of(name: str) -> str:
    return (ROOT / "tests/scenarios" / f"{name}.txt").read_text()


def patch_of(mutant: str) -> pathlib.Path:
    return next(ROOT.glob(f"tests/*/mutants/{mutant}.patch"))


# ---- The modules

def escaped(path: pathlib.Path) -> str:
    """The path, escaped for a ninja file."""
    return re.sub(r"([$ :])", r"$\1", str(path))


def plan(mutants: list[str]) -> str:
    """The ninja file for real.wasm, and for MUTANT.wasm of each mutant."""
    sources = [path for pattern in SOURCES for path in sorted((ROOT / "src").glob(pattern))
               if not any(map(path.match, LEFT_OUT))]
    objects = {path: f"{path.parent.name}/{path.stem}.o" for path in sources}
    lines = [RULES.format(root=escaped(ROOT))]
    lines += [f"build {objects[path]}: compile {escaped(path)}" for path in sources]
    lines.append(f"build real.wasm: link {' '.join(objects.values())}")
    for mutant in mutants:
        patch = patch_of(mutant)
        changed = [ROOT / name for name in re.findall(r"^\+\+\+ b/(\S+)", patch.read_text(), re.M)]
        if len(changed) != 1 or changed[0] not in objects:
            sys.exit(f"{patch}: the playground needs a patch of one C file of the player")
        linked = {**objects, changed[0]: f"{mutant}.o"}
        lines += [f"build {mutant}.c: patch {escaped(changed[0])} {escaped(patch)}",
                  f"build {mutant}.o: compile {mutant}.c",
                  f"build {mutant}.wasm: link {' '.join(linked.values())}"]
    return "\n".join(lines) + "\n"


def build_modules(folder: pathlib.Path, mutants: list[str]) -> dict[str, bytes]:
    """Builds the WebAssembly modules, and returns their bytes by name."""
    # Copy only this header from the system: the others in its folder are for another C library.
    headers = subprocess.run(["pkg-config", "--variable=includedir", "libxxhash"], check=True,
                             stdout=subprocess.PIPE, text=True).stdout.strip()
    (folder / "include").mkdir(parents=True, exist_ok=True)
    shutil.copy2(pathlib.Path(headers) / "xxhash.h", folder / "include")
    host = sorted(set(re.findall(r"tn__sim_service_\w+", "".join(
        (ROOT / "src/sim/world" / name).read_text()
        for name in ("world_internal.h", "world_service.h")))))
    (folder / "imports.txt").write_text("\n".join(["tn__assert_failed", *host]) + "\n")
    (folder / "build.ninja").write_text(plan(mutants))
    jobs = str(len(os.sched_getaffinity(0)))
    if subprocess.run(["ninja", "--quiet", "-j", jobs], cwd=folder, check=False).returncode != 0:
        sys.exit("The modules were not built. For their packages run: tools/setup.sh playground")
    return {name: (folder / f"{name}.wasm").read_bytes() for name in ["real", *mutants]}


def packed(modules: dict[str, bytes]) -> dict[str, object]:
    """Compresses the modules together. They are nearly equal, but gzip's window is only 32 KiB, so
    their pieces are interleaved."""
    sizes = {name: len(module) for name, module in modules.items()}
    pieces = [module[at:at + PIECE_BYTES].ljust(PIECE_BYTES, b"\0")
              for at in range(0, max(sizes.values()), PIECE_BYTES) for module in modules.values()]
    return {"sizes": sizes, "piece_bytes": PIECE_BYTES,
            "base64": base64.b64encode(gzip.compress(b"".join(pieces), mtime=0)).decode()}


# ---- Stories and rules

def story_of(name: str, title: str) -> dict[str, str]:
    text = scenario_of(name)
    return {"name": name, "title": title or header_of(text, "title"), "text": text,
            "question": header_of(text, "question"), "answer": header_of(text, "answer")}


def break_of(name: str) -> dict[str, str]:
    mutant = header_of(scenario_of(name), "mutant")
    patch = patch_of(mutant)
    return {**story_of(name, ""), "mutant": mutant, "patch": str(patch.relative_to(ROOT)),
            "shows": header_of(scenario_of(name), "shows"),
            "rule": header_of(patch.read_text(), "rule").split(",")[0]}


def plain(markdown: str) -> str:
    text = re.sub(r"\[([^]]*)\]\([^)]*\)", r"\1", markdown)
    return " ".join(re.sub(r"[*`]", "", text).split()).lstrip(",: ")


def read_rules() -> dict[str, dict[str, str]]:
    """The items `- **A1** ...` and the rows `| inv.L1 | ... |` of the manual, by name."""
    rules = {}
    for page in MANUAL:
        text = (ROOT / "docs" / page).read_text()
        items = re.findall(r"^- \*\*([A-Z]\d+|D_[A-Z])(?: (\w+))?\*\*(.*(?:\n  .*)*)", text, re.M)
        rows = re.findall(r"^\| (inv\.\w+) \|()(.*)\|$", text, re.M)
        for name, first, rest in items + rows:
            rules[name] = {"text": plain(first + rest), "page": f"docs/{page}"}
    return rules


# ---- The page

def page_of(data: dict[str, object]) -> str:
    script = "".join((HERE / name).read_text() for name in SCRIPTS)
    parts = {
        "style": (HERE / "page.css").read_text(),
        "data": json.dumps(data).replace("<", "\\u003c"),
        "script": script,
        "digest": base64.b64encode(hashlib.sha256(script.encode()).digest()).decode(),
    }
    return re.sub(r"@(\w+)@", lambda found: parts[found[1]], (HERE / "page.html").read_text())


def main() -> None:
    parser = argparse.ArgumentParser(description="Write the playground as one HTML file.")
    parser.add_argument("folder", type=pathlib.Path)
    parser.add_argument("--open", action="store_true", help="show it, if there is a desktop")
    options = parser.parse_args()
    folder = options.folder.resolve()
    breaks = [break_of(name) for name in BREAKS]
    modules = build_modules(folder / "playground", [story["mutant"] for story in breaks])
    page = page_of({
        "modules": packed(modules),
        "stories": [story_of(name, title) for name, title in STORIES.items()],
        "breaks": breaks,
        "rules": read_rules(),
    }).encode()
    if len(page) > BYTES_MAX:
        sys.exit(f"The page would have {len(page)} bytes. It may have {BYTES_MAX}.")
    path = folder / "playground.html"
    path.write_bytes(page)
    print(f"Open {path.as_uri()}")
    has_desktop = os.environ.get("DISPLAY") or os.environ.get("WAYLAND_DISPLAY")
    if options.open and has_desktop and shutil.which("xdg-open"):
        subprocess.Popen(["xdg-open", path], start_new_session=True, stdout=subprocess.DEVNULL,
                         stderr=subprocess.DEVNULL)


if __name__ == "__main__":
    main()
