/* The view of what fills the store: a map of the folders by size, and the same as a table. */

/**
 * @typedef {object} Size of one key, or of all keys that begin with `path`
 * @property {Bytes} path
 * @property {boolean} isKey
 * @property {number} keys
 * @property {number} bytes of the keys that exist, and their values
 * @property {number} history
 * @property {number} total what the quota counts
 * @property {string} revision of a key
 * @property {number} depth
 * @property {Size[]} parts the large entries of a folder
 */
/** @typedef {{x: number, y: number, width: number, height: number}} Box */

const MAP_ENTRIES = 100, LABEL_HEIGHT = 19, LETTER_WIDTH = 7, LIMITS_IN_OVERVIEW = 3;

/** @type {(entry: Json) => Size} */
const sizeOf = entry => ({
    path: atob(entry.path ?? ""), isKey: entry.is_key ?? false, keys: Number(entry.keys ?? 0),
    bytes: Number(entry.bytes ?? 0), history: Number(entry.history_bytes ?? 0),
    total: Number(entry.total_bytes ?? 0), revision: entry.mod_revision ?? "",
    depth: entry.depth ?? 0, parts: []});

/**
 * @param {Bytes} prefix
 * @param {Json} options of the method Sizes
 * @param {AbortSignal} signal
 */
async function readSizes(prefix, options, signal) {
    const answer = await call("maintenance/sizes", {prefix: btoa(prefix), ...options}, signal);
    /** @type {Size[]} */
    const entries = (answer.entries ?? []).map(sizeOf), path = [sizeOf(answer.total)];
    for (const entry of entries) {
        path[entry.depth].parts.push(entry);
        path[entry.depth + 1] = entry;
    }
    return {all: path[0], entries, next: answer.next ? atob(answer.next) : undefined,
        leases: /** @type {Json[]} */ (answer.leases ?? []),
        quotas: /** @type {Json[]} */ (answer.quotas ?? [])};
}

/** @type {(part: Size, all: Size) => string} */
const shareOf = (part, all) => `${number(100 * part.total / (all.total || 1))} %`;

/** @param {Size} entry */
const addressOfSize = entry =>
    entry.isKey ? addressOf("key", {key: entry.path}) : addressOf("sizes", {prefix: entry.path});

/** @type {(entry: Size, name: Bytes) => Content} */
const sizeLink = (entry, name) => [
    element("a", shownShort(name), entry.isKey ? "" : "folder", {href: addressOfSize(entry)}),
    entry.keys === 0 ? quiet(" deleted") : ""];

/* ---- The map ---- */

/**
 * Divide a box into nearly square ones with these areas, which fill it (a squarified treemap).
 * @type {(areas: number[], box: Box) => Box[]}
 */
function divide(areas, box) {
    if (areas.length === 0) return [];
    const isWide = box.width >= box.height, side = isWide ? box.height : box.width;
    /** @param {number[]} row */
    const thickness = row => row.reduce((sum, area) => sum + area, 0) / side;
    /** @param {number[]} row */
    const worst = row => Math.max(...row.map(area => area / thickness(row) ** 2)
        .map(ratio => Math.max(ratio, 1 / ratio)));
    let count = 1;
    while (count < areas.length &&
        worst(areas.slice(0, count + 1)) <= worst(areas.slice(0, count))) count++;
    const thick = thickness(areas.slice(0, count));
    let offset = 0;
    const row = areas.slice(0, count).map(area => {
        const at = offset, length = area / thick;
        offset += length;
        return isWide ? {x: box.x, y: box.y + at, width: thick, height: length}
            : {x: box.x + at, y: box.y, width: length, height: thick};
    });
    return [...row, ...divide(areas.slice(count), isWide
        ? {...box, x: box.x + thick, width: box.width - thick}
        : {...box, y: box.y + thick, height: box.height - thick})];
}

