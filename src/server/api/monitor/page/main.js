/* The console's main loop: polls the member, and refreshes the view that the URL selects.
 *
 * A round reads the member's status, and then refreshes the view. The next round follows PERIOD_MS
 * later. Neither a slow view nor the list of groups delays the health summary. A hidden page sends
 * no requests. */

/**
 * @typedef {object} View
 * @property {string} title
 * @property {string} [tab] the tab to highlight, if the view has none of its own
 * @property {string} [search] the label of the field `prefix`, if it has one
 * @property {boolean} [needsStore] it calls etcd's API
 * @property {(visit: Visit) => () => Promise<void>} open returns the function that reads and shows
 */

const PERIOD_MS = 2000, PAUSE_MS = 300;

/** @type {Map<string, View>} */
const VIEWS = new Map(Object.entries({overview, groups: groupsView, keys: keysView, key: keyView,
    search: searchView, sizes: sizesView, activity: activityView, leases: leasesView,
    locks: locksView, users: usersView, events: eventsView}));

/** @param {number} ms */
const sleep = ms => new Promise(resolve => setTimeout(resolve, ms));

/** One open view. It ends on navigation, on a login, or when the user's permissions change. */
class Visit {
    /** @param {boolean} takesFocus */
    constructor(takesFocus) {
        const {view, fields} = readAddress(location.hash);
        this.name = VIEWS.has(view) ? view : "overview";
        this.view = VIEWS.get(this.name) ?? overview;
        this.fields = fields;
        this.takesFocus = takesFocus;
        this.ending = new AbortController();
        this.signal = this.ending.signal;
        this.look = this.view.open(this);
        /** @type {"idle" | "looks" | "looks again"} */
        this.state = "idle";
        /** @type {string | undefined} the ranges that the view has used, as JSON */
        this.rights = undefined;
        /** @type {Promise<void> | undefined} of awaitRights() */
        this.reading = undefined;
    }

    /**
     * The login form is placed between the two parts.
     * @type {(top: Content, below?: Content) => void}
     */
    show = (top, below = []) => {
        if (this.signal.aborted) return;
        update($("view"), top);
        update($("below"), below);
        $("view").ariaBusy = "false";
        if (this.takesFocus && !document.activeElement?.matches("[aria-current], input")) {
            $("view").focus({preventScroll: true});
            if ($("view").getBoundingClientRect().top < 0) scrollTo(0, 0);
        }
        this.takesFocus = false;
    };

    /** @param {unknown} error */
    fail = error => {
        if (this.signal.aborted) return;
        if (asksForLogin(error)) {
            if (session.needsLogin) return;   // the form is there already
            say($("refusal"), session.token ? "Your login has ended." : "");
            changeUser("", "", true);
            return;
        }
        const isDenied = isRefusal(error, CODES.denied);
        if (isDenied) session.readAt = 0;
        if (isDenied || $("view").ariaBusy === "true") this.show([]);
        const reason = !(error instanceof Error) ? String(error)
            : error.name === "TimeoutError" ? "the member has not answered in time" : error.message;
        say($("trouble"), `This view can't be read: ${reason}. The page tries again by itself.`);
    };

    /**
     * Find out whether a login is needed. That may wait for a quorum, and a view that works without
     * the store does not wait for long. Views of the store show the other errors.
     */
    async awaitRights() {
        this.reading ??= readRights().then(() => { this.refresh(); },
            error => { if (asksForLogin(error)) this.fail(error); })
            .finally(() => this.reading = undefined);
        await Promise.race([this.reading, sleep(PAUSE_MS)]);
    }

    async lookOnce() {
        /* The first call of etcd's API would create the store, and this page only reads. */
        const {witness} = cluster.status;
        const mayCall = cluster.store !== undefined && !session.needsLogin && !witness;
        if (!isOffered(this.view)) {
            this.show(section("unused", this.view.title, remark(witness
                ? "This member is a witness, and has no data. Open a full member's page."
                : "This member has no key-value store.")));
            return;
        }
        if (!this.view.needsStore) {
            if (mayCall && session.readAt === 0) await this.awaitRights();
            await this.look();
        } else if (!mayCall) {
            this.show(cluster.store ? [] : section("unused", this.view.title,
                remark(asSentence(whyStoreIsClosed() ??
                    "the key-value store is not in use. A client's first call begins it"))));
        }
        if (mayCall && this.view.needsStore) {
            await readRights();
            const rights = JSON.stringify(session.ranges);
            if (rights !== (this.rights ??= rights) && !this.signal.aborted) beginVisit(false);
            else await this.look();
        }
        if (!this.signal.aborted) say($("trouble"), "");
    }

