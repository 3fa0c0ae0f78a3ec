/* The view of keys: what begins with a prefix, as one level of a tree by "/".
 *
 * A listing skips from each folder to the first key after it. So it costs two requests per
 * folder, however many keys that has. Sizes follow when the rows are shown. */

/**
 * @typedef {Keys & {path: Bytes, pair?: Pair}} Entry a folder, or with `pair` a single key
 * @typedef {Measure & Keys & {at: number, isStale: boolean}} KeptMeasure
 */

const CHANGES_SHOWN = 15, SAMPLES_ON_PAGE = 60, MEASURED_AT_ONCE = 10;
const ESTIMATE_KEPT_MS = 60000, MEASURED_BYTES_PER_MS = 50;

/**
 * A folder with a single key or a single subfolder is collapsed into that entry.
 * @type {(pair: Pair, range: KeyRange, signal: AbortSignal) => Promise<Entry>}
 */
async function entryOf(pair, range, signal) {
    const first = pair.key, isKey = range.end === rangeOfKey(first).end;
    const {pairs, count} = isKey ? {pairs: [], count: 1} : await scan(range, LAST_KEY, signal);
    if (count <= 1) return {first, last: first, count: 1, path: first, pair};
    const last = pairs[0].key, common = first.slice(0, commonLength(first, last));
    return {first, last, count, path: common.slice(0, common.lastIndexOf("/") + 1)};
}

/** @type {(prefix: Bytes, from: Bytes, signal: AbortSignal) => Promise<Listing>} */
async function listKeys(prefix, from, signal) {
    const rest = {...rangeOfPrefix(prefix), from: from > prefix ? from : prefix};
    /** @type {[Pair, KeyRange][]} */
    const found = [];
    for (let hasMore = true; hasMore && found.length <= ROWS_ON_PAGE;) {
        const {pairs, count} = await scan(rest, {limit: ROWS_ON_PAGE + 1, keys_only: true}, signal);
        hasMore = count > pairs.length;
        for (const pair of pairs) {
            if (pair.key < rest.from) continue;
            const slash = pair.key.indexOf("/", prefix.length);
            const range = slash < 0 ? rangeOfKey(pair.key)
                : rangeOfPrefix(pair.key.slice(0, slash + 1));
            found.push([pair, range]);
            rest.from = range.end;
        }
    }
    const entries = await Promise.all(found.slice(0, ROWS_ON_PAGE).map(
        ([pair, range]) => entryOf(pair, range, signal)));
    const {count} = await scan(rangeOfPrefix(prefix), FIRST_KEY, signal);
    return {entries, count, next: found[ROWS_ON_PAGE]?.[1].from};
}

/** @typedef {{entries: Entry[], count: number, next?: Bytes}} Listing `count`: of all pages */

/**
 * A link to each folder on the way to the last part of a path.
 * @param {Bytes} path
 */
function crumbs(path) {
    const parts = path.match(/[^/]*\/|[^/]+/g) ?? [];
    if (parts.length > 12) parts.splice(0, parts.length - 11, parts.slice(0, -11).join(""));
    return [parts.length === 0 ? "All keys" : [link("All keys", "keys"), quiet(" \u203a ")],
        parts.map((part, i) => i === parts.length - 1 ? shownBytes(part)
            : link(shownShort(part), "keys", {prefix: parts.slice(0, i + 1).join("")}))];
}

class Folder {
    /** @param {Visit} visit */
    constructor(visit) {
        this.visit = visit;
        this.prefix = visit.fields.prefix ?? "";
        /** @type {Listing} */
        this.listing = {entries: [], count: 0};
        /** @type {Map<Bytes, KeptMeasure>} by the paths of the entries */
        this.measures = new Map();
        /** @type {(Pair & {at: number})[]} the newest first */
        this.changes = [];
        this.watch = new Watch(rangeOfPrefix(this.prefix), visit, pair => this.takeChange(pair));
        /** The listing may be out of date. */
        this.isChanged = true;
        this.isMeasuring = false;
    }

    /** @param {Pair} pair */
    takeChange(pair) {
        this.changes = [{...pair, at: Date.now()}, ...this.changes.slice(0, CHANGES_SHOWN - 1)];
        this.isChanged = true;
        for (const [path, kept] of this.measures) kept.isStale ||= pair.key.startsWith(path);
    }

    async look() {
        if (await this.watch.tend()) {
            this.isChanged = true;
            for (const kept of this.measures.values()) kept.isStale = true;
        }
        if (this.isChanged) {
            this.isChanged = false;
            try {
                this.listing = await listKeys(this.prefix, this.visit.fields.from ?? "",
                    this.visit.signal);
            } catch (error) {
                this.isChanged = true;
                throw error;
            }
        }
        this.show();
        if (!this.isMeasuring) {
            this.isMeasuring = true;
            this.measureAll().catch(this.visit.fail).finally(() => this.isMeasuring = false);
        }
    }

