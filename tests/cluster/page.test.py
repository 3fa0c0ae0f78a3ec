#!/usr/bin/env python3
"""The status page: its headers, and what a browser shows of a running cluster."""
import pathlib
import re
import shutil
import sys
import tempfile
import urllib.request

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent))
import browser  # noqa: E402
import cluster  # noqa: E402
import tap  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="page-"))
suite = tap.Suite()


def get(port, accept):
    request = urllib.request.Request(f"http://127.0.0.1:{port}/", headers={"Accept": accept})
    with urllib.request.urlopen(request, timeout=10) as answer:
        return answer.headers, answer.read().decode()


def lock(members, name):
    cluster.run([cluster.TENURE, "lock", "--detach", "--ttl", "60s", "--label", "<b>me</b>", name,
                 "--endpoints", members.endpoint(0)])


def look(window, members):
    def shows(name, selector, pattern):
        found = cluster.wait_for(lambda: re.search(pattern, window.text(selector), re.DOTALL))
        suite.check(f"a_browser_shows_{name}", found, window.text("body"))

    window.open(f"http://127.0.0.1:{members.client_ports[0]}/")
    shows("the_member", "h1", "n1 of tenure")
    shows("that_all_is_well", "#verdict", r"All is well\.")
    shows("all_members", "#members", "n1.*n2.*n3")
    shows("the_store_and_its_leader", "#groups", r"key-value store\s+n\d")
    shows("a_lock_and_its_label_as_text", "#locks", "nightly.*<b>me</b>")
    lock(members, "w" * 64)
    shows("a_new_lock_without_a_reload", "#locks", "w" * 64)
    # On a slow machine a request may be refused while the members choose a leader.
    errors = [error for error in window.errors() if error.get("source") != "network"]
    suite.check("its_script_has_no_errors", not errors, errors)
    for width, scheme in ((1280, "light"), (360, "dark")):
        window.pretend(width, scheme)
        needed = window.value("document.documentElement.scrollWidth")
        suite.check(f"it_fits_{width}_pixels", needed <= width, needed)
        page, text = (sum(map(int, re.findall(r"\d+", window.value(
            f"getComputedStyle(document.body).{part}")))) for part in ("backgroundColor", "color"))
        suite.check(f"it_has_{scheme}_colours", (page < text) == (scheme == "dark"), (page, text))
    members.members[2].kill()
    shows("a_member_that_has_failed", "#verdict", "n3")


def main():
    members = cluster.Cluster(3, scratch=SCRATCH).start_all().wait_ready()
    port = members.client_ports[0]
    headers, text = get(port, "text/html,application/xhtml+xml,*/*;q=0.8")
    policy = headers.get("Content-Security-Policy", "")
    suite.check("browsers_get_html", headers["Content-Type"].startswith("text/html"), headers)
    suite.check("the_page_runs_nothing_else", "default-src 'none'" in policy
                and "unsafe" not in policy and "frame-ancestors 'none'" in policy, policy)
    suite.check("it_loads_nothing", not re.search(r'\b(src|href)="(?!data:|/v1/)', text))
    headers, text = get(port, "*/*")
    suite.check("others_get_a_few_lines", headers["Content-Type"].startswith("text/plain")
                and text.startswith("n1 of cluster tenure") and len(text) < 500, text)
    cluster.run([cluster.TENURE, "put", "a", "1", "--endpoints", members.endpoint(0)])
    lock(members, "nightly")
    program = browser.find()
    if program is None:
        suite.skip("a_browser_shows_the_member", "no Chromium with chromedriver here")
    else:
        window = browser.Browser(program, SCRATCH / "browser")
        try:
            look(window, members)
        finally:
            window.close()
    cluster.stop_all()
    shutil.rmtree(SCRATCH, ignore_errors=True)
    sys.exit(suite.finish())


main()
