/*
 * The lease age query: a member learns the *age* of each client lease: the time since
 * its last renewal (Y5 to Y9). See etcd_renewals.h. A query starts and ends in the state IDLE.
 *
 *   A new leader     asks the voters (ASKS_VOTERS).
 *   A non-leader     does a linearizable read (CATCHES_UP), then asks the leader (ASKS_LEADER). It
 *                    does so if it has not finished a query under the current set of voters.
 *
 * A query goes through the leases in id order, one page per request. Loading a checkpoint, or a new
 * term of this member as leader, invalidates the query. A change of the voters restarts it.
 *
 * Time without a working leader does not count toward a client lease's age (Y13). The leader holds
 * its role by a separate lease, the *leader lease*. When that lease lapses, a member freezes the
 * ages that it reports, as of the leader lease's last renewal. They stay frozen until the member
 * has queried the next leader, and has got a prompt answer.
 *
 * After an orderly restart a member has *stored ages* (Y14 to Y17). They are safe, but lack the
 * time for which the member was down. So the member is not sure, and a leader uses them only where
 * it would otherwise give up. It then asks for the same page again, and counts them from there on.
 */
#include "server/service/etcd_renewals.h"

#include <string.h>

#include "common/base/assert.h"
#include "common/base/numbers.h"

/*
 * A member asks its peers for the leases' renewal times in several requests, each for one batch of
 * leases. This is the delay between two such requests.
 */
#define PAGE_PAUSE_NS (TN_MILLISECOND / 4)

/* The delay before an unanswered request for lease ages is first resent. */
#define FIRST_PAUSE_NS (4 * TN_MILLISECOND)

/*
 * A new leader waits this many election timeouts for a majority to report when leases were last
 * renewed. After that, it treats the remaining leases as just renewed (Y7).
 */
#define PAGE_TIMEOUT_ELECTIONS 3U

/*
 * Each member checks four times a second whether the leader's lease on its role is still valid. If
 * two checks are further apart than this, the member was paused, and assumes that there was no
 * leader meanwhile. Messages that it receives after the pause do not prove otherwise, because they
 * may have been sent long before.
 */
#define POLL_GAP_NS (500 * TN_MILLISECOND)

/*
 * A leader whose answer takes longer than this and two round trips may not have been ready. The age
 * of a lease that was granted during the wait then includes the rest of the outage. So the member
 * asks again (Y13).
 */
#define PROMPT_ANSWER_NS (250 * TN_MILLISECOND)

/* ---- What the member knows ------------------------------------------------------------------- */

/*
 * The number of voters added or removed between the voter sets `from` and `to`. The `changes`
 * counter misses a voter that is replaced by another at the same position of `ids`. Count that as
 * two changes: one removal and one addition.
 */
static uint32_t count_changes(const struct tn__standing_voters *from,
                              const struct tn__standing_voters *to)
{
    uint32_t count = (uint16_t)(to->changes - from->changes);
    for (uint32_t place = 0; place < TN_MEMBERS_MAX; place++) {
        bool has_both = from->ids[place] != 0 && to->ids[place] != 0;
        count += has_both && from->ids[place] != to->ids[place] ? 2 : 0;
    }
    return count;
}

/*
 * Does this member reliably know when each lease was last renewed? It does once it has learned that
 * from other members, and until the voters have changed twice since (Y9). After two changes, an old
 * and a new majority need not overlap.
 */
static bool is_sure(const struct tn__service *service)
{
    const struct tn__etcd_age_query *query = &service->renewals.survey;
    return query->has_finished &&
           count_changes(&query->voters, &service->renewals.status.voters) < 2;
}

bool tn__service_is_sure(const struct tn__service *service)
{
    const struct tn__standing status = tn__etcd_view(service).standing;
    return status.level == 0 || /* the store is not open */
           (is_sure(service) && status.loads == service->renewals.status.loads);
}

uint64_t tn__etcd_version_with_ages(const struct tn__service *service)
{
    bool asks = service->renewals.survey.state == TN_AGE_QUERY_ASKS_VOTERS;
    return asks ? 0 : service->renewals.status.version;
}

static bool are_same_voters(const struct tn__standing_voters *one,
                            const struct tn__standing_voters *other)
{
    return memcmp(one, other, sizeof(*one)) == 0;
}

