/* The logged-in user, and which keys that user may read.
 *
 * The member enforces permissions. The page reads the user's roles only to avoid requests that
 * would be refused. The token stays in the tab's storage, and the password is not kept. */

const RIGHTS_KEPT_MS = 10000, ALL_KEYS = {from: "\0", end: NO_END};

const session = {
    /** "": there is no login. */
    token: sessionStorage.getItem("token") ?? "",
    /** Counts logins and logouts. The token also changes within a login. */
    logins: 0,
    /** Of the token, or else of the browser's certificate; "": none. */
    user: sessionStorage.getItem("user") ?? "",
    /** Authentication is on, and there is no token. */
    needsLogin: false,
    /** The member runs with --require-login, and has refused even its status. */
    isLockedOut: false,
    /** The user has the role root, or authentication is off. */
    isRoot: false,
    /** @type {KeyRange[]} what may be read: in order, and without overlaps */
    ranges: [],
    /** When the last two were read; 0: they are not known. */
    readAt: 0,
};

/** @param {string} token */
function setToken(token) {
    session.token = token;
    sessionStorage.setItem("token", token);
}

/** @type {(user: string, token: string) => void} */
function setLogin(user, token) {
    Object.assign(session, {user, needsLogin: false, isRoot: false, ranges: [], readAt: 0});
    sessionStorage.setItem("user", user);
    session.logins++;
    setToken(token);
}

/** @param {unknown} error */
const asksForLogin = error => isRefusal(error, CODES.token) ||
    (error instanceof Refusal && error.message === "user name is empty");

/**
 * @param {Json} permission
 * @returns {KeyRange}
 */
function rangeOfPermission(permission) {
    const from = atob(permission.key ?? ""), end = atob(permission.range_end ?? "");
    return end === "" ? rangeOfKey(from) : {from, end: end === "\0" ? NO_END : end};
}

/** @param {string[]} roles of the user, who may ask for these */
async function rangesOfRoles(roles) {
    const answers = await Promise.all(roles.map(role => call("auth/role/get", {role})));
    const granted = answers.flatMap(answer => answer.perm ?? [])
        .filter(permission => permission.permType !== "WRITE").map(rangeOfPermission);
    let covered = ALL_KEYS.from;
    return granted.sort((one, other) => compare(one.from, other.from)).flatMap(({from, end}) => {
        const part = {from: from > covered ? from : covered, end};
        if (part.from >= end) return [];
        covered = end;
        return [part];
    });
}

/**
 * The roles of the session's user. A certificate that only the permission file knows names no user.
 * @returns {Promise<string[]>}
 */
async function readRoles() {
    try {
        return (await call("auth/user/get", {name: session.user})).roles ?? [];
    } catch (error) {
        if (session.token) throw error;
        if (isRefusal(error, CODES.precondition)) return ["root"];   // authentication is off
        throw isRefusal(error, CODES.denied) ? new Refusal({message: "log in"}, 401) : error;
    }
}

/** If a login is needed, this throws an error for which asksForLogin() is true. */
async function readRights() {
    const {logins, user} = session;
    if (session.readAt !== 0 && (!user || Date.now() < session.readAt + RIGHTS_KEPT_MS)) return;
    let isRoot = true, ranges = [ALL_KEYS];
    try {
        if (user) {
            const roles = await readRoles();
            isRoot = roles.includes("root");
            if (!isRoot) ranges = await rangesOfRoles(roles);
        } else {
            await call("kv/range", {key: btoa("\0"), count_only: true, serializable: true});
        }
    } catch (error) {
        /* Roles are read with a majority. Without one, those that are known stay in use. */
        if (session.readAt === 0 || !isRefusal(error, CODES.unavailable)) throw error;
        ({isRoot, ranges} = session);
    }
    if (logins === session.logins) Object.assign(session, {isRoot, ranges, readAt: Date.now()});
}

/**
 * @param {KeyRange} range
 * @returns {KeyRange[]}
 */
const readableParts = range => session.ranges
    .map(({from, end}) => ({from: from > range.from ? from : range.from,
        end: end < range.end ? end : range.end}))
    .filter(({from, end}) => from < end);

const readsAllKeys = () =>
    session.ranges.some(({from, end}) => from === ALL_KEYS.from && end === ALL_KEYS.end);

/** Ends a sentence about keys, which is true only of those that the user may read. */
const thatYouMayRead = () => readsAllKeys() ? "" : " that you may read";

/** @param {{needsStore?: boolean}} part a view or a chart */
const isOffered = part => !part.needsStore || cluster.status.has_store === true;

/** Why the store is not open at this member; undefined: it is open, or was never used. */
const whyStoreIsClosed = () => cluster.store ? undefined
    : healthCondition("catching_up", "disk_full", "failed")?.reason;

/**
 * Read a part of the store for a view that also works without it.
 * @param {string} what that part, as in "durable locks"
 * @param {() => Promise<Part[]>} read
 * @returns {Promise<Part[]>} nothing if the store is not in use
 */
async function ofStore(what, read) {
    const closed = whyStoreIsClosed();
    if (!cluster.status.has_store || (!cluster.store && !closed)) return [];
    if (session.needsLogin) return [remark(`Log in to see ${what}.`)];
    /** @param {string} reason */
    const unknown = reason => [element("p", `${sentence(what)} are not known: ${reason}.`, "warn")];
    if (closed) return unknown(closed);
    if (session.readAt === 0) return unknown("your rights have not been read yet");
    return read().catch(error => {
        if (asksForLogin(error) || !(error instanceof Refusal)) throw error;
        return unknown(error.message);
    });
}
