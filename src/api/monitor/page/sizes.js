/* The bytes of keys and values in a folder.
 *
 * The store counts the keys of a range without a walk, but has no sum of their bytes. So a small
 * folder is read whole. A large one is cut into parts with exact counts, and the first pairs of
 * each part are its sample. */

/** @typedef {{first: Bytes, last: Bytes, count: number}} Keys the keys from first to last */
/** @typedef {{each: number, isExact: boolean}} Measure `each`: the mean bytes of a pair */

const EXACT_KEYS_MAX = 500, EXACT_BYTES_MAX = 1 << 20, SAMPLE_PAIRS = 4;

/** @param {Pair[]} pairs */
const bytesOfPairs = pairs =>
    pairs.reduce((sum, {key, value}) => sum + key.length + value.length, 0);

/**
 * @param {Keys} keys
 * @returns {KeyRange}
 */
const rangeOfKeys = ({first, last}) => ({from: first, end: `${last}\0`});

/**
 * The page size grows while the pairs read so far suggest that the byte limit will hold.
 * @type {(keys: Keys, signal: AbortSignal) => Promise<Measure | null>} null: it is too large
 */
async function measureWhole(keys, signal) {
    const range = rangeOfKeys(keys);
    for (let read = 0, bytes = 0; bytes * keys.count <= EXACT_BYTES_MAX * read;) {
        const {pairs, count} = await scan(range, {limit: SAMPLE_PAIRS + 4 * read}, signal);
        read += pairs.length;
        bytes += bytesOfPairs(pairs);
        if (pairs.length === count) return {each: bytes / (read || 1), isExact: true};
        range.from = `${pairs[pairs.length - 1].key}\0`;
    }
    return null;
}

/**
 * Two parts, cut in the middle of the first byte in which the keys differ.
 * @type {(keys: Keys, signal: AbortSignal) => Promise<Keys[]>}
 */
async function halve({first, last}, signal) {
    const at = commonLength(first, last), low = at < first.length ? first.charCodeAt(at) : -1;
    const middle = last.slice(0, at) + String.fromCharCode((low + last.charCodeAt(at) + 1) >> 1);
    const [below, above] = await Promise.all([scan({from: first, end: middle}, LAST_KEY, signal),
        scan({from: middle, end: `${last}\0`}, FIRST_KEY, signal)]);
    return [...below.pairs.map(({key}) => ({first, last: key, count: below.count})),
        ...above.pairs.map(({key}) => ({first: key, last, count: above.count}))];
}

/** @type {(keys: Keys, partsMax: number, signal: AbortSignal) => Promise<Measure>} */
async function measure(keys, partsMax, signal) {
    const whole = keys.count <= EXACT_KEYS_MAX ? await measureWhole(keys, signal) : null;
    if (whole) return whole;
    const parts = [keys];
    for (let i = 1; i < partsMax && parts[0]?.count > SAMPLE_PAIRS; i++) {
        parts.splice(0, 1, ...await halve(parts[0], signal));
        parts.sort((one, other) => other.count - one.count);
    }
    const samples = await Promise.all(parts.map(
        part => scan(rangeOfKeys(part), {limit: SAMPLE_PAIRS}, signal)));
    let bytes = 0, all = 0;
    for (const {pairs, count} of samples) {
        bytes += count * bytesOfPairs(pairs) / (pairs.length || 1);
        all += count;
    }
    const isExact = samples.every(({pairs, count}) => pairs.length === count);
    return {each: bytes / (all || 1), isExact};
}