/*
 * The time since a client lease was last renewed, as this member reports it to other members. Time
 * without a leader must not use up the lease's TTL. So if this member has lost its leader
 * (`outage_at`), subtract the time since that loss (Y13).
 */
static tn_time without_outage(const struct tn__service *service, tn_time age)
{
    tn_time outage = service->now - tn__smaller(service->now, service->renewals.survey.outage_at);
    return age - tn__smaller(age, outage);
}

static tn_time reported_age(const struct tn__service *service, int64_t lease)
{
    const struct tn__buffer *stored = &service->renewals.stored_ages;
    if (stored->length > 0) {
        return tn__stored_age(stored, lease, tn__kv_grant_number(service->kv, lease));
    }
    return without_outage(service, tn__kv_age(service->kv, lease));
}

/* ---- Over an orderly restart ----------------------------------------------------------------- */

/* Y16: the count of changes begins anew in each run, so any other configuration voids the ages. */
static bool has_stored_ages(const struct tn__service *service)
{
    const struct tn__etcd_renewals *renewals = &service->renewals;
    return tn__stored_ages_are_of(&renewals->stored_ages, renewals->status.configuration);
}

void tn__service_resume_ages(struct tn__service *service, struct tn__buffer ages)
{
    tn_assert(service->now == 0 && service->renewals.stored_ages.length == 0);
    service->renewals.stored_ages = ages;
}

/* Y14: an outage may have begun that this member has not noticed yet. So the ages are those at the
 * last renewal of the leader lease, as after a lapse of that lease (Y13). */
static void collect_ages(struct tn__service *service, struct tn__buffer *ages)
{
    const struct tn__standing *status = &service->renewals.status;
    tn_time at = status->tenure != 0 ? status->led_at : service->now;
    at = tn__smaller(at, service->renewals.survey.outage_at);
    tn__stored_ages_collect(ages, service->options.memory, service->kv, at, status->configuration);
}

void tn__service_stop_renewals(struct tn__service *service, struct tn__buffer *ages, tn_time now)
{
    tn__etcd_event_begin(service, now);
    service->renewals.has_stopped = true;
    tn__etcd_drop_rounds(service);
    if (service->renewals.survey.has_finished) { /* else the host may have no replica */
        tn__etcd_lock(service);
        tn__etcd_look_at_standing(service);
        if (is_sure(service)) {
            collect_ages(service, ages);
        }
        tn__etcd_unlock(service);
    }
    tn__etcd_event_end(service);
}

/* ---- Replying to queries --------------------------------------------------------------------- */

/*
 * Reply to a query for the time since each lease was last renewed. Returns false, and sends
 * nothing, if this member has not yet executed the log up to the query's slot.
 */
static bool answer_age_query(struct tn__service *service, tn_node_id from,
                             const struct tn__note *note)
{
    bool is_unsure = note->kind == TN_NOTE_ASK_VOTERS && !is_sure(service); /* Y7 */
    /* Whether stored ages are valid shows only at the query's slot (Y16). */
    bool lags = service->renewals.status.executed < note->slot;
    bool may_have_ages = lags ? service->renewals.stored_ages.length > 0 : has_stored_ages(service);
    if (is_unsure && !may_have_ages) {
        tn__etcd_answer_note(service, from, TN_NOTE_UNSURE, note->id);
        return true;
    }
    if (note->kind == TN_NOTE_ASK_LEADER && tn__etcd_version_with_ages(service) == 0) { /* Y8 */
        return true;
    }
    if (lags) { /* Y5 */
        return false;
    }
    struct tn__buffer ages = {0};
    tn__note_begin(&ages, service->options.memory, is_unsure ? TN_NOTE_UNSURE : TN_NOTE_AGES,
                   note->id, 0);
    for (uint32_t i = 0; i < note->count; i++) {
        int64_t lease = tn__note_item(note, i).lease;
        tn__note_add(&ages, service->options.memory,
                     (struct tn__note_item){lease, reported_age(service, lease)});
    }
    tn__etcd_send_note(service, from, &ages);
    tn__buffer_free(&ages, service->options.memory);
    return true;
}

/*
 * Handle another member's query for lease ages. An idle member learns of commits late (C1). So if
 * this member lags, it saves the query and replies after a linearizable read.
 */
