"""Runs one trial for several clients at once, on one cluster.

A trial is a generator. Where it yields a function, such as a fault, that is called once for all
clients, and each gets the result. A bare `yield` only lets the others catch up.
"""
import sys


def run_in_step(runs, report, each=map):
    """`runs` has the generator of each client. report(client, exception) is called when one ends,
    with StopIteration if it has passed. `each` may be the map() of a thread pool."""
    def advance(client):
        try:
            return runs[client].send(result)
        except Exception as end:
            return end

    result = None
    while runs:
        action, clients = None, list(runs)
        for client, step in zip(clients, list(each(advance, clients))):
            if isinstance(step, Exception):
                report(client, step)
                del runs[client]
            else:
                action = step
        result = action and action()


def selected(items):
    """The functions or classes whose names contain an argument of the program, or else all."""
    return [one for one in items if any(word in one.__name__ for word in sys.argv[1:])] or items
