/* The view of one key: its value, and its history.
 *
 * The version before a change is the key at the revision before it. That leads back to the key's
 * creation, but not past a deletion. So where the key does not exist, a watch reads all the history
 * that the store keeps. The store has no times, only revisions.
 *
 * Fields: `key`; `before`: the history below this revision; `revision`: the value that is shown;
 * `against`: the revision that it is compared with; `as`: its format; `whole`: a long value is not
 * cut. */

const VERSIONS_ON_PAGE = 20, VALUE_BYTES_SHOWN = 16 << 10;

/** @param {Pair} pair */
const verbOf = pair => pair.version === 0n ? element("span", "deleted", "bad")
    : pair.version === 1n ? element("span", "created", "good") : "changed";

/**
 * @param {Bytes | undefined} field
 * @returns {bigint} 0: it is missing, or no revision
 */
const revisionOf = field => /^\d{1,19}$/.test(field ?? "") ? BigInt(field ?? 0) : 0n;

/**
 * The value in each format that fits it, and the best of these.
 * @param {Bytes} value
 */
function formatsOf(value) {
    const json = indentJson(value), tree = kubernetesTree(value);
    const best = tree !== null ? "Protobuf" : value.slice(0, 512).includes("\0") ? "Hex"
        : /^\s*[[{]/.test(json ?? "") ? "JSON" : "Text";
    /** @type {[string, Bytes | null][]} */
    const all = [["Protobuf", tree], ["Text", value], ["JSON", json], ["Hex", value]];
    return {best,
        texts: new Map(all.flatMap(([name, text]) => text === null ? [] : [[name, text]]))};
}

/** @type {(value: Bytes, fields: Fields, other?: Bytes) => Part[]} `other`: to compare it with */
function valueParts(value, fields, other) {
    const {best, texts} = formatsOf(value), formats = [...texts.keys()];
    const format = formats.find(one => one.toLowerCase() === fields.as) ?? best;
    const all = texts.get(format) ?? "", most = fields.whole ? Infinity : VALUE_BYTES_SHOWN;
    const width = innerWidth < 700 ? 8 : 16;
    /** @param {Bytes} text */
    const asLines = text => format === "Hex" ? hexDump(text, width) : text;
    const {parts, isCut} = other === value ? {parts: [quiet("The values are equal.")], isCut: false}
        : other !== undefined
            ? differenceParts(asLines(formatsOf(other).texts.get(format) ?? other),
                asLines(all), most)
            : {isCut: all.length > most, parts: [value === "" ? quiet("The value is empty.")
                : shownBytes(asLines(all.slice(0, most)), "\n\t", "")]};
    return [choices("Format", formats.map(
        one => link(one, "key", {...fields, as: one.toLowerCase()}, one === format))),
    element("pre", parts, format.toLowerCase(), {tabindex: "0"}),
    !isCut ? "" : remark([`These are the first ${size(most)}. `,
        link("Show all", "key", {...fields, whole: "1"})])];
}

class KeyHistory {
    /** @param {Visit} visit */
    constructor(visit) {
        this.visit = visit;
        this.range = rangeOfKey(visit.fields.key ?? "");
        this.before = revisionOf(visit.fields.before);
        /** @type {(Pair & {at?: number})[]} the newest first; `at`: when it was seen to happen */
        this.versions = [];
        /** A compaction has removed the version before the oldest one. */
        this.isCompacted = false;
        this.watch = new Watch(this.range, visit, pair => this.add({...pair, at: Date.now()}));
        if (this.before !== 0n) this.watch.end();
        /** The watch may have missed changes since the last walk. */
        this.hasGap = true;
    }

    /** @param {Pair & {at?: number}} pair */
    add(pair) {
        if (this.before !== 0n && pair.changed >= this.before) {
            this.watch.end();
        } else if (!this.versions.some(known => known.changed === pair.changed)) {
            this.versions = [pair, ...this.versions]
                .sort((one, other) => compare(other.changed, one.changed))
                .slice(0, VERSIONS_ON_PAGE);
        }
    }

    /**
     * The key at a revision, or now for 0. null: that is compacted.
     * @param {bigint} revision
     */
    async at(revision) {
        try {
            const options = {limit: 1, revision: String(revision)};
            return (await scan(this.range, options, this.visit.signal)).pairs.at(0);
        } catch (error) {
            if (error instanceof Refusal && error.message.endsWith("compacted")) return null;
            throw error;
        }
    }

    /** False: the key does not exist where the walk begins. */
    async walk() {
        let pair = await this.at(this.before > 1n ? this.before - 1n : this.before);
        const exists = pair !== undefined;
        for (let i = 1; pair; i++) {
            this.add(pair);
            if (pair.version === 1n || i === VERSIONS_ON_PAGE) break;
            const revision = pair.changed - 1n, version = pair.version - 1n, created = pair.created;
            pair = this.versions.find(one => one.version === version && one.created === created) ??
                await this.at(revision);
        }
        this.isCompacted = pair === null;
        return exists;
    }

    async look() {
        const {visit, range} = this;
        if (await this.watch.tend() && this.watch.next === 0n) this.hasGap = true;
        if (this.hasGap && !await this.walk()) {
            this.watch.end();
            this.watch = new Watch(range, visit, pair => this.add(pair), 1n);
            await this.watch.tend();
        }
        this.hasGap = false;
        const revision = revisionOf(visit.fields.revision);
        const chosen = revision === 0n ? this.versions[0]
            : this.versions.find(pair => pair.changed === revision) ?? await this.at(revision);
        const against = revisionOf(visit.fields.against);
        const other = against === 0n ? undefined
            : this.versions.find(pair => pair.changed === against) ?? await this.at(against);
        visit.show([await lockOfKey(this.versions[0], visit.signal), element("div", [
            section("value", crumbs(range.from), this.valueOfVersion(chosen, other)),
            section("history", "History", this.historyParts(chosen))], "columns")]);
    }

    /**
     * @param {Pair | null | undefined} pair
     * @param {Pair | null | undefined} other the version that it is compared with
     * @returns {Part[]}
     */
    valueOfVersion(pair, other) {
        if (!pair || pair.version === 0n) {
            return [remark(pair ? `This key was deleted at revision ${pair.changed}.`
                : pair === null || this.isCompacted ? "A compaction has removed this version."
                : this.before !== 0n ? "This key did not exist then." : "There is no such key.")];
        }
        const fields = this.visit.fields;
        const comparison = other ? [`Changes from revision ${other.changed} to ${pair.changed}. `,
            link("Show the whole value", "key", {...fields, against: ""})]
            : fields.against ? "The version to compare with is not in the store."
            : pair.version > 1n ? link("What has changed?", "key",
                {...fields, revision: String(pair.changed),
                    against: String(pair.changed - 1n)}) : "";
        const isLatest = this.before === 0n && pair.changed === this.versions[0]?.changed;
        return [isLatest ? "" : element("p", ["This is an earlier value. ",
            link("Show the latest", "key", {key: pair.key})], "warn"),
        facts([...kubernetesFacts(pair.value),
            [isLatest ? "Last change" : "Changed", `revision ${pair.changed}`],
            ["Created", `revision ${pair.created}`], ["Version", number(pair.version)],
            ["Value", size(pair.value.length)],
            ["Lease", pair.lease === 0n ? "none" : leaseLink(pair.lease)]]),
        remark(comparison), ...valueParts(pair.value, fields, other?.value)];
    }

    /** @param {Pair | null | undefined} chosen */
    historyParts(chosen) {
        const {key, before, as} = this.visit.fields, oldest = this.versions.at(-1);
        const isFull = this.versions.length === VERSIONS_ON_PAGE;
        const hasMore = oldest && (isFull || (!this.isCompacted && this.watch.next === 0n));
        const rows = this.versions.map(pair => [
            link(String(pair.changed), "key", {key, before, as, revision: String(pair.changed)},
                pair.changed === chosen?.changed),
            [verbOf(pair), pair.at ? small(clock(pair.at)) : ""],
            pair.value.startsWith(KUBERNETES_MAGIC) ? size(pair.value.length)
                : shownShort(pair.value, 48),
            !chosen?.version || !pair.version || pair.changed === chosen.changed ? ""
                : link("compare", "key",
                    {key, before, as, revision: String(chosen.changed),
                        against: String(pair.changed)})]);
        return [table([["Revision", "tight"], ["Change", "tight"], ["Value"], ["", "tight"]], rows,
            "No change of this key was found so far."),
        remark(this.isCompacted && !isFull ? "A compaction has removed earlier versions." : ""),
        remark(this.watch.isHeldBack ? HELD_BACK : ""),
        choices("Pages", [before ? link("Newest", "key", {key, as}) : "",
            hasMore ? link(isFull ? "Older" : "Look for older changes", "key",
                {key, as, before: String(oldest.changed)}) : ""])];
    }
}

/** @type {View} */
const keyView = {
    title: "Key",
    tab: "keys",
    needsStore: true,
    open(visit) {
        const key = new KeyHistory(visit);
        return async () => readableParts(key.range).length > 0 ? key.look()
            : visit.show(section("value", crumbs(key.range.from),
                remark(key.range.from ? "You may not read this key." : "There is no such key.")));
    },
};
