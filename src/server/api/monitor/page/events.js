/* The view of this member's recent events. */

/** The filters, each with the kinds of /v1/events that it shows. The first is its address. */
const EVENT_FILTERS = Object.entries({
    Leaders: ["leader"], Members: ["member", "connection"], Alarms: ["alarm"],
    "Slow writes": ["slow_write", "slow_disk"], Checkpoints: ["checkpoint"], Backups: ["backup"]});

/** @returns {Promise<Json[]>} */
const getEvents = async () => (await getJson("/v1/events")).events;

/** @param {Json} event */
function eventRow(event) {
    const ago = `${span(event.ago_ms)} ago`;
    const burst = event.count === undefined ? "" : event.count === 1 ? `: ${time(event.longest_ms)}`
        : `, ${number(event.count)} times: up to ${time(event.longest_ms)}`;
    const mood = event.level === "error" ? "bad" : event.level === "warning" ? "warn" : "";
    return [[clock(Date.now() - event.ago_ms), small(ago, "narrow")],
        element(event.kind === "leader" ? "strong" : "span", sentence(event.text) + burst, mood),
        quiet(ago)];
}

/** @param {Json[]} events */
const eventsTable = (events, none = "Nothing") => table(
    [["Time", "tight"], ["Event"], ["Age", "number wide"]], events.map(eventRow),
    `${none} since the start of this member.`);

/** @type {View} */
const eventsView = {
    title: "Events",
    open: visit => async () => {
        const chosen = EVENT_FILTERS.find(([, kinds]) => kinds[0] === visit.fields.kind)?.[1];
        const events = (await getEvents()).filter(event => chosen?.includes(event.kind) ?? true);
        visit.show(section("events", "What has happened",
            choices("Kinds of events", [link("All", "events", {}, !chosen), ...EVENT_FILTERS.map(
                ([title, kinds]) => link(title, "events", {kind: kinds[0]}, kinds === chosen))]),
            eventsTable(events, chosen && "None of this kind"),
            remark(`The last events of each kind that ${cluster.status.name} has seen since its ` +
                "start. Each member has its own slow writes, checkpoints and backups.")));
    },
};
