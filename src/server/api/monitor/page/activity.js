/* The page's view of the cluster's busiest clients and key prefixes, and of its slow requests.
 *
 * Its fields: `minutes` is the time span of the counts, and `by` is the measure to sort by. */

const TALKERS_SHOWN = 10;

/** @type {[string, string, (count: number) => string][]} the field, its title, and its format */
const MEASURES = [["requests", "Requests", number], ["received_bytes", "Received", size],
    ["sent_bytes", "Sent", size], ["events", "Events", number]];

const PHASES = ["waiting", "disk", "network", "execution", "sending"];

/** @type {(usage: Json | undefined, measure: string) => number} */
const figure = (usage, measure) => Number(usage?.[measure] ?? 0);

/** @param {Json | undefined} client */
const clientName = client => !client ? NONE : [shownName(client.address ?? "unknown"),
    client.user ? small(["user ", shownName(client.user)]) : "",
    client.certificate ? small(["certificate ", shownName(client.certificate)]) : ""];

/** @param {Bytes} prefix */
const prefixLink = prefix => link(prefix ? shownShort(prefix) : "All keys", "sizes", {prefix});

/**
 * A link to the key prefix that at least a third of a client's bytes were for, if there is one.
 * @param {Json} talker
 */
const mainPrefix = talker => 3 * figure(talker, "prefix_bytes") >
    figure(talker.usage, "received_bytes") + figure(talker.usage, "sent_bytes")
    ? small(["mainly at ", prefixLink(atob(talker.prefix ?? ""))]) : "";

/**
 * A table of the busiest clients or prefixes, sorted by the measure `by`. Without `by`, a row ranks
 * by its highest share of any measure.
 * @type {(title: string, talkers: Json[], by: string | undefined, most: number) => HTMLElement}
 */
function talkersTable(title, talkers, by, most) {
    const sums = MEASURES.map(
        ([measure]) => talkers.reduce((sum, {usage}) => sum + figure(usage, measure), 0));
    /** @type {(talker: Json, i: number) => number} */
    const share = (talker, i) => figure(talker.usage, MEASURES[i][0]) / (sums[i] || 1);
    /** @param {Json} talker */
    const rank = talker => Math.max(
        ...MEASURES.map(([measure], i) => !by || by === measure ? share(talker, i) : 0));
    const rows = [...talkers].sort((one, other) => rank(other) - rank(one)).slice(0, most).map(
        talker => [talker.client ? [clientName(talker.client), mainPrefix(talker)]
            : prefixLink(atob(talker.prefix ?? "")),
            ...MEASURES.map(([measure, , show], i) => [
                element(share(talker, i) > 0.5 && talkers.length > 1 ? "strong" : "span",
                    show(figure(talker.usage, measure))),
                figure(talker.error, measure) === 0 ? ""
                    : small(`up to +${show(figure(talker.error, measure))}`)])]);
    return table([[title], ...MEASURES.map(
        ([measure, name]) =>
            [name, measure === "events" && by !== measure ? "number wide" : "number"])],
    rows, `There was no request${readsAllKeys() ? "" : " for keys that you may read"}.`);
}

/** @param {Json} request */
function slowRow(request) {
    const total = Number(request.total_us), key = atob(request.key ?? "");
    const times = PHASES.map(phase => figure(request, `${phase}_us`));
    const parts = PHASES.map((phase, i) => ({phase, us: times[i]}))
        .filter(({us}) => us >= total / 20).sort((one, other) => other.us - one.us);
    const where = parts.map(({phase, us}) => `${phase} ${number(100 * us / total)} %`).join(", ");
    const bytes = figure(request, "received_bytes") + figure(request, "sent_bytes");
    const end = request.range_end ? atob(request.range_end) : "";
    const isPrefix = end === rangeOfPrefix(key).end, count = figure(request, "count");
    return [[clock(Date.now() - figure(request, "ago_ms")), small(`at ${request.member}`)],
        [`${request.method} `, !key ? "" : isPrefix ? [prefixLink(key), quiet("\u2026")]
            : end || request.is_cut ? shownShort(key) : link(shownShort(key), "key", {key}),
        end && !isPrefix ? small(end === "\0" ? "and all later keys" : ["up to ", shownShort(end)])
            : "",
        request.code ? small(`failed with gRPC status ${request.code}`, "bad") : "",
        request.client ? small(shownName(request.client.address ?? ""), "narrow") : ""],
        clientName(request.client), size(bytes),
        [time(total / 1000), count > 1 ? small(`worst of ${number(count)}`) : "",
            small(parts[0]?.phase ?? "", "narrow")], where];
}

/** @param {Json[]} requests */
const slowTable = requests => table([["Time", "tight wide"], ["Request"], ["Client", "wide"],
    ["Size", "number"], ["Took", "number"], ["Where the time went", "wide"]],
requests.map(slowRow), `No request of the last hour took 100 ms or longer${
    readsAllKeys() ? "" : ", for keys that you may read"}.`);

/** @param {Json} activity */
const missingRemark = activity => !activity.missing ? "" : element("p",
    `The requests at ${activity.missing.join(", ")} are missing: no report has come.`, "warn");

/** @type {(title: string, usage: Json | undefined) => Part} */
function unlistedRemark(title, usage) {
    const bounds = MEASURES.filter(([measure]) => figure(usage, measure) > 0).map(
        ([measure, name, show]) => `${show(figure(usage, measure))} ${name.toLowerCase()}`);
    return remark(bounds.length === 0 ? "" : `A ${title} that was too small to be kept has at ` +
        `most ${bounds.join(", ")}. The true figures above may be higher as noted.`);
}

/** @type {View} */
const activityView = {
    title: "Activity",
    needsStore: true,
    open: visit => async () => {
        const fields = visit.fields;
        const minutes = ["1", "5"].find(one => one === fields.minutes) ?? "15";
        const by = MEASURES.find(([measure]) => measure === fields.by)?.[0];
        const activity = await call("maintenance/activity", {minutes}, visit.signal);
        if (!visit.signal.aborted) noteSlowRequests(activity);
        const covered = `, last ${span(1000 * figure(activity, "seconds"))}`;
        visit.show([element("div", [
            choices("Time", ["1", "5", "15"].map(
                one => link(`${one} min`, "activity", {by, minutes: one}, one === minutes))),
            choices("Order", [link("By any", "activity", {minutes}, !by), ...MEASURES.map(
                ([measure, name]) =>
                    link(name, "activity", {minutes, by: measure}, measure === by))])],
        "options"), missingRemark(activity),
        section("clients", `Busiest clients${covered}`, activity.is_partial
            ? remark("Clients are shown to root. You see what concerns keys that you may read.")
            : [talkersTable("Client", activity.clients ?? [], by, TALKERS_SHOWN),
                unlistedRemark("client", activity.unlisted_client)]),
        section("prefixes", `Busiest prefixes${covered}`,
            talkersTable("Prefix", activity.prefixes ?? [], by, TALKERS_SHOWN),
            unlistedRemark("prefix", activity.unlisted_prefix),
            remark("Received: what clients wrote. Sent: what they read and watched.")),
        section("slow", "Slowest requests, last hour", slowTable(activity.slow_requests ?? []))]);
    },
};