void tn__etcd_handle_age_query(struct tn__service *service, tn_node_id from,
                               const struct tn__note *note)
{
    struct tn__etcd_age_query *query = &service->renewals.survey;
    if (!answer_age_query(service, from, note) && service->is_open) {
        tn__note_copy(&query->early, service->options.memory, note->bytes);
        query->early_from = from;
        query->again_at = service->now;
    }
}

/* ---- Begin and end --------------------------------------------------------------------------- */

static void enter_age_query_state(struct tn__service *service, enum tn__age_query_state state)
{
    struct tn__etcd_age_query *query = &service->renewals.survey;
    tn__buffer_free(&query->page, service->options.memory);
    query->state = state;
    query->again_at = query->begun_at = service->now;
    query->slot = service->renewals.status.committed; /* Y5 */
    query->last_lease = 0;
    query->sources = 0;
    query->gives_up = query->is_leader_prompt = false;
}

static void finish_age_query(struct tn__service *service)
{
    struct tn__etcd_age_query *query = &service->renewals.survey;
    bool has_leader = query->state != TN_AGE_QUERY_ASKS_LEADER || query->is_leader_prompt;
    if (query->state == TN_AGE_QUERY_ASKS_LEADER) {
        /* Each age is now the leader's, or dates from a touch during the query. So none includes
         * an earlier outage, also if this member has not yet seen the leader lease (Y13). */
        query->outage_at = tn__larger(query->outage_at, query->begun_at);
    }
    enter_age_query_state(service, TN_AGE_QUERY_IDLE);
    query->has_finished = true;
    if (has_leader && service->renewals.status.tenure != 0) {
        query->outage_at = TN_TIME_NEVER;
    }
    query->voters = service->renewals.status.voters;
    tn__buffer_free(&service->renewals.stored_ages, service->options.heap);
    tn__etcd_member_has_ages(service);
}

/*
 * A new leader starts to ask the voters when each lease was last renewed. Renewals are kept only in
 * memory, so it may have missed some under former leaders (Y7). The replies apply only to leases
 * granted before this term, because former leaders renewed no others.
 */
static void begin_to_lead(struct tn__service *service)
{
    tn__kv_begin_survey(service->kv, service->renewals.status.version);
    enter_age_query_state(service, TN_AGE_QUERY_ASKS_VOTERS);
}

/*
 * Record when this member lost its leader, if the leader's lease on its role may have lapsed since
 * the status `former` was read (Y13). Returns true if a leader is known again after such a lapse.
 * Time without a leader must not count against client leases, so this member must then ask the
 * leader for their corrected renewal times.
 */
static bool note_outage(struct tn__service *service, const struct tn__standing *former)
{
    struct tn__etcd_age_query *query = &service->renewals.survey;
    const struct tn__standing *status = &service->renewals.status;
    bool has_paused = status->version == 0 && service->now > query->polled_at + POLL_GAP_NS;
    bool has_lapsed = status->tenure != former->tenure || has_paused;
    query->polled_at = service->now;
    if (has_lapsed && former->tenure != 0) {
        query->outage_at = tn__smaller(query->outage_at, former->led_at);
    }
    return has_lapsed && status->tenure != 0;
}

/*
 * A leader whose lease is stretched (Q6) stays in office through a pause that would otherwise
 * cause an election. No client could renew meanwhile, so that is an outage, too (Y13). The age
 * query begins anew, since one that is under way lacks the leases of this term. It overwrites none
 * of this leader's renewals, because its own ages take part. A leader that is not sure of its ages
 * treats each lease as just renewed (Y7).
 */
static void note_leader_pause(struct tn__service *service, const struct tn__standing *former)
{
    struct tn__etcd_age_query *query = &service->renewals.survey;
    const struct tn__standing *status = &service->renewals.status;
    tn_time gap_ns = tn__larger(service->options.election_ns, POLL_GAP_NS);
    bool has_stayed = status->version != 0 && status->version == former->version;
    if (!has_stayed || service->now <= query->polled_at + gap_ns) {
        return;
    }
    query->outage_at = tn__smaller(query->outage_at, query->polled_at);
    tn__kv_begin_survey(service->kv, status->committed);
    enter_age_query_state(service, TN_AGE_QUERY_ASKS_VOTERS);
    query->gives_up = !is_sure(service);
}

