"use strict";
// Draws the cluster state that the player reports: a ring with links and messages, and a card for
// each node. Each button only passes a scenario command to act() in page.js.

const RING_RADIUS = 37; // the drawing is 100 units wide and high
const DISC_RADIUS = 7;
const MESSAGE_PIXELS = [82, 24];
const MESSAGES_DRAWN_MAX = 40;

/** @typedef {{x: number, y: number}} Point */

// ---- Elements

/** @param {string} id */
function byId(id) {
    return /** @type {HTMLElement} */ (document.getElementById(id));
}

/**
 * @template {Element} T
 * @param {T} element
 * @param {Record<string, string | number>} attributes
 * @param {(Node | string)[]} children
 */
function filled(element, attributes, children) {
    for (const [name, value] of Object.entries(attributes)) {
        element.setAttribute(name, String(value));
    }
    element.append(...children);
    return element;
}

/**
 * @param {string} tag
 * @param {Record<string, string | number>} attributes
 * @param {(Node | string)[]} children
 */
function html(tag, attributes, ...children) {
    return filled(document.createElement(tag), attributes, children);
}

/**
 * @param {string} tag
 * @param {Record<string, string | number>} attributes
 * @param {(Node | string)[]} children
 */
function svg(tag, attributes, ...children) {
    const element = document.createElementNS("http://www.w3.org/2000/svg", tag);
    return filled(element, attributes, children);
}

/** @param {string} id @param {string} label @param {() => void} click */
function button(id, label, click) {
    const element = html("button", {id, type: "button"}, label);
    element.addEventListener("click", click);
    return element;
}

/** @param {string} id @param {string} label @param {string} command */
function commandButton(id, label, command) {
    return filled(button(id, label, () => act(command)), {title: command}, []);
}

/** @param {number} ms */
function seconds(ms) {
    return `${(ms / 1000).toFixed(2)} s`;
}

// ---- The ring

/** @param {Cluster} cluster @param {number} id @returns {Point} */
function placeOf(cluster, id) {
    const count = cluster.nodes.length;
    const angle = 2 * Math.PI * (id - 1) / count;
    const radius = count === 3 ? RING_RADIUS * 1.17 : RING_RADIUS;
    const middle = count === 3 ? 60 : count === 5 ? 53 : 50;
    return {x: 50 + radius * Math.sin(angle), y: middle - radius * Math.cos(angle)};
}

/** @param {Point} from @param {Point} to @param {number} share @returns {Point} */
function between(from, to, share) {
    return {x: from.x + (to.x - from.x) * share, y: from.y + (to.y - from.y) * share};
}

/** @param {Point} from @param {Point} to @param {string} style */
function line(from, to, style) {
    return svg("line", {x1: from.x, y1: from.y, x2: to.x, y2: to.y, class: style});
}

/** @param {Element} element @param {string} label */
function selectable(element, label) {
    filled(element, {"aria-label": label, "aria-pressed": String(selected === element.id)}, []);
    element.addEventListener("click", () => select(element.id));
    return element;
}

/**
 * Each half shows whether messages reach the node at its end.
 * @param {Cluster} cluster @param {Member} a @param {Member} b
 */
function drawLink(cluster, a, b) {
    const ends = [placeOf(cluster, a.id), placeOf(cluster, b.id)];
    const cuts = [b.cut.includes(a.id), a.cut.includes(b.id)];
    const middle = between(ends[0], ends[1], 0.5);
    const length = Math.hypot(ends[0].x - middle.x, ends[0].y - middle.y);
    const link = svg("g", {id: `link-${a.id}-${b.id}`, class: "link", role: "button", tabindex: 0},
        line(ends[0], ends[1], "halo"));
    ends.forEach((end, i) => {
        link.append(line(end, middle, cuts[i] ? "cut" : "whole"));
        if (cuts[i]) {
            const {x, y} = between(end, middle, (DISC_RADIUS + 5) / length);
            link.append(svg("path", {d: `M${x - 1} ${y - 1}l2 2m0-2l-2 2`, class: "cross"}));
        }
    });
    link.addEventListener("keydown", event => {
        if (event.key === "Enter" || event.key === " ") {
            event.preventDefault();
            select(link.id);
        }
    });
    const state = cuts[0] && cuts[1] ? ", cut" : cuts[0] || cuts[1] ? ", cut one way" : "";
    return selectable(link, `Link between nodes ${a.id} and ${b.id}${state}`);
}

/**
 * What a node is, in a word or two, and the style for it.
 * @param {Member} node
 */
function statusOfMember(node) {
    const {lease, log} = node;
    return node.state !== "up" ? [node.state, node.state] :
        log?.leads ? ["leader", "owner"] :
        log?.proposes ? ["candidate", "plain"] :
        lease?.owns ? ["owner", "owner"] :
        lease?.silent_ms ? ["restart wait", "paused"] :
        log && !log.votes ? ["no vote", "plain"] :
        lease?.wanted && !log ? ["wants lock", "plain"] : ["", "plain"];
}

