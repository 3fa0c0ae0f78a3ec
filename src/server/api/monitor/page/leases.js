/* The view of etcd's leases, with their keys and the time that is left.
 *
 * Only a user that may read all keys gets the list of leases. For other users the page takes the
 * leases of the keys that they may read. Long lists are read once for each visit.
 *
 * Fields: `from`: the first lease of the page, or with `id` the first key of that one lease. */

const LEASE_KEYS_SHOWN = 3, LIST_READ_AGAIN_MAX = 1000, OWN_KEYS_MAX = 10000;

/**
 * Hexadecimal, as etcdctl shows it. `tenure` reads digits without 0x as a decimal number.
 * @param {bigint} id
 */
const nameOfLease = id => `0x${BigInt.asUintN(64, id).toString(16).padStart(16, "0")}`;

/** @param {bigint} id */
const leaseLink = id => link(shownBytes(nameOfLease(id)), "leases", {id: String(id)});

/** @param {Bytes | undefined} field */
const leaseOf = field => /^-?\d{1,19}$/.test(field ?? "") ? BigInt(field ?? 0) : undefined;

class Leases {
    /** @param {Visit} visit */
    constructor(visit) {
        this.visit = visit;
        /** @type {bigint[]} in order */
        this.ids = [];
        /** @type {Map<bigint, Bytes[]>} the keys that need not be asked for with the lease */
        this.keys = new Map();
        /** The length of the list that `ids` was made of: leases, or the user's keys. */
        this.listed = 0;
    }

    async readIds() {
        const signal = this.visit.signal;
        if (this.listed > LIST_READ_AGAIN_MAX) return;
        if (readsAllKeys()) {
            const leases = (await call("lease/leases", {}, signal)).leases ?? [];
            this.ids = leases.map((/** @type {Json} */ lease) => BigInt(lease.ID)).sort(compare);
            this.listed = leases.length;
            return;
        }
        const {pairs, count} = await scan(ALL_KEYS, {limit: OWN_KEYS_MAX, keys_only: true}, signal);
        this.keys.clear();
        for (const {key, lease} of pairs.filter(pair => pair.lease !== 0n)) {
            if (!this.keys.has(lease)) this.keys.set(lease, []);
            this.keys.get(lease)?.push(key);
        }
        this.ids = [...this.keys.keys()].sort(compare);
        this.listed = count;
    }

    /** @param {bigint} id */
    async read(id) {
        const withKeys = readsAllKeys() && !this.keys.has(id);
        const answer = await call("lease/timetolive", {ID: String(id), keys: withKeys},
            this.visit.signal);
        /** @type {Bytes[]} */
        const keys = this.keys.get(id) ?? (answer.keys ?? []).map(atob).sort(compare);
        if (keys.length > LIST_READ_AGAIN_MAX) this.keys.set(id, keys);
        const left = Number(answer.TTL ?? 0);
        return {id, keys, left: left < 0 ? "ended" : span(1000 * left),
            granted: left < 0 ? NONE : span(1000 * Number(answer.grantedTTL))};
    }

    /** @param {bigint} id */
    async lookAtOne(id) {
        if (!readsAllKeys()) await this.readIds();
        const {keys, left, granted} = await this.read(id), fields = this.visit.fields;
        const rest = keys.filter(key => key >= (fields.from ?? ""));
        return section("leases",
            [link("Leases", "leases"), quiet(" \u203a "), shownBytes(nameOfLease(id))],
            facts([["Left", left], ["Granted for", granted], ["Keys", number(keys.length)]]),
            table([["Key"]], rest.slice(0, ROWS_ON_PAGE).map(
                key => [link(shownShort(key), "key", {key})])),
            pager("leases", fields, rest[ROWS_ON_PAGE]));
    }

    async lookAtAll() {
        await this.readIds();
        const fields = this.visit.fields, from = leaseOf(fields.from);
        const rest = this.ids.filter(id => from === undefined || id >= from);
        const leases = await Promise.all(rest.slice(0, ROWS_ON_PAGE).map(id => this.read(id)));
        const rows = leases.map(({id, keys, left, granted}) => [leaseLink(id),
            [keys.slice(0, LEASE_KEYS_SHOWN).map(
                key => element("div", link(shownShort(key), "key", {key}))),
            keys.length === 0 ? quiet("none") : keys.length <= LEASE_KEYS_SHOWN ? ""
                : quiet(`and ${number(keys.length - LEASE_KEYS_SHOWN)} more`)], granted, left]);
        return section("leases", "Leases",
            remark(this.ids.length > 0 ? plural(this.ids.length, "lease") : ""),
            table([["Lease"], ["Keys"], ["Granted for", "number wide"], ["Left", "number"]], rows,
                this.isCut() ? "None was found."
                    : readsAllKeys() ? "There are none." : "No key that you may read has one."),
            pager("leases", fields, rest[ROWS_ON_PAGE]?.toString()));
    }

    /** The user has more keys than were scanned. */
    isCut() {
        return !readsAllKeys() && this.listed > OWN_KEYS_MAX;
    }

    async look() {
        const id = leaseOf(this.visit.fields.id);
        const shown = await (id === undefined ? this.lookAtAll() : this.lookAtOne(id));
        const limit = `Only the first ${number(OWN_KEYS_MAX)} of your keys were searched for ` +
            "leases. The view of a key links to its lease.";
        this.visit.show([shown,
            remark(readsAllKeys() ? "" : this.isCut() ? limit
                : "This view has only the keys that you may read.")]);
    }
}

/** @type {View} */
const leasesView = {
    title: "Leases",
    needsStore: true,
    open(visit) {
        const leases = new Leases(visit);
        return () => leases.look();
    },
};
