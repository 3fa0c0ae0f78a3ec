/* The difference between two texts, line by line. */

/** @typedef {{sign: " " | "-" | "+", text: Bytes}} Line */

/** Limits the table of the longest common subsequence. Longer texts are shown as replaced. */
const DIFFERENCE_CELLS_MAX = 4 << 20, CONTEXT_LINES = 3;

/** @type {(sign: Line["sign"], texts: Bytes[]) => Line[]} */
const linesWith = (sign, texts) => texts.map(text => ({sign, text}));

/**
 * Aligns the lines of two texts by their longest common subsequence.
 * @type {(old: Bytes[], now: Bytes[]) => Line[]}
 */
function alignLines(old, now) {
    const width = now.length + 1;
    if ((old.length + 1) * width > DIFFERENCE_CELLS_MAX) {
        return [...linesWith("-", old), ...linesWith("+", now)];
    }
    const common = new Uint16Array((old.length + 1) * width);
    for (let i = old.length - 1; i >= 0; i--) {
        for (let k = now.length - 1, at = i * width + k; k >= 0; k--, at--) {
            common[at] = old[i] === now[k] ? common[at + width + 1] + 1
                : Math.max(common[at + width], common[at + 1]);
        }
    }
    /** @type {Line[]} */
    const lines = [];
    for (let i = 0, k = 0; i < old.length || k < now.length;) {
        if (old[i] === now[k]) {
            lines.push({sign: " ", text: old[i++]});
            k++;
        } else if (k === now.length ||
            (i < old.length && common[(i + 1) * width + k] >= common[i * width + k + 1])) {
            lines.push({sign: "-", text: old[i++]});
        } else {
            lines.push({sign: "+", text: now[k++]});
        }
    }
    return lines;
}

/** @type {(before: Bytes, after: Bytes) => Line[]} */
function differenceOf(before, after) {
    const [old, now] = [before, after].map(text => text === "" ? [] : text.split("\n"));
    const most = Math.min(old.length, now.length);
    let front = 0, back = 0;
    while (front < most && old[front] === now[front]) front++;
    while (front + back < most && old.at(-1 - back) === now.at(-1 - back)) back++;
    return [...linesWith(" ", old.slice(0, front)),
        ...alignLines(old.slice(front, old.length - back), now.slice(front, now.length - back)),
        ...linesWith(" ", old.slice(old.length - back))];
}

/**
 * The changed lines with a few lines of context. The output is cut at `bytesMax` bytes.
 * @type {(before: Bytes, after: Bytes, bytesMax: number) => {parts: Part[], isCut: boolean}}
 */
function differenceParts(before, after, bytesMax) {
    const lines = differenceOf(before, after), parts = [];
    let wasShown = true, left = bytesMax;
    for (const [i, {sign, text}] of lines.entries()) {
        const isShown = lines.slice(Math.max(i - CONTEXT_LINES, 0), i + CONTEXT_LINES + 1)
            .some(line => line.sign !== " ");
        if (isShown) {
            parts.push(element(sign === "+" ? "ins" : sign === "-" ? "del" : "div",
                [`${sign} `, shownBytes(text.slice(0, left), "\t", "")]));
            left -= text.length + 2;
        } else if (wasShown) {
            parts.push(element("div", "\u2026", "quiet"));
        }
        if (left <= 0) return {parts, isCut: true};
        wasShown = isShown;
    }
    return {parts, isCut: false};
}
