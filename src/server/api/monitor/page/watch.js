/* Changes of keys as they happen: one request with a watcher for each part that may be read.
 *
 * A store can change faster than a browser reads. So a watch ends after WATCH_BYTES_MAX in one
 * period, and the next poll restarts it. A live watch then misses changes. A watch of the
 * history resumes where it stopped. */

const WATCH_BYTES_MAX = 4 << 20, WATCH_PATIENCE_MS = 4000;

const HELD_BACK = "Changes do not arrive. A proxy may be holding them back. For nginx, add the " +
    "line: proxy_buffering off;";

class Watch {
    /**
     * @param {KeyRange} range
     * @param {Visit} visit is refreshed after each change
     * @param {(pair: Pair) => void} onChange
     * @param {bigint} next the first revision, only for a single key; 0: the present
     */
    constructor(range, visit, onChange, next = 0n) {
        this.range = range;
        this.visit = visit;
        this.onChange = onChange;
        this.next = next;
        /** A request was aborted because it exceeded the byte limit. */
        this.wasFlooded = false;
        /** The member's first answer has not come in time. */
        this.isHeldBack = false;
        /** The time before which no further request begins; Infinity: one is under way. */
        this.restsUntil = 0;
        this.isOver = visit.signal.aborted;
        this.ending = new AbortController();
        visit.signal.addEventListener("abort", () => this.end());
    }

    /** End the watch permanently. */
    end() {
        this.isOver = true;
        this.ending.abort();
    }

    /**
     * Begin a request, unless one is in flight or the watch is backing off.
     * @returns {Promise<boolean>} true: it may have missed changes
     */
    async tend() {
        const parts = readableParts(this.range);
        if (this.isOver || Date.now() < this.restsUntil || parts.length === 0) {
            return this.isHeldBack;
        }
        this.restsUntil = Infinity;
        const ending = this.ending = new AbortController();
        return new Promise(resolve => {
            const timer = setTimeout(() => resolve(this.isHeldBack = true), WATCH_PATIENCE_MS);
            const onCreated = () => {
                clearTimeout(timer);
                this.isHeldBack = false;
                resolve(true);
            };
            this.read(parts, onCreated).catch(error => {
                if (!this.isOver) this.visit.fail(error);
            }).finally(() => {
                this.restsUntil = Date.now() + (this.wasFlooded ? PERIOD_MS : 0);
                clearTimeout(timer);
                ending.abort();
                resolve(true);
            });
        });
    }

    /** @type {(parts: KeyRange[], onCreated: () => void) => Promise<void>} */
    async read(parts, onCreated) {
        const answer = await post("watch", parts.map(part => ({create_request:
            {...requestOf(part), start_revision: String(this.next)}})), this.ending.signal);
        const reader = /** @type {ReadableStream} */ (answer.body)
            .pipeThrough(new TextDecoderStream()).getReader();
        for (let rest = "", bytes = 0, since = Date.now(), created = 0; ;) {
            /* A proxy cuts a quiet stream after some time. The next poll begins it anew. */
            const {value, done} = await reader.read().catch(() => ({value: "", done: true}));
            if (done && created > 0) return;
            if (done) throw new Error("the member has ended the watch");
            const lines = value.split("\n");
            lines[0] = rest + lines[0];
            rest = lines.pop() ?? "";
            for (const line of lines) {
                const {result, error} = JSON.parse(line);
                if (error) throw new Refusal(error);
                if (!this.take(result)) return;
                if (result.created && ++created === parts.length) onCreated();
            }
            if (Date.now() > since + PERIOD_MS) [bytes, since] = [0, Date.now()];
            bytes += value.length;
            if (bytes > WATCH_BYTES_MAX && (lines.length > 0 || this.next === 0n)) {
                this.wasFlooded = true;
                return;
            }
        }
    }

    /**
     * False: the watch must begin anew.
     * @param {Json} result
     */
    take(result) {
        if (result.compact_revision) {
            if (this.next !== 0n) this.next = BigInt(result.compact_revision);
            return false;
        }
        if (result.canceled) throw new Error(result.cancel_reason ?? "the watch was cancelled");
        for (const {kv} of result.events ?? []) {
            const pair = pairOf(kv);
            if (this.next !== 0n) this.next = pair.changed + 1n;
            this.onChange(pair);
            this.visit.refresh();
        }
        return true;
    }
}