/** @type {(entry: Size, name: string, box: Box, isOpen: boolean) => Element[]} */
function labelsOf(entry, name, {x, y, width, height}, isOpen) {
    const most = Math.floor((width - 8) / LETTER_WIDTH), letters = [...name];
    const lines = isOpen || height < 2 * LABEL_HEIGHT ? [`${name} ${size(entry.total)}`]
        : [name, size(entry.total)];
    if (lines[0].length > most) {
        lines[0] = letters.length <= most ? name : `${letters.slice(0, most - 1).join("")}\u2026`;
    }
    return height < LABEL_HEIGHT || most < 4 ? [] : lines
        .filter((line, i) => i === 0 || line.length <= most)
        .map((line, i) => drawn("text", {x: x + 4, y: y + 14 + 16 * i}, [line]));
}

/**
 * The entries of a folder. Its small ones together are the area that stays empty.
 * @type {(folder: Size, box: Box) => Element[]}
 */
function mapParts(folder, box) {
    const rest = restOf(folder);
    const boxes = divide([...folder.parts.map(part => part.total), ...rest > 0 ? [rest] : []]
        .map(total => total / folder.total * box.width * box.height), box);
    return folder.parts.flatMap((entry, i) => {
        const {x, y, width, height} = boxes[i];
        const isOpen = entry.parts.length > 0 && width > 60 && height > 3 * LABEL_HEIGHT;
        const name = toTyped(entry.path.slice(folder.path.lastIndexOf("/") + 1).slice(0, 200));
        const old = isOpen ? 0 : height * entry.history / entry.total;
        return [drawn("a", {href: addressOfSize(entry), tabindex: -1}, [
            drawn("title", {}, [`${toTyped(entry.path.slice(0, 200))}: ${size(entry.total)}, ` +
                `${plural(entry.keys, "key")}, ${size(entry.history)} of history`]),
            drawn("rect", {...boxes[i], class: isOpen ? "open" : "current"}),
            drawn("rect", {x, y: y + height - old, width, height: old, class: "history"}),
            ...labelsOf(entry, name, boxes[i], isOpen),
            ...width > 130 && old > LABEL_HEIGHT && height > 3 * LABEL_HEIGHT ? [drawn("text",
                {x: x + 4, y: y + height - 6}, [`history ${size(entry.history)}`])] : []]),
        ...isOpen ? mapParts(entry, {x: x + 3, y: y + LABEL_HEIGHT, width: width - 6,
            height: height - LABEL_HEIGHT - 3}) : []];
    });
}

/** @param {Size} all */
function mapOf(all) {
    const width = $("main").clientWidth || 800, height = 380;
    return drawn("svg", {id: "map", viewBox: `0 0 ${width} ${height}`, "aria-hidden": "true"},
        mapParts(all, {x: 0, y: 0, width, height}));
}

/* ---- Tables ---- */

/** @type {(used: number, limit: number) => string} */
const usedOf = (used, limit) => limit > 0 ? `${number(100 * used / limit)} %` : NONE;

/** @type {(quotas: Json[]) => Part} */
const quotasTable = quotas => quotas.length === 0 ? "" : table(
    [["Quota below"], ["Total", "number"], ["Limit", "number"], ["Used", "number"]],
    quotas.map(usage => {
        const prefix = atob(usage.prefix), bytes = figure(usage, "bytes");
        return [link(shownShort(prefix), "sizes", {prefix}), size(bytes),
            size(figure(usage, "limit")), usedOf(bytes, figure(usage, "limit"))];
    }));

/** @type {(users: Json[]) => Part} */
const leasesTable = users => users.length === 0 ? "" : table(
    [["Leases of"], ["Count", "number"], ["Limit", "number"], ["Used", "number"]],
    users.map(usage => {
        const count = figure(usage, "leases"), limit = figure(usage, "limit");
        return [usage.user ? shownName(usage.user) : quiet("no user"), number(count),
            limit > 0 ? number(limit) : NONE, usedOf(count, limit)];
    }));