void tn__etcd_age_query_update(struct tn__service *service, const struct tn__standing *former)
{
    struct tn__etcd_age_query *query = &service->renewals.survey;
    const struct tn__standing *status = &service->renewals.status;
    bool has_loaded = status->loads != former->loads;
    bool has_other_voters = !are_same_voters(&status->voters, &former->voters);
    note_leader_pause(service, former);
    bool is_led_again = note_outage(service, former);
    if (has_loaded) { /* Y9 */
        query->has_finished = false;
    }
    if (status->version != 0) {
        if (status->version != former->version || has_loaded) {
            begin_to_lead(service);
        } else if (has_other_voters && query->state == TN_AGE_QUERY_ASKS_VOTERS) {
            /*
             * The voters have changed, so ask them again for all leases' renewal times. Do not call
             * tn__kv_begin_survey() again: the replies could then overwrite the renewals that this
             * leader has served since it first asked.
             */
            enter_age_query_state(service, TN_AGE_QUERY_ASKS_VOTERS);
        } else if (has_other_voters) {
            finish_age_query(service); /* Y9 */
        }
        return;
    }
    if (former->version != 0 || has_loaded || has_other_voters || is_led_again) {
        enter_age_query_state(service, TN_AGE_QUERY_IDLE);
    }
    bool awaits_ages = query->outage_at != TN_TIME_NEVER && status->tenure != 0;
    bool is_current =
        query->has_finished && !awaits_ages && are_same_voters(&query->voters, &status->voters);
    bool has_state = status->level != 0 && !status->is_loading;
    if (query->state == TN_AGE_QUERY_IDLE && !is_current && has_state) { /* Y8 */
        enter_age_query_state(service, TN_AGE_QUERY_CATCHES_UP);
    }
}

/*
 * Completion callback of the linearizable read that brings this member's store up to date. After
 * that read, this member can ask the leader for the leases' renewal times. It can also answer a
 * peer's saved request for those times. If the read has failed, this member retries later on a
 * timer, and the peer resends its request.
 */
static void on_caught_up(struct tn__etcd_ask *ask, enum tn__etcd_error error)
{
    struct tn__service *service = ask->service;
    struct tn__etcd_age_query *query = &service->renewals.survey;
    struct tn__buffer early = query->early;
    query->early = (struct tn__buffer){0};
    if (error == TN_ETCD_ERROR_NONE) {
        tn__etcd_lock(service);
        tn__etcd_look_at_standing(service);
        /*
         * Replaying a grant from the log makes the lease look just renewed. This member has
         * finished replaying, so it can ask the leader for the true renewal times (Y8).
         */
        if (query->state == TN_AGE_QUERY_CATCHES_UP) {
            tn__kv_begin_survey(service->kv, service->renewals.status.committed);
            enter_age_query_state(service, TN_AGE_QUERY_ASKS_LEADER);
        }
        if (early.length > 0) {
            const struct tn__note note = tn__note_of(&early);
            tn_maybe(answer_age_query(service, query->early_from, &note));
        }
        tn__etcd_unlock(service);
    }
    tn__buffer_free(&early, service->options.memory);
}

void tn__etcd_age_query_init(struct tn__service *service)
{
    service->renewals.survey = (struct tn__etcd_age_query){
        .ask = {.service = service, .done = on_caught_up},
        .again_at = TN_TIME_NEVER,
        .outage_at = 0, /* no leader has been seen yet */
    };
}

/* ---- Pages ----------------------------------------------------------------------------------- */

/*
 * Merge a member's reply into query->page. For each lease in the pending request, that buffer
 * holds the lowest age (time since the last renewal) reported so far. The stored ages date from
 * `told_at`, so add the time elapsed since then before comparing. A witness does not know when
 * the group had no leader, so this member's own outage is taken from its ages (X7, Y13).
 */
static void note_ages(struct tn__service *service, tn_node_id from, const struct tn__note *ages)
{
    bool is_witness = tn__roster_names_witness(tn__etcd_view(service).roster, from);
    struct tn__etcd_age_query *query = &service->renewals.survey;
    const struct tn__note page = tn__note_of(&query->page);
    tn_assert(service->now >= query->told_at);
    for (uint32_t i = 0; i < page.count; i++) {
        const struct tn__note_item kept = tn__note_item(&page, i);
        tn_time lowest = tn__time_after(kept.value, service->now - query->told_at);
        tn_time age = tn__note_item(ages, i).value;
        age = is_witness ? without_outage(service, age) : age;
        tn__note_set_value(&query->page, i, tn__smaller(lowest, age));
    }
    query->told_at = service->now;
}