    /**
     * The larger a folder is, the later it is measured again after a change. Until then its mean
     * for each key serves as an estimate.
     * @param {Entry} entry
     */
    isDue(entry) {
        const old = this.measures.get(entry.path);
        if (!old) return true;
        if (!old.isStale && old.first === entry.first && old.last === entry.last) return false;
        const keptMs = entry.count > EXACT_KEYS_MAX ? ESTIMATE_KEPT_MS
            : Math.min(old.each * old.count / MEASURED_BYTES_PER_MS, ESTIMATE_KEPT_MS);
        if (Date.now() >= old.at + keptMs) return true;
        old.isExact = false;
        return false;
    }

    /** @type {(entry: Entry, partsMax: number) => Promise<void>} */
    async measureOne(entry, partsMax) {
        const kept = {each: NaN, isExact: true, ...this.measures.get(entry.path), ...entry,
            at: Date.now(), isStale: false};
        this.measures.set(entry.path, kept);   // a change from now on makes it stale
        try {
            Object.assign(kept, await measure(entry, partsMax, this.visit.signal));
        } catch (error) {
            this.measures.delete(entry.path);
            throw error;
        }
    }

    /** The large folders of a page share its samples. */
    async measureAll() {
        const entries = this.listing.entries, paths = new Set(entries.map(entry => entry.path));
        const large = entries.filter(entry => entry.count > EXACT_KEYS_MAX).length;
        const partsMax = Math.min(Math.max(SAMPLES_ON_PAGE / large, 2), 8);
        this.measures = new Map([...this.measures].filter(([path]) => paths.has(path)));
        for (const due = entries.filter(entry => this.isDue(entry)); due.length > 0; this.show()) {
            await Promise.all(due.splice(0, MEASURED_AT_ONCE).map(
                entry => this.measureOne(entry, partsMax)));
        }
    }

    /** @param {Entry[]} entries */
    sizeOf(entries) {
        const measures = entries.map(entry => this.measures.get(entry.path));
        const bytes = entries.reduce(
            (sum, {count}, i) => sum + count * (measures[i]?.each ?? NaN), 0);
        return Number.isNaN(bytes) ? "\u2026"
            : (measures.every(kept => kept?.isExact) ? "" : "\u2248 ") + size(Math.round(bytes));
    }

    /**
     * The part of a path after the folder of the prefix.
     * @param {Bytes} path
     */
    nameOf(path) {
        const name = path.slice(this.prefix.lastIndexOf("/") + 1);
        return name === "" ? quiet("(this path itself)") : shownShort(name);
    }

    /** @param {Entry} entry */
    row(entry) {
        const name = entry.pair ? link(this.nameOf(entry.path), "key", {key: entry.path})
            : link(this.nameOf(entry.path), "keys", {prefix: entry.path});
        if (!entry.pair) name.className = "folder";
        return [name, entry.pair ? "" : number(entry.count), this.sizeOf([entry]),
            entry.pair ? String(entry.pair.changed) : ""];
    }

    show() {
        const {entries, count, next} = this.listing, fields = this.visit.fields;
        const total = next || fields.from ? "" : `, ${this.sizeOf(entries)}`;
        const hasEstimates = [...this.measures.values()].some(kept => !kept.isExact);
        const tree = section("keys", crumbs(this.prefix),
            count === 0 ? "" : remark(plural(count, "key") + total +
                (readsAllKeys() ? "" : " that you may read")),
            table([["Name"], ["Keys", "number"], ["Size", "number"], ["Revision", "number wide"]],
                entries.map(entry => this.row(entry)),
                !readsAllKeys() ? "There is no key here that you may read."
                    : this.prefix ? "No key begins like this. Type it from its start."
                    : "The store has no keys."),
            pager("keys", fields, next),
            remark([count > 0 ? "Sizes are those of keys and values, without history." : "",
                hasEstimates ? " \u2248 marks an estimate from a sample." : ""]));
        const changes = section("changes", "Changes as they happen",
            remark(this.watch.wasFlooded
                ? "Some are missing, as there were more changes than a browser can follow." : ""),
            table([["Time", "tight"], ["Key"], ["Change", "number"]], this.changes.map(pair => [
                quiet(clock(pair.at)), link(this.nameOf(pair.key), "key", {key: pair.key}),
                verbOf(pair)]), "None since you opened this view."));
        this.visit.show(element("div", [tree, changes], "columns"));
    }
}

/** @type {View} */
const keysView = {
    title: "Keys",
    search: "Key begins with",
    needsStore: true,
    open(visit) {
        const folder = new Folder(visit);
        return () => folder.look();
    },
};
