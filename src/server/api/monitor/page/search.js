/* The view of the keys whose names contain a text. The member searches in steps, one request each.
 *
 * Its fields: `prefix` is the text to find, `stop` pauses the search, and `most` is the number of
 * keys at which the search pauses. */

const FOUND_AT_ONCE = 200, SEARCH_SHOWN_MS = 200;

class Search {
    /** @param {Json} request of the method Search */
    constructor(request) {
        this.request = request;
        /** @type {Bytes[]} */
        this.keys = [];
        /** @type {string | undefined} the next key to search, in base64; undefined: finished */
        this.next = "";
        this.left = 0;
        this.steps = 0;
    }

    /** @param {AbortSignal} signal */
    async step(signal) {
        const answer = await call("maintenance/search", {...this.request, from: this.next}, signal);
        signal.throwIfAborted();   // a later visit may take the same step
        this.keys.push(...(answer.keys ?? []).map(atob));
        this.next = answer.next;
        this.steps++;
        this.left = Number(answer.left ?? 0);
    }
}

/** @type {Search | undefined} Outlives the visit, so that "Stop" keeps the keys found. */
let lastSearch = undefined;

/** @type {(view: string, text: Bytes) => HTMLElement} */
const searchChoices = (view, text) => choices("Kind of search", [
    link("Begins with", "keys", {prefix: text}, view === "keys"),
    link("Contains", "search", {prefix: text}, view === "search")]);

/** @type {(visit: Visit, search: Search, goesOn: boolean) => void} */
function showSearch(visit, search, goesOn) {
    const text = visit.fields.prefix ?? "";
    const most = String(search.keys.length + FOUND_AT_ONCE);
    const rest = search.next === "" ? ". " : `, and ${number(search.left)} are not searched yet. `;
    visit.show(section("found", "Keys by a part of their name", searchChoices("search", text),
        remark(text === "" ? "Type a part of a name. Capitals and small letters are the same."
            : [`${plural(search.keys.length, "key")} found${thatYouMayRead()}`,
                search.next === undefined ? "." : [rest,
                goesOn ? link("Stop", "search", {prefix: text, stop: "1"})
                    : link("Go on", "search", {prefix: text, most})]]),
        table([["Key"]], search.keys.map(key => [link(shownShort(key), "key", {key})]))));
}

/** @type {View} */
const searchView = {
    title: "Search",
    tab: "keys",
    search: "Key contains",
    needsStore: true,
    open(visit) {
        const {prefix: text = "", stop, most} = visit.fields;
        const isKept = (stop || most) && lastSearch?.request.text === btoa(text);
        const search = lastSearch = isKept && lastSearch || new Search({text: btoa(text)});
        const goesOn = () => text !== "" && !stop && search.next !== undefined &&
            search.keys.length < (Number(most) || FOUND_AT_ONCE);
        return async () => {
            for (let shownAt = 0; goesOn(); await search.step(visit.signal)) {
                if (Date.now() < shownAt + SEARCH_SHOWN_MS) continue;
                showSearch(visit, search, true);
                shownAt = Date.now();
            }
            showSearch(visit, search, false);
        };
    },
};
