// Types of the data that the page receives. This file is only for type checks; it is not in the
// page.

// ---- By the scenario player: tn__scenario_json() in src/sim/scenario/scenario_json.c

/**
 * @typedef {object} Played
 * @property {string} text the scenario file, with the result of each command
 * @property {string} error the first command that was refused, and why; empty: none
 * @property {string[]} commands
 * @property {Step[]} steps
 * @property {Objection[]} objections the first violation of each invariant
 * @property {Cluster} [cluster] after the last command; missing: the text has made none
 *
 * @typedef {object} Step
 * @property {number} command an index of `commands`
 * @property {number} part `steps=` with this number ends the command here; 0: the command has ended
 * @property {string} sentence
 * @property {string} rule
 *
 * @typedef {object} Objection
 * @property {number} step an index of `steps`
 * @property {number} node
 * @property {string} rule
 * @property {string} text
 *
 * @typedef {object} Cluster
 * @property {number} now_ms
 * @property {number} lease_ms how long a grant lasts; 0: the cluster has no leases
 * @property {"" | "free" | "leased"} log
 * @property {boolean} rests the last step was that nothing happens
 * @property {Member[]} nodes
 * @property {Message[]} messages
 *
 * @typedef {object} Member
 * @property {number} id
 * @property {"up" | "paused" | "down"} state
 * @property {number[]} cut the nodes that its messages do not reach
 * @property {Lease} [lease] missing: the node is down, or the cluster has no leases
 * @property {Log} [log] likewise
 *
 * @typedef {object} Lease
 * @property {boolean} wanted
 * @property {boolean} owns
 * @property {number} owns_ms
 * @property {string} promise a ballot
 * @property {string} accepted a ballot
 * @property {number} granted_to the node of `accepted`; 0: none
 * @property {number} granted_ms
 * @property {number} silent_ms the rest of the restart wait
 *
 * @typedef {object} Log
 * @property {boolean} leads
 * @property {boolean} proposes it has a ballot of its own, perhaps without a majority
 * @property {boolean} votes
 * @property {string} promise a ballot
 * @property {number} token of `promise`
 * @property {{slot: number, value: string, ballot: string, committed: boolean}[]} slots the last
 *
 * @typedef {object} Message
 * @property {number} id
 * @property {number} from
 * @property {number} to
 * @property {string} kind
 * @property {string} label
 * @property {"flies" | "held" | "waits"} state "waits": it has arrived at a paused node
 * @property {string} words they select it in a command
 */

// ---- By build.py

/**
 * @typedef {object} Data
 * @property {{sizes: Record<string, number>, piece_bytes: number, base64: string}} modules
 * @property {Story[]} stories
 * @property {Break[]} breaks
 * @property {Record<string, {text: string, page: string}>} rules
 *
 * @typedef {{name: string, title: string, text: string, question: string, answer: string}} Story
 * @typedef {Story & {mutant: string, patch: string, shows: string, rule: string}} Break
 */