/*
 * Finish one batch of leases (query->page). For each lease, store the lowest age (time since its
 * last renewal) that the queried members have reported (Y6). A leader also includes its own ages,
 * if they count (begin_page()).
 */
static void end_page(struct tn__service *service)
{
    struct tn__etcd_age_query *query = &service->renewals.survey;
    const struct tn__note page = tn__note_of(&query->page);
    bool tells = (query->told & tn__etcd_voter_bit(service, service->renewals.status.self)) != 0;
    for (uint32_t i = 0; i < page.count; i++) {
        struct tn__note_item result = tn__note_item(&page, i);
        if (tells) {
            result.value = tn__smaller(result.value, reported_age(service, result.lease));
        }
        tn__kv_set_age(service->kv, result.lease, query->gives_up ? 0 : result.value);
        query->last_lease = result.lease;
    }
    tn__buffer_free(&query->page, service->options.memory);
    query->again_at = service->now + PAGE_PAUSE_NS;
    if (tn__kv_lease_after(service->kv, query->last_lease) == 0) {
        finish_age_query(service);
    }
}

static bool is_voter_majority(const struct tn__service *service, tn_member_set voters)
{
    return tn__etcd_is_majority(service, (uint32_t)__builtin_popcount(voters));
}

/*
 * Y17: no sure majority answers. If stored ages complete a majority, begin the page again with
 * these voters, and return true. Sure voters are left out if possible, because a witness that has
 * restarted would report an age of 0.
 */
static bool fall_back_on_stored_ages(struct tn__service *service)
{
    struct tn__etcd_age_query *query = &service->renewals.survey;
    tn_member_set sources = query->with_stored_ages;
    sources |= is_voter_majority(service, sources) ? 0 : query->told;
    if (query->gives_up || !is_voter_majority(service, sources)) {
        return false;
    }
    query->sources = sources;
    query->again_at = service->now + PAGE_PAUSE_NS;
    tn__buffer_free(&query->page, service->options.memory);
    return true;
}

/*
 * A new leader asks the voters for the renewal times of one batch of leases (query->page). Finish
 * that batch and return true if a majority has reported the times, or if the leader gives up (Y7).
 * It gives up after a timeout, or if too few voters know the times to form a majority. A voter that
 * does not know them replies UNSURE. Waiting for that voter is useless, because it can learn the
 * times only from this leader, once the leader has finished all batches. The function also returns
 * true if the batch begins again, with stored ages.
 */
static bool end_page_if_answered(struct tn__service *service)
{
    struct tn__etcd_age_query *query = &service->renewals.survey;
    uint32_t voters_count = service->renewals.status.voters.count;
    uint32_t unsure_count = (uint32_t)__builtin_popcount(query->unsure);
    tn_assert(query->state == TN_AGE_QUERY_ASKS_VOTERS && unsure_count <= voters_count);
    if (!tn__etcd_is_majority(service, (uint32_t)__builtin_popcount(query->told))) {
        tn_time patience = PAGE_TIMEOUT_ELECTIONS * service->options.election_ns;
        bool is_late = service->now >= query->asked_at + patience;
        uint32_t possible_count = voters_count - unsure_count;
        if ((is_late || !tn__etcd_is_majority(service, possible_count)) &&
            fall_back_on_stored_ages(service)) {
            return true;
        }
        possible_count += (uint32_t)__builtin_popcount(query->with_stored_ages);
        query->gives_up =
            query->gives_up || is_late || !tn__etcd_is_majority(service, possible_count);
        if (!query->gives_up) {
            return false;
        }
    }
    end_page(service);
    return true;
}

/*
 * Build the next request (`page`). It lists the next batch of leases, and asks how long ago each
 * was last renewed. Returns false if no lease is left. Only the leader's answer ends an outage, so
 * a member without leases sends an empty request (Y13). It need not wait for that to become sure.
 */
