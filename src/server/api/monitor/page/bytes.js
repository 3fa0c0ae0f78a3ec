/* Keys and values. They are arbitrary bytes, and are never interpreted as markup.
 *
 * Bytes are held in strings with one character for each byte, as atob() returns them. So `<`
 * compares them in the order of the store. */

/** @typedef {string} Bytes */
/** @typedef {{from: Bytes, end: Bytes}} KeyRange `end` is not a part of it */

/** A range end that sorts after every key. */
const NO_END = "\u0100";

/** A run of characters in valid UTF-8, or else one byte as the first group. */
const UTF8_RUN = new RegExp("(?:[\\0-\\x7f]|[\\xc2-\\xdf][\\x80-\\xbf]|" +
    "(?:\\xe0[\\xa0-\\xbf]|[\\xe1-\\xec\\xee\\xef][\\x80-\\xbf]|\\xed[\\x80-\\x9f])[\\x80-\\xbf]|" +
    "(?:\\xf0[\\x90-\\xbf]|[\\xf1-\\xf3][\\x80-\\xbf]|\\xf4[\\x80-\\x8f])[\\x80-\\xbf]{2})" +
    "{1,4096}|([^])", "g");

/** Characters that can't be seen, look like a blank, or change the direction of writing. */
const HIDDEN = /((?! )[\p{C}\p{Z}\p{Default_Ignorable_Code_Point}])/u;

/** @type {(code: number, digits?: number) => string} */
const hex = (code, digits = 2) => code.toString(16).padStart(digits, "0");

/**
 * @param {string} text
 * @returns {Bytes}
 */
const toBytes = text =>
    Array.from(new TextEncoder().encode(text), byte => String.fromCharCode(byte)).join("");

/** @param {Bytes} bytes valid UTF-8 */
const toText = bytes => new TextDecoder("utf-8", {ignoreBOM: true})
    .decode(Uint8Array.from(bytes, byte => byte.charCodeAt(0)));

/**
 * Split into alternating plain text and escapes. The first piece is plain text, which may be empty.
 * @param {Bytes} bytes
 * @param {string} kept the hidden characters that stay as they are
 */
function piecesOf(bytes, kept) {
    const pieces = [""];
    /** @type {(text: string, isEscape: boolean) => void} */
    const add = (text, isEscape) => {
        if (text !== "" && isEscape !== (pieces.length % 2 === 0)) pieces.push("");
        pieces[pieces.length - 1] += text;
    };
    for (const [run, invalid] of bytes.matchAll(UTF8_RUN)) {
        if (invalid !== undefined) {
            add(`\\x${hex(invalid.charCodeAt(0))}`, true);
            continue;
        }
        toText(run).split(HIDDEN).forEach((part, i) => {
            const code = part.codePointAt(0) ?? 0;
            if (i % 2 === 0 || kept.includes(part)) add(part, false);
            else add(code < 128 ? `\\x${hex(code)}` : `\\u{${hex(code)}}`, true);
        });
    }
    return pieces;
}

/**
 * Render bytes for display. Escapes are highlighted, so plain text cannot imitate one.
 * @param {Bytes} bytes
 */
function shownBytes(bytes, kept = "", classes = "bytes") {
    return element("bdi", piecesOf(bytes, kept).map(
        (piece, i) => i % 2 === 1 ? element("mark", piece) : piece), classes);
}

/**
 * The same on one short line.
 * @param {Bytes} bytes
 */
function shownShort(bytes, most = 160) {
    for (let i = 0; i < 3 && bytes.charCodeAt(most) >> 6 === 2; i++) most--;   // whole characters
    return [shownBytes(bytes.slice(0, most)), bytes.length > most ? quiet("\u2026") : ""];
}

/**
 * A name or label that has come as a string of JSON.
 * @param {string} text
 */
const shownName = text => shownBytes(toBytes(text), "", "");

/**
 * Bytes as the text of an input field.
 * @param {Bytes} bytes
 */
const toTyped = bytes => piecesOf(bytes, "").map(
    (piece, i) => i % 2 === 1 ? piece : piece.replace(/\\(?=[xu])/g, "\\x5c")).join("");

/**
 * The inverse: parse the text of an input field into bytes.
 * @param {string} text
 */
const fromTyped = text => toBytes(text).replace(/\\x([0-9a-f]{2})|\\u\{(10\w{4}|\w{1,5})\}/gi,
    (all, byte, code) => byte ? String.fromCharCode(parseInt(byte, 16))
        : /^[0-9a-f]+$/i.test(code) ? toBytes(String.fromCodePoint(parseInt(code, 16))) : all);

/**
 * @param {Bytes} prefix
 * @returns {KeyRange}
 */
function rangeOfPrefix(prefix) {
    let length = prefix.length;
    while (length > 0 && prefix[length - 1] === "\xff") length--;
    return {from: prefix, end: length === 0 ? NO_END
        : prefix.slice(0, length - 1) + String.fromCharCode(prefix.charCodeAt(length - 1) + 1)};
}

/**
 * @param {Bytes} key
 * @returns {KeyRange}
 */
const rangeOfKey = key => ({from: key, end: `${key}\0`});

/** @type {<T>(one: T, other: T) => number} */
const compare = (one, other) => one < other ? -1 : one > other ? 1 : 0;

/**
 * Pretty-print JSON. Its numbers and strings stay as they were written.
 * @param {Bytes} bytes
 * @returns {Bytes | null} null: it is not JSON
 */
function indentJson(bytes) {
    try {
        JSON.parse(bytes);
    } catch {
        return null;
    }
    let depth = 0;
    const line = () => `\n${"  ".repeat(Math.min(depth, 20))}`;
    return bytes.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|[[{]\s*[\]}]|[[\]{},:]|\s+/g, token => {
        if (token === "{" || token === "[") depth++;
        if (token === "}" || token === "]") depth--;
        return ["{", "[", ","].includes(token) ? token + line()
            : ["}", "]"].includes(token) ? line() + token
            : token === ":" ? ": " : token[0] === '"' ? token : token.replace(/\s/g, "");
    });
}

/** @type {(bytes: Bytes, width: number) => string} `width`: bytes in a line */
function hexDump(bytes, width) {
    const lines = [];
    for (let at = 0; at < bytes.length; at += width) {
        const part = bytes.slice(at, at + width);
        const digits = Array.from(part, byte => hex(byte.charCodeAt(0))).join(" ");
        lines.push(`${hex(at, 4)} ${digits.padEnd(3 * width)}${part.replace(/[^ -~]/g, ".")}`);
    }
    return lines.join("\n");
}