    /** The former view stays for a moment, so that a quick change does not flicker. */
    async removeFormerView() {
        await sleep(PAUSE_MS);
        if (this.signal.aborted || $("view").ariaBusy !== "true") return;
        update($("view"), remark("Asking this member\u2026"));
        update($("below"), []);
    }

    /** Refresh now, or after the refresh that is in progress. */
    async refresh() {
        if (this.state !== "idle") {
            this.state = "looks again";
            return;
        }
        for (let again = true; again && !this.signal.aborted && cluster.status.members;) {
            this.state = "looks";
            const begun = performance.now();
            await this.lookOnce().catch(this.fail);
            await sleep(Math.max(PAUSE_MS, Math.min(performance.now() - begun, PERIOD_MS)));
            again = this.state !== "looks";
        }
        this.state = "idle";
    }
}

/** @type {Visit | undefined} */
let presentVisit = undefined;

function showTabs() {
    const current = presentVisit?.view.tab ?? presentVisit?.name;
    const tabs = [...VIEWS].filter(([, view]) =>
        !view.tab && isOffered(view) && (view !== groupsView || hasProgramGroups()));
    update($("tabs"), tabs.map(([name, view]) => link(view.title, name, {}, name === current)));
}

/** @param {boolean} takesFocus a link has led here, which may be gone now */
function beginVisit(takesFocus) {
    presentVisit?.ending.abort();
    const visit = presentVisit = new Visit(takesFocus), {view, fields} = visit;
    showTabs();
    $("search").hidden =
        !view.search || session.isLockedOut || (session.needsLogin && view.needsStore === true);
    say($("search-label"), view.search ?? "");
    if (fromTyped($("prefix").value) !== (fields.prefix ?? "")) {
        $("prefix").value = toTyped(fields.prefix ?? "");
    }
    $("login").hidden = !session.needsLogin ||
        !(session.isLockedOut || view.needsStore || view === overview || view === locksView);
    say($("login-title"), session.isLockedOut ? "Log in" : "Log in to see keys, leases and users");
    $("account").hidden = !session.user;
    $("logout").hidden = !session.token;
    update($("user"), shownName(session.user));
    say($("trouble"), "");
    $("view").ariaBusy = "true";
    if (document.hidden) visit.ending.abort();
    if (takesFocus) visit.removeFormerView();
    visit.refresh();
    visit.refresh();   // the first look makes the member ask others, the second has their answers
}

/**
 * Data of the previous user is removed from the page at once.
 * @type {(user: string, token: string, needsLogin: boolean) => void}
 */
function changeUser(user, token, needsLogin) {
    setLogin(user, token);
    session.needsLogin = needsLogin;
    lastSearch = undefined;
    slowRequests = [];
    slowRequestsAt = 0;
    update($("view"), []);
    update($("below"), []);
    beginVisit(token !== "");
}

async function logIn() {
    const name = $("name").value, password = $("password").value;
    say($("refusal"), "");
    try {
        const {token} = await call("auth/authenticate", {name, password});
        $("name").value = $("password").value = "";
        $("password").blur();
        changeUser(name, token, false);
        if (session.isLockedOut) await runRound();
    } catch (error) {
        if (isRefusal(error, CODES.precondition)) changeUser("", "", false);   // it is off now
        else say($("refusal"), asSentence((isRefusal(error, CODES.unavailable)
            ? `a login needs a quorum and a leader. It has failed at ${clock(Date.now())}: ` : "") +
            /** @type {Error} */ (error).message));
    }
}

/** @param {string[]} verdict its class and its text */
function tell([mood, text]) {
    $("verdict").className = mood;
    say($("verdict"), text);
}

