/* The judge of leases: single steps of proposers, acceptors and changes of the voters. A wrong step
 * of these kinds gives a second owner, or a falling token, only after further coincidences. The
 * evidence is what the members send and store. lease_judge.h lists the rules. */
#include "common/base/numbers.h"
#include "paxos/lease/lease_locks.h"
#include "sim/judges/lease_judge_internal.h"

static bool is_majority(tn_member_set set, tn_member_set voters)
{
    return 2 * __builtin_popcount(set & voters) > __builtin_popcount(voters);
}

static tn_member_set voters_of(const struct tn__lease_judge *judge, const struct attempt *attempt)
{
    return judge->versions[attempt->version % VERSIONS_ROOM];
}

/* ---- The acceptor ---------------------------------------------------------------------------- */

/* What the member of this process has promised for a name. Only a diskless one may forget it. */
static struct promise *promise_of(struct tn__lease_judge *judge, uint32_t index, uint32_t name)
{
    const struct tn__world_process *process = &judge->world->processes[index];
    struct promise *promise = &judge->names[name].promises[index];
    if (promise->member != process->id ||
        (judge->options->diskless != 0 && promise->restart_word != process->restart_word)) {
        *promise = (struct promise){.member = process->id};
    }
    return promise;
}

/* A1, A2, F2: the member grants nothing below its promise, and keeps to a refusal. */
static void judge_answer(struct tn__lease_judge *judge, const struct tn__sight *sight,
                         uint32_t name)
{
    const struct tn_message *answer = sight->item;
    struct promise *promise = promise_of(judge, sight->process, name);
    uint64_t restart_word = judge->world->processes[sight->process].restart_word;
    int order = tn_ballot_compare(answer->ballot, promise->ballot);
    bool refuses = answer->kind == TN_MESSAGE_REFUSED;
    if (!refuses && (order < 0 || (order == 0 && promise->is_refused))) {
        const char *rule = answer->kind == TN_MESSAGE_PROMISE ? "A1" : "A2";
        BROKEN(promise->restart_word != restart_word ? "F2" : rule,
               "grants a ballot that it has refused, or one below its promise", answer->ballot);
    } else if (order >= 0) {
        *promise = (struct promise){answer->ballot, restart_word, promise->member, refuses};
    }
}

/* ---- The proposer ---------------------------------------------------------------------------- */

void tn__judged_note_promise(struct named *mine, const struct tn_message *promise, tn_time local)
{
    struct attempt *attempt = &mine->attempt;
    /* P2: only an heir or an adopter may count another lease than the one that it renews. */
    bool is_open = tn_ballot_is_none(promise->lease) || attempt->takes_over ||
                   tn_ballot_equal(promise->lease, mine->held.ballot);
    if (!is_open || promise->from >= TN_MEMBERS_MAX || promise->configuration != attempt->version ||
        !tn_ballot_equal(promise->ballot, attempt->ballot)) {
        return;
    }
    tn_time *until = &attempt->reported_until[promise->from];
    bool is_repeated = (attempt->open >> promise->from & 1U) != 0;
    *until = tn__smaller(is_repeated ? *until : TN_TIME_NEVER, local + promise->remaining);
    attempt->open |= 1U << promise->from;
}

void tn__judge_win(struct tn__lease_judge *judge, const struct tn__sight *sight,
                   const struct attempt *attempt, const struct held *former)
{
    const struct tn_notice *notice = sight->lease;
    if (notice->kind != TN_NOTICE_OPENED && notice->deadline < former->deadline) {
        BROKEN("Q4", "a renewal shortens the lease", notice->ballot);
    }
    if (!tn_ballot_equal(notice->ballot, attempt->ballot)) {
        return; /* an only voter has sent no message */
    }
    tn_member_set covered = 0;
    for (uint32_t i = 0; i < TN_MEMBERS_MAX; i++) {
        covered |= attempt->reported_until[i] <= sight->local + notice->remaining ? 1U << i : 0;
    }
    if (tn__notice_is_adopted(notice) &&
        !is_majority(covered & attempt->open, voters_of(judge, attempt))) {
        BROKEN("H13", "an adopter reserves less time than its Promises report", notice->ballot);
    }
    struct version *version = &judge->records[attempt->version % VERSIONS_ROOM];
    version->won_counter = tn__larger(version->won_counter, notice->ballot.counter);
    version->won_until = tn__larger(version->won_until,
                                    tn__world_real(judge->world, sight->process, notice->deadline));
}

