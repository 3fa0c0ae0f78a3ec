"""Judges what programs under a lock have written: see holder.py.

  inv.L1   no two programs act at once,
  inv.L11  a later tenure has a larger token.
"""


def read(journals):
    """Runs of one process under one token: [begin, end, index, token], by begin."""
    runs = {}
    for index, path in enumerate(journals):
        if not path.exists():
            continue
        for line in path.read_text().splitlines():
            words = line.split()
            if len(words) != 3:
                continue
            clock, token, pid = float(words[0]), int(words[1]), int(words[2])
            run = runs.setdefault((index, pid, token), [clock, clock, index, token])
            run[0] = min(run[0], clock)
            run[1] = max(run[1], clock)
    return sorted(runs.values())


def overlaps(tenures):
    return [f"{one} and {two}" for one, two in zip(tenures, tenures[1:]) if two[0] <= one[1]]


def falls(tenures):
    return [f"{one} then {two}" for one, two in zip(tenures, tenures[1:]) if two[3] <= one[3]]


def judge_the_judges(suite):
    """Both checks are seen to complain."""
    good = [[1.0, 2.0, 0, 5], [2.1, 3.0, 1, 6]]
    suite.check("the_judges_accept_what_is_right", not overlaps(good) and not falls(good))
    suite.check("the_judges_see_an_overlap", overlaps([[1.0, 2.2, 0, 5], [2.1, 3.0, 1, 6]]))
    suite.check("the_judges_see_a_token_that_falls", falls([[1.0, 2.0, 0, 6], [2.1, 3.0, 1, 6]]))


def judge(suite, tenures):
    suite.check("inv.L1 no two act at once", not overlaps(tenures), "\n".join(overlaps(tenures)))
    suite.check("inv.L11 tokens never fall", not falls(tenures), "\n".join(falls(tenures)))
