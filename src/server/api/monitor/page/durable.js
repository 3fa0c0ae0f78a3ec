/* Durable locks and elections: keys NAME/LEASE in the order of their creation. The rules are
 * those of src/common/locks/durable_queue.h. */

/** @typedef {Pair & {mode: string}} Bid `mode`: "", "shared", "limitN", or "foreign" */

const BIDS_SHOWN = 20, DURABLE_LOCKS_SHOWN = 50;

/** The next search for locks waits for this many times the duration of the last one. */
const SEARCH_REST_FACTOR = 50;

/** @param {Bytes} key */
const lockNameOf = key => key.slice(0, Math.max(key.lastIndexOf("/"), 0));

/** @type {(pair: Pair, name: Bytes) => string} */
function modeOf({key, lease}, name) {
    const found = /^(?:(shared|limit[1-9]\d*)-)?(-?[0-9a-f]+)$/.exec(key.slice(name.length + 1));
    return name !== "" && lease !== 0n && found?.[2] === lease.toString(16) ? found[1] ?? ""
        : "foreign";
}

/** @type {(queue: Bid[], position: number) => boolean} */
function holdsLock(queue, position) {
    const mode = queue[position].mode;
    const most = mode === "shared" ? Infinity
        : mode.startsWith("limit") ? Number(mode.slice(5)) : 1;
    return position < most && queue.slice(0, position).every(bid => bid.mode === mode);
}

/** @param {Bid} bid */
const bidLine = bid => element("div", [
    link(bid.mode === "foreign" ? ["the key ", shownShort(bid.key)]
        : bid.value ? shownShort(bid.value, 64) : "a client", "key", {key: bid.key}),
    small(bid.mode === "foreign" ? "no lock, but it blocks this one" : [
        `${bid.mode.replace("limit", "one of ") || "exclusive"}, token ${bid.created}, lease `,
        leaseLink(bid.lease)])]);

/**
 * @type {(name: Bytes, signal: AbortSignal) => Promise<Content[][]>} the lock's row; none if free
 */
async function durableRows(name, signal) {
    const range = rangeOfPrefix(`${name}/`), parts = readableParts(range);
    if (parts.length !== 1 || parts[0].from !== range.from || parts[0].end !== range.end) return [];
    const {pairs, count} = await scan(range,
        {limit: BIDS_SHOWN, sort_order: "ASCEND", sort_target: "CREATE"}, signal);
    const queue = pairs.map(pair => ({...pair, mode: modeOf(pair, name)}));
    while (queue.at(-1)?.mode === "foreign") queue.pop();
    const waiters = queue.filter((_, i) => !holdsLock(queue, i));
    return queue.length === 0 ? [] : [[link(shownShort(name), "keys", {prefix: `${name}/`}),
        queue.filter((_, i) => holdsLock(queue, i)).map(bidLine),
        [waiters.length === 0 ? NONE : waiters.map(bidLine),
            count > pairs.length ? quiet(`and ${number(count - pairs.length)} more keys`) : ""]]];
}

/** @type {(rows: Content[][], empty?: string) => HTMLElement} */
const durableTable = (rows, empty) =>
    table([["Name", "name"], ["Held by"], ["Waiting, in order"]], rows, empty);

/**
 * A section about the durable lock that this key belongs to. Empty if the key is not a lock's.
 * @type {(pair: Pair | null | undefined, signal: AbortSignal) => Promise<Part>}
 */
async function lockOfKey(pair, signal) {
    const name = lockNameOf(pair?.key ?? "");
    const rows = pair && modeOf(pair, name) !== "foreign" ? await durableRows(name, signal) : [];
    return rows.length === 0 ? "" : section("durable", "Durable lock", durableTable(rows));
}

/** The durable locks whose names begin with a prefix. */
class DurableLocks {
    /** @param {Visit} visit */
    constructor(visit) {
        this.visit = visit;
        /** @type {Bytes[]} */
        this.names = [];
        this.searchAt = 0;
    }

    async read() {
        const {fields, signal} = this.visit, begun = Date.now();
        if (begun >= this.searchAt) {
            const search = new Search({prefix: btoa(fields.prefix ?? ""), only_locks: true});
            do {
                await search.step(signal);
                this.names = [...new Set(search.keys.map(lockNameOf))];
            } while (search.next !== undefined && this.names.length <= DURABLE_LOCKS_SHOWN);
            this.searchAt = begun + SEARCH_REST_FACTOR * (Date.now() - begun);
        }
        const rows = await Promise.all(
            this.names.slice(0, DURABLE_LOCKS_SHOWN).map(name => durableRows(name, signal)));
        return [durableTable(rows.flat(), "The key-value store has none."),
            remark(this.names.length > DURABLE_LOCKS_SHOWN
                ? "There are more. Type the beginning of a name." : "")];
    }
}
