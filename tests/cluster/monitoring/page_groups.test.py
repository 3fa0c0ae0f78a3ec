#!/usr/bin/env python3
"""The groups on the status page of a program without a store: at a voter, a follower and a witness.

With PICTURES=FOLDER in the environment, some views are saved there."""
# needs: shard_member program_tenured
# packages: browser
# quiet
# timeout: 300
import json
import os
import pathlib
import re
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "house"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))
import browser  # noqa: E402
import cluster  # noqa: E402
import tap  # noqa: E402
from console import Console  # noqa: E402
from etcd_servers import ask  # noqa: E402
from shard_member import PROGRAM, ShardMember  # noqa: E402

SCRATCH = pathlib.Path(tempfile.mkdtemp(prefix="page-groups-"))
KEY = SCRATCH / "cluster.key"
ON_ALL = range(260)  # more than one page of the routes
PLACED, DEGRADED, LOST = 900, 901, 902
suite = tap.Suite()


class Member(ShardMember):
    def __init__(self, name, program=PROGRAM):
        super().__init__(SCRATCH, name, "--cluster-key-file", KEY, lease="2s", program=program)
        self.url, self.address = f"http://{self.endpoint}", f"127.0.0.1:{self.peer}"
        self.flags += ["--listen-peer", self.address]


def check(name, holds):
    suite.check(f"the_page_{name}", holds, "" if holds else window.text("body")[:1500])


def picture(name):
    if "PICTURES" in os.environ:
        window.picture(f"{os.environ['PICTURES']}/{name}.png")


def search(text):
    window.go("#groups")
    window.click("#prefix")
    window.press(text)


def slot_and_lag():
    """Of the first row."""
    return [int(window.text(f"#groups td:nth-child({i})").replace(",", "")) for i in (5, 6)]


def at_a_voter(member):
    window.open(member.url)
    check("puts_groups_in_trouble_first", window.shows(
        "#groups tbody", rf"^{LOST}\s[^\n]*b, c\s+not open.*\n{DEGRADED}\s+[ab]\s[^\n]*a, b, c\s+"
        r"degraded\s+c has not opened the group.*\n0\s+[abc] for [^\n]*\sok\s"))
    check("counts_them_in_its_verdict", window.shows(
        "#verdict.bad", "^2 groups are in trouble, and 1 is down.* Have its program open"))
    check("has_no_tabs_of_a_store", window.shows("#tabs", r"^Overview\s+Groups\s+Locks\s+Events$"))
    check("has_no_chart_of_a_store", "Commits" in window.text("#charts")
          and not re.search(r"\bstore\b", window.text("main"), re.IGNORECASE))
    picture("overview")
    check("filters_by_trouble", window.follow("2 in trouble")
          and window.shows("#groups tbody", rf"^{LOST}\s(?!.*\sok\s).*\n{DEGRADED}\s(?!.*\n\d+\t)"))
    window.go("#groups")
    check("counts_the_leaders", cluster.wait_for(lambda: len(ON_ALL) + 3 == sum(
        map(int, re.findall(r"[abc] leads (\d+)", window.text("#groups"))))))
    picture("groups")
    window.click("[aria-label=Pages] a")
    check("has_pages", window.shows("#groups", "50 of 263")
          and window.shows("#groups tbody", r"^48\s.*\n97\s[^\n]*\s*$"))
    search("9")
    check("finds_the_exact_id_first", window.shows("#groups tbody", rf"^9\s.*\n{LOST}\s.*\n99\s"))
    before, _ = slot_and_lag()
    member.do("add", [9] * 3)
    check("shows_slot_and_lag", cluster.wait_for(
        lambda: (now := slot_and_lag())[0] >= before + 3 and now[1] == 0))
    search(str(PLACED))
    check("shows_no_slot_of_a_group_elsewhere",
          window.shows("#groups tbody", rf"^{PLACED}\s+[bc]\s+b, c\s+ok(\s+–){{3}}\s*$"))
    window.go("#keys")
    check("explains_an_address_of_the_store", window.shows("#view", "has no key-value store"))
    window.pretend(360, "dark")
    window.go("#groups")
    check("fits_a_phone", window.shows("#groups tbody", "b, c")
          and window.value("document.documentElement.scrollWidth <= innerWidth"))
    picture("phone")
    window.pretend(1280, "light")


def leaders_on_the_dashboard(**members):
    """The panel's query is one metric, which must agree with the page of that member."""
    panels = json.loads((cluster.SOURCE / "packaging/grafana/tenure.json").read_text())["panels"]
    query, = (one["targets"][0]["expr"] for one in panels if one["title"] == "Leaders by member")

    def led_by(name):
        metrics = ask(f"{members[name].url}/metrics")[1]
        return int(re.search(rf"(?m)^{query.split('{')[0]} (\d+)$", metrics)[1])

    def agree(name):
        """b has the lease of the group without a quorum, but is never ready in it."""
        return f"{name} leads {led_by(name) + (name == 'b')}\n" in window.text("#groups")

    for name, member in members.items():
        window.open(member.url)
        window.go("#groups")
        check(f"and_the_dashboard_count_the_same_leaders_at_{name}",
              cluster.wait_for(lambda: agree(name)))