/**
 * The timer that matters most at a node.
 * @param {Lease} lease
 */
function timerOf(lease) {
    return lease.owns ? {ms: lease.owns_ms, style: "owns", text: "owns for"} :
        lease.silent_ms ? {ms: lease.silent_ms, style: "silent", text: "silent for"} :
        {ms: lease.granted_ms, style: "granted", text: `granted to ${lease.granted_to} for`};
}

/** @param {Cluster} cluster @param {Member} node */
function drawDisc(cluster, node) {
    const {x, y} = placeOf(cluster, node.id);
    const [word, style] = statusOfMember(node);
    const disc = svg("g", {class: `disc ${style}`, transform: `translate(${x} ${y})`},
        svg("circle", {r: DISC_RADIUS, class: "body"}),
        svg("text", {class: "number", y: 2}, String(node.id)),
        svg("text", {class: "word", y: y < 51 ? -DISC_RADIUS - 2.8 : DISC_RADIUS + 5.2}, word));
    if (node.lease) {
        const timer = timerOf(node.lease);
        disc.append(svg("circle", {
            r: DISC_RADIUS + 1.2, class: `timer ${timer.style}`, transform: "rotate(-90)",
            pathLength: cluster.lease_ms, "stroke-dasharray": `${timer.ms} ${cluster.lease_ms}`}));
    }
    return disc;
}

/** @param {Cluster} cluster @param {Message} message @param {Point[]} taken by other messages */
function drawMessage(cluster, message, taken) {
    const from = placeOf(cluster, message.from);
    const to = placeOf(cluster, message.to);
    const wanted = between(from, to, message.state === "waits" ? 0.66 : 0.45);
    const at = {...wanted};
    const [width, height] = MESSAGE_PIXELS.map(pixels => 100 * pixels / byId("ring").clientWidth);
    const overlaps = () => taken.some(
        ({x, y}) => Math.abs(x - at.x) < width && Math.abs(y - at.y) < height - 0.1);
    for (let i = 1; i < 8 && overlaps(); i++) {
        at.y = wanted.y + height * Math.ceil(i / 2) * (i % 2 === 1 ? 1 : -1);
    }
    taken.push(at);
    const arrow = html("span", {class: "arrow"}, "→");
    arrow.style.rotate = `${Math.atan2(to.y - from.y, to.x - from.x)}rad`;
    const id = `message-${message.id}`;
    const pill = html("button", {id, type: "button", class: `message ${message.state}`,
        title: message.label}, message.kind, arrow);
    const end = {left: `${at.x}%`, top: `${at.y}%`};
    Object.assign(pill.style, end);
    if (!byId(id) && !matchMedia("(prefers-reduced-motion: reduce)").matches) {
        pill.animate([{left: `${from.x}%`, top: `${from.y}%`, opacity: 0}, end],
            {duration: 450, easing: "ease-out"});
    }
    return selectable(pill, `Message from node ${message.from} to ${message.to}: ${message.label}`);
}

/** @param {Cluster} cluster */
function drawRing(cluster) {
    const {nodes, messages} = cluster;
    /** @type {Point[]} */
    const taken = [];
    const pills = messages.slice(0, MESSAGES_DRAWN_MAX).map(
        message => drawMessage(cluster, message, taken));
    byId("ring").replaceChildren(
        svg("svg", {viewBox: "0 0 100 100"},
            ...nodes.flatMap(a => nodes.slice(a.id).map(b => drawLink(cluster, a, b))),
            ...nodes.map(node => drawDisc(cluster, node))),
        ...pills);
}

// ---- What can be done with the selected link or message

/** @param {Member} a @param {Member} b */
function linkCommands(a, b) {
    /** @param {Member} from @param {Member} to @param {string} id */
    const oneWay = (from, to, id) => {
        const [verb, label] = from.cut.includes(to.id) ? ["heal", "Mend"] : ["cut", "Cut"];
        return commandButton(id, `${label} ${from.id} → ${to.id}`,
            `${verb} from=${from.id} to=${to.id}`);
    };
    const isCut = a.cut.includes(b.id) || b.cut.includes(a.id);
    return [html("span", {}, `Link between ${a.id} and ${b.id}`),
        commandButton("both-ways", isCut ? "Mend both ways" : "Cut both ways",
            `${isCut ? "heal" : "cut"} from=${a.id} to=${b.id} both`),
        oneWay(a, b, "one-way"), oneWay(b, a, "other-way")];
}

/** @param {Message} message */
function messageCommands({from, to, label, state, words}) {
    const name = html("span", {}, `${from} → ${to} `, html("code", {}, label),
        html("span", {class: "ballots quiet"}, ballotsSentence(label)));
    return state === "waits" ? [name, html("span", {class: "quiet"}, "waits at the paused node")] :
        [name, commandButton("deliver", "Deliver", `deliver ${words}`),
            commandButton("drop", "Drop", `drop ${words}`),
            ...state === "held" ? [] : [commandButton("delay", "Delay", `hold ${words}`),
                commandButton("repeat", "Repeat", `duplicate ${words}`)]];
}

