"use strict";
// Plain sentences for the judge's objections, for what to do next, and for ballots.

/**
 * What it means that an invariant is broken.
 * @type {Record<string, string>}
 */
const OBJECTIONS = {
    "inv.L1": "The lock has two owners at one instant. Both believe that they may act alone.",
    "inv.L2": "It still acts as the owner, although its own time is over.",
    "inv.L3": "It calls itself the owner, but fewer than a majority have granted the lock to it.",
    "inv.L4": "It owns the lock for longer than a majority keeps others out. " +
        "From now on, a second node could get it.",
    "inv.L5": "It votes too soon after its restart. " +
        "It has forgotten what it granted before, and that may still be in force.",
    "inv.L6": "It uses a ballot for the second time. An old answer can now pass for a new one.",
    "inv.L7": "It grants the lock to one node, while its grant to another is still in force.",
    "inv.L8": "A release has ended a lease that it was not meant for.",
    "inv.L9": "A renewal has failed, but has changed the lease all the same.",
    "inv.L10": "It has relied on hearsay about who owns the lock.",
    "inv.L11": "Its fencing token is not higher than that of an earlier owner. " +
        "A database could no longer tell which of them is out of date.",
    "inv.L12": "Two majorities have no node in common, so each can choose an owner of its own.",
    "inv.P1": "One slot of the log has two different values. The nodes disagree on the past.",
    "inv.P2": "It has broken a promise to refuse lower ballots.",
    "inv.P3": "It has answered with something that is not on its disk. " +
        "After a crash it would deny what it said.",
    "inv.P4": "A value that was on its disk, or that a client was told of, is gone.",
    "inv.P5": "A command has been executed twice, or no client has sent it.",
    "inv.P6": "Its state is not what executing the log from the beginning gives.",
    "inv.P7": "It leads without knowing all that earlier leaders have decided.",
    "inv.P8": "It has skipped a slot of the log.",
    "inv.P9": "It counts a value as committed before a majority has it on disk. " +
        "A crash could still lose it.",
};

/** @param {Objection} objection */
function objectionSentence({rule, text}) {
    return OBJECTIONS[rule] ?? `${text.split(/;| \(ballot/)[0]}.`;
}

/**
 * What a learner can do to make the cluster go on.
 * @param {Cluster} cluster
 */
function adviceSentence({nodes, log}) {
    const running = nodes.filter(({state}) => state === "up");
    if (2 * running.length <= nodes.length) {
        return "No majority is running. Press Restart or Resume at a node, and then Play.";
    }
    if (log) {
        return "Propose a value at a running node, and then press Play.";
    }
    return running.some(({lease}) => lease?.wanted) ? "Press Play to see how it goes on." :
        "No running node wants the lock. Press \"Take the lock\" at one of them, and then Play.";
}

/** The notation of tn__story_ballot() and tn__story_log_ballot() in scenario_text.c. */
const BALLOT = new RegExp("^(?:(?<lease>\\S+):|(?<token>\\d+)\\.)?(?<restarted>c\\d+\\+)?" +
    "(?<attempt>\\d+)\\.(?<node>\\d+)(?<run>#\\d+)?(?<released>\\+)?$");

/**
 * A ballot in words, such as "attempt 2 of node 1". Undefined: the text is no ballot.
 * @param {string} ballot
 */
function ballotWords(ballot) {
    const parts = BALLOT.exec(ballot)?.groups;
    if (!parts) {
        return undefined;
    }
    const token = parts.lease === "none" ? undefined : parts.lease ?? parts.token;
    return `attempt ${parts.attempt} of node ${parts.node}` +
        (parts.run ? " after its restart" :
            parts.restarted ? ", counted anew since some node restarted" : "") +
        (token ? `, as the leader with token ${token}` : "") +
        (parts.released ? ", which was released" : "");
}

/** @param {string} ballot that an acceptor has promised */
function promiseSentence(ballot) {
    const words = ballotWords(ballot);
    return ballot === "none" ? "It has promised nothing yet." :
        words ? `It refuses each ballot below ${ballot}: ${words}.` :
        "It has forgotten its promises, so it refuses each ballot from before its restart.";
}

/** @param {string} label of a message */
function ballotsSentence(label) {
    const ballots = new Set(label.split(/[\s,()=]+/).filter(ballotWords));
    return [...ballots].map(ballot => `Ballot ${ballot} is ${ballotWords(ballot)}.`).join(" ");
}