def conditions():
    """conditionOf() for states that this cluster does not have."""
    led = {"mode": "leased", "leader": {"node": 1}}
    voter = {"name": "a", "role": "voter", "connected": True}
    elsewhere = {"name": "no_quorum", "group": 2, "reason": "r", "needs_operator": True}
    outage = {"reason": "r", "remedy": "Do that"}
    for wanted, listed, here in (
            (["bad", "halted"], {"state": "halted", "outage": outage}, None),
            (["bad", "repairing"], {"members": [], "state": "repairing", "outage": outage}, None),
            (["bad", "halted here"], {}, {**led, "halt": "later_value"}),
            (["bad", "stopped here"], {}, {**led, "state": "stopped"}),
            (["bad", "stalled here"], {}, {**led, "stalled": True}),
            (["bad", "data differs"], {}, {**led, "comparison": {"differing": [voter]}}),
            (["bad", "no leader"], {}, {"mode": "leased"}),
            (["good", "ok"], {}, {"mode": "free"}),
            (["warn", "waiting"], {"obstacle": elsewhere}, led),
            (["quiet", "changing"], {"obstacle": {"name": "under_way"}}, led),
            (["quiet", "dissolved"], {"members": [], "state": "dissolved"}, None)):
        listed = {"group": 1, "members": [voter], **listed}
        seen = window.value(f"conditionOf({json.dumps(listed)}, {json.dumps(here)})")
        suite.check(f"a_group_is_{wanted[1].replace(' ', '_')}", seen[:2] == wanted, seen)
    halted = json.dumps({"group": 7, "members": [voter], "state": "halted", "outage": outage})
    seen = window.value(f"""(() => {{
        const {{rows}} = groupList, listed = {halted};
        groupList.rows = [{{id: 7, listed, condition: conditionOf(listed)}}];
        const summary = explainGroups();
        groupList.rows = rows;
        return summary;
    }})()""")
    suite.check("the_summary_has_the_remedy_of_a_group_that_is_down",
                seen == ["bad", "Group 7 is down: r. Do that."], seen)


def at_other_roles(follower, witness):
    window.open(f"{follower.url}/#groups?prefix=7")
    check("shows_the_groups_at_a_follower", window.shows(
        "#groups tbody", r"^7\s+[abc] for [^\n]*f \(follower\)[^\n]*\sok\s+[\d,]+\s+0\s"))
    picture("follower")
    window.open(f"{witness.url}/#groups")
    check("shows_no_slots_at_a_witness", window.shows(
        "#groups table", rf"Condition\s+{LOST}\s.*\n7\s+[abc]\s[^\n]*w \(witness\)[^\n]*\sok\n"))
    picture("witness")


def without_a_quorum(a, b, c):
    c.kill()
    window.open(f"{a.url}/#groups")
    check("counts_the_groups_without_a_quorum_in_red", window.shows(
        "#verdict.bad", rf"^263 groups .* No quorum: 2 groups \({PLACED} and {LOST}\)"))
    window.pictures("two-groups")
    b.kill()
    check("shows_the_loss_of_the_quorum", window.shows("#groups", "263 in trouble")
          and window.shows("#groups tbody", r"^0\s[^\n]*no quorum"))
    check("names_each_missing_member", window.shows(
        "#groups tbody tr", "b is not connected, c is not connected.*without b and c. Bring them"))
    picture("no-quorum")


def main():
    global window
    program = browser.find()
    if program is None:
        suite.skip("the_page_shows_groups", "no Chromium with chromedriver here")
        return
    KEY.touch(0o600)
    KEY.write_text("5c" * 32)
    a, b, c = voters = [Member(name) for name in "abc"]
    for member in voters:
        member.start("--peers", ",".join(f"{one.name}={one.address}" for one in voters))
    witness = Member("w", cluster.TENURED).start("--join", a.address, "--witness")
    assert cluster.wait_for(lambda: ask(f"{witness.url}/readyz")[0] == 200)
    follower = Member("f").start("--join", a.address, "--follower")
    for member in (a, b, c):
        member.do("open", ON_ALL)
    follower.do("open", [7])
    for group, names, opened_at in ((PLACED, "b,c", (b, c)), (DEGRADED, "a,b,c", (a, b)),
                                    (LOST, "b,c", (b,))):
        for member in opened_at:
            member.do("open", [group], names)
    window = Console(program, SCRATCH / "browser")
    try:
        window.pretend(1280, "light")
        at_a_voter(a)
        leaders_on_the_dashboard(a=a, b=b, c=c)
        conditions()
        at_other_roles(follower, witness)
        without_a_quorum(a, b, c)
        errors = window.errors()
        suite.check("its_script_has_no_errors", not errors, errors)
    finally:
        window.close()


window = None
cluster.play(main, suite, SCRATCH)