/** @param {Size} all as has_only_examples() in `tenure du` */
const examplesRemark = all => remark(all.parts.length === 0 || 500 * all.parts[0].total >= all.total
    ? "" : "No entry has 0.2 % of the total. Larger ones than these may be left out.");

/** @param {Size} folder */
const restOf = folder => folder.parts.reduce((left, part) => left - part.total, folder.total);

/**
 * The rows of a folder's entries, each with its own, and then one for what is left out.
 * @type {(folder: Size, all: Size, depth: number) => Content[][]}
 */
function sizeRows(folder, all, depth) {
    const rows = folder.parts.flatMap(entry => [[
        element("div", sizeLink(entry, entry.path.slice(all.path.lastIndexOf("/") + 1) ||
            entry.path), `depth-${depth}`), size(entry.total), shareOf(entry, all),
        number(entry.keys), size(entry.bytes), size(entry.history)],
    ...sizeRows(entry, all, depth + 1)]);
    const rest = {...folder, total: restOf(folder)};
    return rows.length === 0 || rest.total === 0 ? rows : [...rows, [
        element("div", quiet("other entries"), `depth-${depth}`), size(rest.total),
        shareOf(rest, all), "", "", ""]];
}

/**
 * For the overview: the largest folders and keys, by the rules of write_largest() in `tenure top`.
 * @type {(visit: Visit, most: number) => Promise<Part[]>}
 */
async function largestFolders(visit, most) {
    const {all, entries, leases, quotas} =
        await readSizes("", {limit: 50, by_size: true}, visit.signal);
    const large = all.total / 20;
    /** @type {(entry: Size) => boolean} */
    const counts = entry => entry.depth === 0 || !entry.isKey || entry.total >= large;
    /** @type {(entry: Size, parts: Size[]) => boolean} */
    const isToldBy = (entry, parts) =>
        parts.some(part => 3 * part.total >= 2 * entry.total) &&
        parts.reduce((rest, part) => rest - part.total, entry.total) < large;
    const largest = entries.filter(counts)
                        .filter(entry => !isToldBy(entry, entry.parts.filter(counts)))
                        .sort((one, other) => other.total - one.total);
    return [table([["Name"], ["Total", "number"], ["Share", "number"]], largest.slice(0, most).map(
        entry => [sizeLink(entry, entry.path), size(entry.total), shareOf(entry, all)]),
    all.total === 0 ? `There are no keys${thatYouMayRead()}.` : "No folder is large."),
    examplesRemark(all),
    remark(all.total === 0 || readsAllKeys() ? "" : "Only keys that you may read are counted."),
    quotasTable(quotas.slice(0, LIMITS_IN_OVERVIEW)),
    leasesTable(leases.filter(usage => usage.limit).slice(0, LIMITS_IN_OVERVIEW)),
    element("p", link("Map of the store", "sizes"))];
}

/** @type {View} */
const sizesView = {
    title: "Sizes",
    search: "Key begins with",
    needsStore: true,
    open: visit => async () => {
        const prefix = visit.fields.prefix ?? "";
        const {all, entries, leases, quotas} =
            await readSizes(prefix, {limit: MAP_ENTRIES, by_size: true}, visit.signal);
        visit.show(section("sizes", crumbs(prefix, "sizes"),
            remark([`${size(all.total)} in ${plural(all.keys, "key")}` +
                `${thatYouMayRead()}, of which ${size(all.history)} ` +
                "are history. ", link("List the keys", "keys", {prefix})]),
            entries.length > 0 && entries[0].total * MAP_ENTRIES >= all.total ? mapOf(all) : "",
            examplesRemark(all),
            table([["Name"], ["Total", "number"], ["Share", "number"], ["Keys", "number wide"],
                ["Current", "number wide"], ["History", "number wide"]], sizeRows(all, all, 0)),
            remark("All figures are exact. Current: keys and values. History, orange in the map: " +
                "what a compaction would free. Total: what the quota counts, which is both and " +
                "72 bytes for each key."),
            quotasTable(quotas), leasesTable(leases)));
    },
};
