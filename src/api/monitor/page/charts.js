/* Rates and latencies of this member, from /metrics. Each poll adds a point. */

/**
 * @typedef {object} Metrics
 * @property {Map<string, number>} samples by their names with labels
 * @property {Map<string, number[][]>} buckets of histograms by name, as [upper bound, count]
 * @property {number} at milliseconds
 */
/**
 * @typedef {object} Chart
 * @property {string} title
 * @property {(now: Metrics, before: Metrics | null) => number | null} value null: it has none
 * @property {(value: number) => string} show
 */

const POINTS = 120, POINTS_MIN = 15;

/** @type {(unit: string) => Chart["show"]} */
const withUnit = unit => value => number(value, value > 0 && value < 10 ? 1 : 0) + unit;

/** @type {(name: string, factor?: number) => Chart["value"]} */
const rateOf = (name, factor = 1) => (now, before) => before && Math.max(0, 1000 * factor *
    ((now.samples.get(name) ?? 0) - (before.samples.get(name) ?? 0)) / (now.at - before.at));

/**
 * The 99th percentile of a histogram since the last sample.
 * @type {(name: string) => Chart["value"]}
 */
const slowestOf = name => (now, before) => {
    const ends = now.buckets.get(name), begins = before?.buckets.get(name);
    if (!ends || !begins) return null;
    const counts = ends.map(([, count], i) => count - begins[i][1]);
    const all = counts[counts.length - 1];
    if (all <= 0) return null;
    const rank = all * 0.99, i = counts.findIndex(count => count >= rank);
    const from = i === 0 ? 0 : ends[i - 1][0], below = i === 0 ? 0 : counts[i - 1];
    const to = ends[i][0] === Infinity ? from : ends[i][0];
    return 1000 * (from + (to - from) * (rank - below) / (counts[i] - below));
};

/** @type {Chart[]} */
const CHARTS = [
    {title: "Requests", value: rateOf("requests of others"), show: withUnit(" /s")},
    {title: "Commits", value: rateOf("tenure_log_committed_total"), show: withUnit(" /s")},
    {title: "Commit time, 99 %", value: slowestOf("tenure_commit_duration_seconds"), show: time},
    {title: "Disk sync, 99 %", value: slowestOf("tenure_log_sync_duration_seconds"), show: time},
    {title: "Processor", value: rateOf("process_cpu_seconds_total", 100), show: withUnit(" %")},
    {title: "Memory", value: now => now.samples.get("process_resident_memory_bytes") ?? null,
        show: size},
];

/** @type {(number | null)[][]} the latest polls, each with a value for each chart */
const chartRounds = [];
/** @type {Metrics | null} of the last poll; null: the member has not answered */
let lastMetrics = null;

/**
 * @param {string} text
 * @returns {Metrics}
 */
function readMetrics(text) {
    const samples = new Map(), buckets = new Map();
    for (const line of text.split("\n")) {
        if (line === "" || line[0] === "#") continue;
        const at = line.lastIndexOf(" "), name = line.slice(0, at), value = Number(line.slice(at));
        const bucket = /^(\w+)_bucket\{le="([^"]+)"\}$/.exec(name);
        if (!bucket) {
            samples.set(name, value);
            continue;
        }
        if (!buckets.has(bucket[1])) buckets.set(bucket[1], []);
        buckets.get(bucket[1]).push([bucket[2] === "+Inf" ? Infinity : Number(bucket[2]), value]);
    }
    samples.set("requests of others", samples.get("tenure_api_requests_total") - asked);
    return {samples, buckets, at: performance.now()};
}

/** @param {Metrics | null} now */
function addToCharts(now) {
    const [start, startBefore] = [now, lastMetrics].map(
        metrics => metrics?.samples.get("process_start_time_seconds"));
    const before = start === startBefore ? lastMetrics : null;
    chartRounds.push(CHARTS.map(chart => now && chart.value(now, before)));
    if (chartRounds.length > POINTS) chartRounds.shift();
    lastMetrics = now;
}

/** @type {(chart: Chart, index: number) => HTMLElement} */
function figureOf(chart, index) {
    const points = chartRounds.map(round => round[index]), last = points.at(-1) ?? null;
    const known = points.flatMap(point => point ?? []), most = Math.max(...known, 0);
    const width = Math.max(points.length, POINTS_MIN);
    const steps = points.map((point, i) => {
        if (point === null) return "";
        const at = `${width - points.length + i} ${(29 - 27 * point / (most || 1)).toFixed(2)}`;
        return (points[i - 1] ?? null) === null ? `M${at}h0.2` : `L${at}`;
    });
    const [svg, path] = ["svg", "path"].map(
        tag => document.createElementNS("http://www.w3.org/2000/svg", tag));
    svg.setAttribute("viewBox", `0 0 ${width - 1} 30`);
    svg.setAttribute("preserveAspectRatio", "none");
    svg.setAttribute("aria-hidden", "true");
    path.setAttribute("d", steps.join(""));
    svg.append(path);
    return element("figure", [element("figcaption", chart.title),
        element("strong", last === null ? NONE : chart.show(last)), svg,
        small(known.length > 0 ? `highest ${chart.show(most)}` : "\u00a0")]);
}

const chartsSection = () => element("section", CHARTS.map(figureOf), "",
    {id: "charts", "aria-label": "Rates and times of this member, up to four minutes"});