async function readCluster() {
    const status = await getJson("/v1/status");
    if (status.members) {
        const {members, copies} = await getJson("/v1/members?ask=1");
        const {groups: [store]} = await getJson(`/v1/groups?after=${STORE}`);
        Object.assign(cluster, {members, copies, store, events: await getEvents()});
        say($("about"), `${status.program} ${status.version}, up ${span(status.up_ms)}`);
    }
    cluster.status = status;
    document.title = `${status.name} \u2013 ${status.cluster} \u2013 tenure`;
    say($("title"), `${status.name} of ${status.cluster}`);
    $("main").hidden = $("tabs").hidden = !status.members;
    const isByCertificate = status.certificate_user && !session.user && !session.needsLogin;
    if (isByCertificate) Object.assign(session, {user: status.certificate_user, readAt: 0});
    if (isByCertificate || session.isLockedOut) {
        Object.assign(session, {isLockedOut: false, needsLogin: false});
        beginVisit(false);
    }
}

/**
 * The member shows nothing to this user, so at most the form stays.
 * @param {Refusal} refusal
 */
function lockOut(refusal) {
    /* The member's other refusals advise on the options of `tenure`. */
    const hasCause = refusal.isAuthOff || /revoke|no user/.test(refusal.message);
    tell(refusal.code === CODES.denied ? ["bad", asSentence(refusal.message)] : ["warn",
        `This member needs a login. ${hasCause ? asSentence(refusal.message) : ""}`]);
    if (session.token) say($("refusal"), "Your login has ended.");
    if (!session.isLockedOut || session.token) {
        session.isLockedOut = true;
        Object.assign(cluster, {status: {}, members: [], events: [], store: undefined});
        forgetGroups();
        say($("about"), "");
        $("main").hidden = false;
        $("tabs").hidden = true;
        changeUser("", "", true);
    }
    $("login").hidden = refusal.code === CODES.denied;
}

/** The time of the member's last answer, if it has stopped answering; "": it answers. */
let lostSince = "";
let answeredAt = Date.now();

function showCluster() {
    if (lostSince !== "" || session.isLockedOut) return;
    tell(judge());
    showTabs();
    presentVisit?.refresh();
}

/** @param {unknown} error */
function showLoss(error) {
    lostSince ||= clock(answeredAt);
    const lost = `This member has not answered since ${lostSince}.`;
    /* A browser does not reveal that TLS has refused its certificate, as after a revocation. */
    const mayBeRefused = error instanceof TypeError && (location.protocol === "https:" ||
        (session.user !== "" && !session.token));
    if (mayBeRefused && presentVisit?.view.needsStore) presentVisit.show([]);
    const cause = error instanceof ProxyError ? `${asSentence(error.message)} ${lost}`
        : error instanceof Refusal ? `${lost} ${asSentence(error.message)}`
        : mayBeRefused ? `${lost} It is down, or refuses the browser's certificate.` : lost;
    tell(["bad", `${cause} What is below is old. The page goes on by itself.`]);
}

async function runRound() {
    const logins = session.logins;
    try {
        await readCluster();
        lostSince = "";
        showCluster();
        if (cluster.status.members && groupList.isDue()) groupList.read().then(showCluster);
        refreshSlowRequests();
    } catch (error) {
        if (asksForLogin(error) || isRefusal(error, CODES.denied)) {
            lostSince = "";
            if (logins === session.logins) lockOut(/** @type {Refusal} */ (error));
        } else {
            showLoss(error);
        }
    }
    if (lostSince === "") answeredAt = Date.now();
    document.body.classList.toggle("stale", lostSince !== "");
}

async function run() {
    for (let pause = PAUSE_MS; ; pause = PERIOD_MS) {
        if (!document.hidden) await runRound();
        await sleep(pause);
    }
}

addEventListener("hashchange", () => beginVisit(true));
document.addEventListener("visibilitychange", () => beginVisit(false));
$("prefix").addEventListener("input", () => {
    const {view, fields} = readAddress(location.hash);
    history.replaceState(null, "",
        addressOf(view, {table: fields.table, prefix: fromTyped($("prefix").value)}));
    beginVisit(false);
});
$("search").addEventListener("submit", event => {
    event.preventDefault();
    $("view").focus();
});
$("login").addEventListener("submit", event => {
    event.preventDefault();
    logIn();
});
$("logout").addEventListener("click", () => {
    changeUser("", "", true);
    runRound();
});
beginVisit(false);
run();