static bool begin_page(struct tn__service *service)
{
    struct tn__etcd_age_query *query = &service->renewals.survey;
    bool leads = query->state == TN_AGE_QUERY_ASKS_VOTERS;
    int64_t lease = tn__kv_lease_after(service->kv, query->last_lease);
    bool needs_answer = !leads && query->last_lease == 0 && query->has_finished;
    if (lease == 0 && !needs_answer) {
        return false;
    }
    tn__note_begin(&query->page, service->options.memory,
                   leads ? TN_NOTE_ASK_VOTERS : TN_NOTE_ASK_LEADER, tn__etcd_new_question(service),
                   query->slot);
    for (uint32_t i = 0; i < TN_NOTE_ITEMS_MAX && lease != 0; i++) {
        tn__note_add(&query->page, service->options.memory,
                     (struct tn__note_item){lease, TN_TIME_NEVER});
        lease = tn__kv_lease_after(service->kv, lease);
    }
    tn_member_set self = tn__etcd_voter_bit(service, service->renewals.status.self);
    query->asked_at = query->told_at = service->now;
    query->told = leads && is_sure(service) ? self : 0; /* Y7 */
    query->told |= self & query->sources;               /* Y17 */
    query->unsure = self & ~query->told;
    query->with_stored_ages = query->sources == 0 && has_stored_ages(service) ? query->unsure : 0;
    return true;
}

/*
 * Send or resend the request for the renewal times of one batch of leases. A new leader ignores
 * such requests while it collects those times from the voters. That takes only a short time, so the
 * first retries are quick.
 */
static void send_age_query(struct tn__service *service)
{
    struct tn__etcd_age_query *query = &service->renewals.survey;
    if (query->page.length == 0 && !begin_page(service)) {
        finish_age_query(service);
        return;
    }
    query->again_at = tn__smaller(query->again_at,
                                  service->now + FIRST_PAUSE_NS + service->now - query->asked_at);
    query->again_at = tn__larger(query->again_at, service->now + tn__etcd_answer_ns(service, 0));
    if (query->state == TN_AGE_QUERY_ASKS_LEADER) {
        tn_node_id leader = tn__etcd_likely_leader(service);
        tn__etcd_send_note(service, leader != service->renewals.status.self ? leader : 0,
                           &query->page);
    } else if (!end_page_if_answered(service)) {
        tn_member_set left_out = query->sources != 0 ? ~query->sources : 0;
        tn__etcd_send_to_voters(service, query->told | query->unsure | left_out, &query->page);
    }
}

void tn__etcd_age_query_timer(struct tn__service *service)
{
    struct tn__etcd_age_query *query = &service->renewals.survey;
    bool is_idle = query->state == TN_AGE_QUERY_IDLE;
    query->again_at = is_idle ? TN_TIME_NEVER : service->now + tn__etcd_again_ns(service);
    if (query->state >= TN_AGE_QUERY_ASKS_LEADER) {
        send_age_query(service);
    }
    tn__etcd_unlock(service);
    bool reads = query->state == TN_AGE_QUERY_CATCHES_UP || query->early.length > 0;
    if (reads && query->ask.state == TN_ETCD_ASK_IDLE && service->is_open &&
        tn__etcd_read(&query->ask)) {
        on_caught_up(&query->ask, TN_ETCD_ERROR_NONE);
    }
}

void tn__etcd_take_ages(struct tn__service *service, tn_node_id from, const struct tn__note *note)
{
    struct tn__etcd_age_query *query = &service->renewals.survey;
    if (query->page.length == 0) {
        return;
    }
    const struct tn__note page = tn__note_of(&query->page);
    bool has_items = note->count == page.count;
    bool has_ages = has_items && (note->kind == TN_NOTE_AGES || query->sources != 0); /* Y17 */
    if (!tn__note_id_equal(page.id, note->id)) {                                      /* Y5 */
        return;
    }
    if (has_ages) {
        note_ages(service, from, note);
    }
    if (query->state == TN_AGE_QUERY_ASKS_VOTERS) {
        *(has_ages ? &query->told : &query->unsure) |= tn__etcd_voter_bit(service, from);
        query->with_stored_ages |= has_items && !has_ages ? tn__etcd_voter_bit(service, from) : 0;
        tn_maybe(end_page_if_answered(service));
    } else if (has_ages) {
        if (query->last_lease == 0) { /* Y13 */
            tn_time prompt_ns = PROMPT_ANSWER_NS + 2 * service->renewals.status.round_trip_ns;
            query->is_leader_prompt = service->now <= query->begun_at + prompt_ns;
        }
        end_page(service);
    }
}
