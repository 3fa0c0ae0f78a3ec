/* The view of keys: what begins with a prefix, as one level of a tree by "/". */

const CHANGES_SHOWN = 15;

/**
 * A link to each folder on the way to the last part of a path.
 * @param {Bytes} path
 */
function crumbs(path, view = "keys") {
    const parts = path.match(/[^/]*\/|[^/]+/g) ?? [];
    if (parts.length > 12) parts.splice(0, parts.length - 11, parts.slice(0, -11).join(""));
    return [parts.length === 0 ? "All keys" : [link("All keys", view), quiet(" \u203a ")],
        parts.map((part, i) => i === parts.length - 1 ? shownBytes(part)
            : link(shownShort(part), view, {prefix: parts.slice(0, i + 1).join("")}))];
}

class Folder {
    /** @param {Visit} visit */
    constructor(visit) {
        this.visit = visit;
        this.prefix = visit.fields.prefix ?? "";
        /** @type {(Pair & {at: number})[]} the newest first */
        this.changes = [];
        this.watch = new Watch(rangeOfPrefix(this.prefix), visit, pair => {
            this.changes = [{...pair, at: Date.now()}, ...this.changes.slice(0, CHANGES_SHOWN - 1)];
        });
    }

    async look() {
        const {prefix, visit: {fields: {from = ""}, signal}} = this;
        await this.watch.tend();
        const page = await readSizes(prefix, {from: btoa(from), limit: ROWS_ON_PAGE}, signal);
        const {all} = from ? await readSizes(prefix, {}, signal) : page;
        const first = page.entries.find(entry => entry.isKey);
        const {pairs} = first && prefix === `${lockNameOf(first.path)}/`
            ? await scan(rangeOfKey(first.path), FIRST_KEY, signal) : {pairs: []};
        this.show({...page, all}, await lockOfKey(pairs[0], signal));
    }

    /**
     * The part of a path after the folder of the prefix.
     * @param {Bytes} path
     */
    nameOf(path) {
        const name = path.slice(this.prefix.lastIndexOf("/") + 1);
        return name === "" ? quiet("(this path itself)") : shownShort(name);
    }

    /** @param {Size} entry */
    row(entry) {
        const name = entry.isKey ? link(this.nameOf(entry.path), "key", {key: entry.path})
            : link(this.nameOf(entry.path), "keys", {prefix: entry.path});
        if (!entry.isKey) name.className = "folder";
        return [name, entry.isKey ? "" : number(entry.keys), size(entry.bytes),
            entry.history === 0 ? "" : size(entry.history), entry.revision];
    }

    /** @type {(listing: {all: Size, entries: Size[], next?: Bytes}, lock: Part) => void} */
    show({all, entries, next}, lock) {
        const tree = section("keys", crumbs(this.prefix),
            all.keys === 0 ? "" : remark([`${plural(all.keys, "key")}, ${size(all.bytes)}` +
                `${thatYouMayRead()}. `,
            link("Show by size", "sizes", {prefix: this.prefix})]),
            table([["Name"], ["Keys", "number"], ["Size", "number"], ["History", "number wide"],
                ["Revision", "number wide"]], entries.map(entry => this.row(entry)),
            !readsAllKeys() ? "There is no key here that you may read."
                : this.prefix ? "No key begins like this. \"Contains\" finds a part of a name."
                : "The store has no keys."),
            pager("keys", this.visit.fields, next),
            remark(all.keys > 0 ? "Sizes are those of keys and values." : ""));
        const changes = section("changes", "Changes as they happen",
            remark(this.watch.isHeldBack ? HELD_BACK : this.watch.wasFlooded
                ? "Some are missing, as there were more changes than a browser can follow." : ""),
            table([["Time", "tight"], ["Key"], ["Change", "number"]], this.changes.map(pair => [
                quiet(clock(pair.at)), link(this.nameOf(pair.key), "key", {key: pair.key}),
                verbOf(pair)]), "None since you opened this view."));
        this.visit.show([searchChoices("keys", this.prefix), lock,
            element("div", [tree, changes], "columns")]);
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