/* ---- The voters ------------------------------------------------------------------------------ */

void tn__judge_new_voters(struct tn__lease_judge *judge, const struct tn__sight *sight)
{
    const struct tn_request *request = sight->lease_event->request;
    uint32_t last = request->configuration - 1;
    const struct version *former = &judge->records[last - 1];
    judge->records[request->configuration].start = request->ceiling;
    tn_member_set stored = 0;
    for (uint32_t i = 0; i < judge->world->nodes_count; i++) {
        stored |= judge->newest[i] >= last || judge->newest_copy[i] >= last ? 1U << i : 0;
    }
    if (last > 1 && judge->versions[last] != 0 && !is_majority(stored, judge->versions[last])) {
        BROKEN("J6", "the voters change before a majority has stored the last change", no_ballot);
    } else if (former->won_until > sight->real) {
        BROKEN("J6", "the voters change twice during one lease", no_ballot);
    } else if (former->won_counter > request->ceiling) {
        BROKEN("J6", "the new voters begin below a ballot that has won", no_ballot);
    }
}

/* J5: the reported version is on the disk, and the ceiling is above all granted ballots. */
void tn__judge_report(struct tn__lease_judge *judge, const struct tn__sight *sight)
{
    const struct tn__world_process *process = &judge->world->processes[sight->process];
    if (sight->item->configuration > process->node_file.record.configuration) {
        BROKEN("J5", "reports a version of the voters that it has not stored", no_ballot);
    }
    /* J6: the node may crash before its notice of this version. */
    uint32_t *newest = &judge->newest[sight->process];
    *newest = sight->item->configuration > *newest ? sight->item->configuration : *newest;
    for (uint32_t name = 0; name < judge->names_count; name++) {
        const struct promise *promise = promise_of(judge, sight->process, name);
        if (promise->ballot.counter > sight->item->promised.counter) {
            BROKEN("J5", "reports a ceiling below a ballot that it has answered", promise->ballot);
        }
    }
}

/* ---- Messages sent --------------------------------------------------------------------------- */

void tn__judge_sent_step(struct tn__lease_judge *judge, const struct tn__sight *sight,
                         uint32_t name)
{
    const struct tn_message *message = sight->item;
    const struct named *mine = &judge->persons[sight->process].names[name];
    bool is_own = tn_ballot_equal(message->ballot, mine->attempt.ballot);
    bool is_final = message->kind == TN_MESSAGE_REFUSED &&
                    (message->flags & (TN_MESSAGE_FULL | TN_MESSAGE_DUPLICATE)) == 0;
    if (message->kind == TN_MESSAGE_PROMISE || message->kind == TN_MESSAGE_ACCEPTED || is_final) {
        judge_answer(judge, sight, name);
    } else if (message->kind == TN_MESSAGE_PREPARE &&
               message->ballot.counter <
                   judge->records[message->configuration % VERSIONS_ROOM].start) {
        BROKEN("J3", "a ballot below the start of its version", message->ballot);
    } else if (message->kind == TN_MESSAGE_ACCEPT && is_own &&
               !is_majority(mine->attempt.open, voters_of(judge, &mine->attempt))) {
        BROKEN("P3", "Accept without a majority of open answers", message->ballot);
    } else if (message->kind == TN_MESSAGE_RELEASE && is_own && mine->attempt.must_stay) {
        BROKEN("P7", "releases the votes of a failed takeover", message->ballot);
    }
}
