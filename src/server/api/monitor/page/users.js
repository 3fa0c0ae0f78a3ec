/* The view of users and roles. A user without the role root gets only its own.
 *
 * Fields: `users` and `roles`: the first name on the page of each. */

/** @type {Record<string, string>} */
const RIGHTS = {READ: "read", WRITE: "write", READWRITE: "read and write"};

/** @param {Json} permission */
function permissionLine(permission) {
    const {from, end} = rangeOfPermission(permission);
    const keys = end === NO_END && from <= ALL_KEYS.from ? ["all keys"]
        : end === rangeOfKey(from).end ? ["the key ", link(shownShort(from), "key", {key: from})]
        : end === rangeOfPrefix(from).end
            ? ["keys that begin with ", link(shownShort(from), "keys", {prefix: from})]
            : ["keys from ", ...shownShort(from),
                ...end === NO_END ? [" on"] : [" to before ", ...shownShort(end)]];
    return element("div", [`${RIGHTS[permission.permType ?? "READ"]} `, keys]);
}

/**
 * One page of names, each with the answer to a call about it.
 * @param {string[]} names
 * @param {Bytes | undefined} from
 * @param {(name: string) => Promise<Content>} describe
 */
async function pageOfNames(names, from, describe) {
    const rest = names.filter(name => toBytes(name) >= (from ?? ""));
    const rows = await Promise.all(rest.slice(0, ROWS_ON_PAGE).map(async name => [shownName(name),
        await describe(name).catch(error => {   // it was deleted meanwhile, for example
            if (!isRefusal(error, CODES.precondition)) throw error;
            return quiet(error.message);
        })]));
    return {rows, next: rest.length > ROWS_ON_PAGE ? toBytes(rest[ROWS_ON_PAGE]) : undefined};
}

/** @type {View} */
const usersView = {
    title: "Users",
    needsStore: true,
    open: ({fields, signal, show}) => async () => {
        /** @type {(name: string) => Promise<string[]>} */
        const rolesOf = async name => (await call("auth/user/get", {name}, signal)).roles ?? [];
        const [userNames, roleNames] = session.isRoot
            ? [(await call("auth/user/list", {}, signal)).users ?? [],
                (await call("auth/role/list", {}, signal)).roles ?? []]
            : [[session.user], await rolesOf(session.user)];
        const users = await pageOfNames(userNames, fields.users, async name => {
            const roles = (await rolesOf(name)).map(role => element("div", shownName(role)));
            return roles.length > 0 ? roles : quiet("none");
        });
        const roles = await pageOfNames(roleNames, fields.roles, async role => role === "root"
            ? "do everything"
            : (await call("auth/role/get", {role}, signal)).perm?.map(permissionLine) ??
                quiet("do nothing"));
        show([element("div", [
            section("users", "Users", table([["User", "name"], ["Roles"]], users.rows,
                "There are none."), pager("users", fields, users.next, "users")),
            section("roles", "Roles", table([["Role", "name"], ["May"]], roles.rows,
                session.isRoot ? "There are none." : "You have none."),
            pager("users", fields, roles.next, "roles"))], "halves"),
        remark(!session.user ? "Authentication is off: each client may read and write all keys."
            : session.isRoot ? "" : "Only a user with the role root sees other users and roles.")]);
    },
};