/** @param {Cluster} cluster */
function drawSelection({nodes, messages}) {
    const [kind, first, second] = selected.split("-");
    const message = kind === "message" && messages.find(({id}) => id === Number(first));
    const undrawn = messages.length - MESSAGES_DRAWN_MAX;
    const hint = "Click a link to cut it, or a message to drop or delay it." +
        (undrawn > 0 ? ` ${undrawn} more messages are not drawn.` : "");
    byId("selection").replaceChildren(...message ? messageCommands(message) :
        kind === "link" ? linkCommands(nodes[Number(first) - 1], nodes[Number(second) - 1]) :
        [html("span", {class: "quiet"}, hint)]);
}

// ---- The cards

/** @param {Cluster} cluster @param {Member} node @param {string} value the next one to propose */
function nodeCommands(cluster, {id, state, lease}, value) {
    /** @type {(name: string, label: string, verb: string, rest?: string) => HTMLElement} */
    const offer = (name, label, verb, rest = "") => filled(
        commandButton(`${name}-${id}`, label, `${verb} node=${id}${rest}`),
        {"aria-label": `${label}, node ${id}`}, []);
    if (state === "down") {
        return [offer("life", "Restart", "restart", " connect")];
    }
    const requests = [];
    if (cluster.log === "leased" && cluster.lease_ms === 0) {
        const token = Math.max(...cluster.nodes.map(({log}) => log?.token ?? 0)) + 1;
        requests.push(offer("lead", "Lead", "tenure", ` token=${token}`));
    }
    requests.push(cluster.log ? offer("propose", `Propose ${value}`, "propose", ` value=${value}`) :
        lease?.wanted ? offer("lock", lease.owns ? "Release" : "Give up", "release") :
        offer("lock", "Take the lock", "acquire"));
    return [...state === "up" ? requests : [],
        state === "up" ? offer("pause", "Pause", "pause") : offer("pause", "Resume", "resume"),
        offer("life", "Kill", "crash")];
}

/** @param {string} name @param {(Node | string)[]} value */
function fact(name, ...value) {
    return html("div", {class: "fact"}, html("dt", {}, name), html("dd", {}, ...value));
}

/** @param {Cluster} cluster @param {Lease} lease */
function leaseFacts(cluster, lease) {
    const timer = timerOf(lease);
    const bar = html("i", {class: timer.style});
    bar.style.width = `${Math.min(100, 100 * timer.ms / cluster.lease_ms)}%`;
    return html("dl", {}, fact(cluster.log ? "lease promise" : "promise", lease.promise),
        fact("accepted", lease.accepted),
        fact("timer", html("span", {class: "bar"}, bar),
            timer.ms ? `${timer.text} ${seconds(timer.ms)}` : "off"));
}

/**
 * A row of no-ops is drawn as one slot.
 * @param {Cluster} cluster @param {Log} log
 */
function logFacts(cluster, {promise, slots}) {
    const drawn = [];
    for (let first = 0, last = 0; last < slots.length; last++) {
        const {slot, value, ballot, committed} = slots[last];
        const next = slots[last + 1];
        if (value !== "no-op" || next?.value !== value || next.committed !== committed) {
            const title = committed ? "committed" : `accepted under ballot ${ballot}`;
            drawn.push(html("span", {class: committed ? "slot committed" : "slot", title},
                html("small", {}, first === last ? `${slot}` : `${slots[first].slot}–${slot}`),
                value));
            first = last + 1;
        }
    }
    return html("dl", {}, fact(cluster.lease_ms ? "log promise" : "promise", promise),
        fact("log", ...drawn.length > 0 ? drawn : ["empty"]));
}

/** @param {Cluster} cluster @param {Member} node @param {string} value */
function drawCard(cluster, node, value) {
    const [word, style] = statusOfMember(node);
    const promise = (node.log ?? node.lease)?.promise;
    return html("li", {id: `node-${node.id}`, class: `card ${style}`},
        html("div", {class: "row"}, html("h3", {}, `Node ${node.id}`),
            html("span", {class: "node-status"}, word),
            html("span", {class: "row"}, ...nodeCommands(cluster, node, value))),
        node.lease ? leaseFacts(cluster, node.lease) : "",
        node.log ? logFacts(cluster, node.log) : "",
        promise ? html("p", {class: "promise quiet"}, promiseSentence(promise)) : "");
}

/** @param {Cluster} cluster @param {string} value the next one to propose */
function drawCluster(cluster, value) {
    drawRing(cluster);
    drawSelection(cluster);
    byId("cards").replaceChildren(...cluster.nodes.map(node => drawCard(cluster, node, value)));
}
