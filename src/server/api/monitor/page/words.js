/* Numbers, sizes and times as people read them. */

/** @param {number | bigint} value */
const number = (value, digits = 0) => typeof value === "bigint" ? value.toLocaleString("en")
    : value.toLocaleString("en", {maximumFractionDigits: digits, minimumFractionDigits: digits});

/** @type {(count: number | bigint, word: string) => string} */
const plural = (count, word) => `${number(count)} ${word}${Number(count) === 1 ? "" : "s"}`;

/** @param {string[]} names of which the first five are shown */
function listOf(names) {
    const parts = names.length > 6 ? [...names.slice(0, 5), `${number(names.length - 5)} more`]
        : names;
    return [parts.slice(0, -1).join(", "), parts.at(-1)].filter(Boolean).join(" and ");
}

/** @param {number} count of bytes */
function size(count) {
    const units = ["B", "KiB", "MiB", "GiB", "TiB"];
    let unit = 0;
    for (; count >= 1024 && unit < 4; unit++) count /= 1024;
    return `${number(count, count < 10 && unit > 0 && count % 1 > 0 ? 1 : 0)} ${units[unit]}`;
}

/** @param {number} ms a long time */
function span(ms) {
    const s = Math.floor(ms / 1000), m = Math.floor(s / 60), h = Math.floor(m / 60);
    return h >= 48 ? `${number(Math.floor(h / 24))} days` : h > 0 ? `${h} h ${m % 60} min`
        : m > 0 ? `${m} min ${s % 60} s` : `${s} s`;
}

/** @param {number} ms a short time */
function time(ms) {
    return ms >= 1000 ? `${number(ms / 1000, 1)} s` : `${number(ms, ms < 10 ? 2 : 0)} ms`;
}

/**
 * The time of day, with the date unless that is today.
 * @param {number} at as of Date.now()
 */
function clock(at) {
    const date = new Date(at), today = date.toDateString() === new Date().toDateString();
    const day = today ? "" : `${date.toLocaleDateString("en", {month: "short", day: "numeric"})} `;
    return day + date.toLocaleTimeString("en-GB");
}

/** @param {string} text a message of the server */
const sentence = text => text.charAt(0).toUpperCase() + text.slice(1);
