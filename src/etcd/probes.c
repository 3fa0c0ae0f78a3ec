/* See probes.h. */
#include "etcd/probes.h"

#include "base/assert.h"

struct fact_row {
    /*
     * The /readyz checks and etcd alarms that stand for this health condition. An HTTP health
     * request can list checks and alarms to exclude. If it lists one of these, the condition is
     * ignored.
     */
    uint32_t own;
    /*
     * The other /readyz checks and health endpoints that fail while this health condition holds.
     * Excluding one of these checks does not hide the condition from the rest.
     */
    uint32_t also;
};

#define FAILS_READS (TN_CHECK_SERIALIZABLE_READ | TN_CHECK_LINEARIZABLE_READ)
#define FAILS_CLIENTS (TN_PROBE_HEALTH | TN_PROBE_GRPC)
#define FAILS_MEMBER (FAILS_CLIENTS | TN_PROBE_ERRORS | TN_PROBE_NOT_READY)
#define FAILS_ITSELF (FAILS_MEMBER | TN_PROBE_OWN_HEALTH)

static const struct fact_row fact_rows[TN_FACTS_END] = {
    [TN_FACT_JOINING] = {TN_CHECK_NODE, FAILS_ITSELF | TN_PROBE_CHECKS},
    [TN_FACT_FAILED] = {TN_CHECK_NODE,
                        FAILS_ITSELF | FAILS_READS | TN_CHECK_STORE | TN_PROBE_LIVEZ},
    [TN_FACT_HALTED] = {TN_CHECK_STORE, FAILS_ITSELF | FAILS_READS},
    [TN_FACT_OUT_OF_DATE] = {TN_CHECK_LATEST_DATA, FAILS_ITSELF | TN_CHECK_LINEARIZABLE_READ},
    [TN_FACT_NO_MAJORITY] = {TN_CHECK_MAJORITY | TN_CHECK_LINEARIZABLE_READ,
                             FAILS_CLIENTS | TN_PROBE_NOT_READY},
    [TN_FACT_RESTART_WAIT] = {TN_CHECK_RESTART_WAIT, FAILS_CLIENTS | TN_PROBE_NOT_READY},
    [TN_FACT_IDLE_WAIT] = {TN_CHECK_RESTART_WAIT, TN_PROBE_NOT_READY},
    [TN_FACT_LONE_IDLE_WAIT] = {0, TN_PROBE_NOT_READY},
    [TN_FACT_NODE_FILE] = {TN_CHECK_DATA_DIR, FAILS_ITSELF},
    [TN_FACT_CORRUPT] = {TN_CHECK_DATA_CORRUPTION | TN_ALARM_CORRUPT,
                         FAILS_CLIENTS | FAILS_READS | TN_PROBE_OWN_HEALTH | TN_PROBE_ERRORS},
    [TN_FACT_NOSPACE] = {TN_ALARM_NOSPACE, TN_PROBE_HEALTH | TN_PROBE_OWN_HEALTH | TN_PROBE_ERRORS},
    [TN_FACT_DISK_FAULT] = {TN_CHECK_STORE, FAILS_MEMBER},
    [TN_FACT_DISK_FULL] = {TN_CHECK_STORE, FAILS_MEMBER},
    [TN_FACT_STUCK] = {TN_CHECK_STORE, FAILS_MEMBER},
    [TN_FACT_CATCHING_UP] = {TN_CHECK_STORE, FAILS_CLIENTS | FAILS_READS | TN_PROBE_ERRORS},
    [TN_FACT_NO_LEADER] = {TN_CHECK_STORE | TN_CHECK_LINEARIZABLE_READ,
                           FAILS_CLIENTS | TN_PROBE_ERRORS},
    [TN_FACT_NO_LEADER_YET] = {0, TN_PROBE_ERRORS},
    [TN_FACT_NOTHING_COMMITS] = {TN_CHECK_STORE, FAILS_CLIENTS | TN_PROBE_ERRORS},
    [TN_FACT_UNSURE] = {TN_CHECK_STORE, TN_PROBE_NOT_READY},
    [TN_FACT_NO_READ] = {TN_CHECK_LINEARIZABLE_READ, TN_PROBE_HEALTH},
    [TN_FACT_LACKS_VOTE] = {TN_CHECK_VOTE | TN_CHECK_NON_LEARNER, FAILS_CLIENTS},
    [TN_FACT_NO_VOTER] = {TN_CHECK_NON_LEARNER, 0},
};

const char *tn__verdict_name(enum tn__verdict verdict)
{
    return verdict == TN_VERDICT_OK ? "ok" : verdict == TN_VERDICT_WARNING ? "warning" : "failing";
}

const char *tn__fact_name(enum tn__fact fact)
{
    static const char names[TN_FACTS_END][20] = {
        [TN_FACT_JOINING] = "joining",
        [TN_FACT_FAILED] = "failed",
        [TN_FACT_HALTED] = "halted",
        [TN_FACT_OUT_OF_DATE] = "out_of_date",
        [TN_FACT_NO_MAJORITY] = "no_majority",
        [TN_FACT_RESTART_WAIT] = "restart_wait",
        [TN_FACT_IDLE_WAIT] = "restart_wait_unused",
        [TN_FACT_LONE_IDLE_WAIT] = "restart_wait_alone",
        [TN_FACT_NODE_FILE] = "node_file",
        [TN_FACT_CORRUPT] = "alarm_corrupt",
        [TN_FACT_NOSPACE] = "alarm_nospace",
        [TN_FACT_DISK_FAULT] = "disk_fault",
        [TN_FACT_DISK_FULL] = "disk_full",
        [TN_FACT_STUCK] = "stuck",
        [TN_FACT_CATCHING_UP] = "catching_up",
        [TN_FACT_NO_LEADER] = "no_leader",
        [TN_FACT_NO_LEADER_YET] = "store_unused",
        [TN_FACT_NOTHING_COMMITS] = "nothing_commits",
        [TN_FACT_UNSURE] = "lease_ages_unknown",
        [TN_FACT_NO_READ] = "read_fails",
        [TN_FACT_LACKS_VOTE] = "lacks_vote",
        [TN_FACT_NO_VOTER] = "no_voter",
        [TN_FACT_OTHER_CLUSTER] = "other_cluster",
        [TN_FACT_LEADERLESS_LOG] = "leaderless_log",
        [TN_FACT_NO_COPY] = "no_copy",
        [TN_FACT_DISK_LOW] = "disk_low",
        [TN_FACT_DROPS_WRITES] = "drops_writes",
        [TN_FACT_ISOLATED] = "isolated",
        [TN_FACT_ONE_COPY] = "one_copy",
        [TN_FACT_OBSTACLE] = "obstacle",
        [TN_FACT_MEMBER_AWAY] = "member_away",
        [TN_FACT_MEMBER_TROUBLE] = "member_trouble",
        [TN_FACT_DISK_SMALL] = "disk_small",
        [TN_FACT_BACKUP] = "backup",
        [TN_FACT_CERTIFICATE] = "certificate",
        [TN_FACT_AUDIT_LOG] = "audit_log",
    };
    tn_assert(fact < TN_FACTS_END && names[fact][0] != '\0');
    return names[fact];
}

enum tn__verdict tn__fact_verdict(enum tn__fact fact)
{
    return tn__fact_fails(fact, TN_PROBE_READYZ | TN_PROBE_HEALTH, 0)  ? TN_VERDICT_FAILING
           : fact == TN_FACT_NO_LEADER_YET || fact == TN_FACT_NO_VOTER ? TN_VERDICT_OK
                                                                       : TN_VERDICT_WARNING;
}

enum tn__verdict tn__health_verdict(const struct tn__facts *facts)
{
    enum tn__verdict worst = TN_VERDICT_OK;
    for (enum tn__fact fact = 0; fact < TN_FACTS_END; fact++) {
        if (facts->reasons[fact] != NULL && tn__fact_verdict(fact) > worst) {
            worst = tn__fact_verdict(fact);
        }
    }
    return worst;
}

const char *tn__probe_name(uint32_t probe)
{
    static const char *const names[] = {
        "node",        "latest-data", "majority",        "restart-wait",      "data-dir",
        "store",       "vote",        "data_corruption", "serializable_read", "linearizable_read",
        "non_learner", "CORRUPT",     "NOSPACE",
    };
    for (uint32_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        if (probe == 1U << i) {
            return names[i];
        }
    }
    return NULL;
}

bool tn__fact_fails(enum tn__fact fact, uint32_t probes, uint32_t excluded)
{
    tn_assert(fact < TN_FACTS_END);
    const struct fact_row *row = &fact_rows[fact];
    return (row->own & excluded) == 0 && ((row->own | row->also) & probes & ~excluded) != 0;
}

const char *tn__probe_fault(const struct tn__facts *facts, uint32_t probes, uint32_t excluded)
{
    for (enum tn__fact fact = 0; fact < TN_FACTS_END; fact++) {
        if (facts->reasons[fact] != NULL && tn__fact_fails(fact, probes, excluded)) {
            return facts->reasons[fact];
        }
    }
    return NULL;
}

void tn__probe_list(const struct tn__facts *facts, uint32_t checks, uint32_t excluded,
                    struct tn__text *text)
{
    /*
     * While the node is not a member yet, every check fails with the same long reason. So that
     * reason is printed only for the first check, and the later ones refer to that check.
     */
    const char *joining = facts->reasons[TN_FACT_JOINING];
    const char *first = NULL; /* name of the check for which `joining` was printed */
    for (uint32_t check = 1; check <= TN_PROBE_CHECKS; check <<= 1) {
        const char *fault = tn__probe_fault(facts, check, excluded);
        if ((check & checks & ~excluded) == 0) {
            continue;
        }
        if (fault == NULL) {
            tn__text_add(text, "[+]%s ok\n", tn__probe_name(check));
        } else if (fault == joining && first != NULL) {
            tn__text_add(text, "[-]%s failed: see %s\n", tn__probe_name(check), first);
        } else {
            tn__text_add(text, "[-]%s failed: %.900s\n", tn__probe_name(check), fault);
            first = fault == joining ? tn__probe_name(check) : first;
        }
    }
}

tn_time tn__commit_watch_look(struct tn__commit_watch *watch, const struct tn_log_status *log,
                              bool has_calls, tn_time now)
{
    if (log->leader == 0 || log->promise.token != watch->token) {
        watch->awaited = 0;
        watch->since = 0;
    } else if (log->proposed > watch->proposed) {
        watch->awaited = log->proposed;
    }
    bool leads = log->able != 0;
    bool lacks_votes =
        leads && 2 * __builtin_popcount(log->able & log->voters) <= __builtin_popcount(log->voters);
    bool waits = has_calls || lacks_votes || watch->awaited > log->committed;
    if (!waits || log->leader == 0) {
        watch->since = 0;
    } else if (watch->since == 0 || log->committed != watch->committed) {
        watch->since = now;
    }
    watch->token = log->promise.token;
    watch->proposed = log->proposed;
    watch->committed = log->committed;
    return watch->since != 0 ? now - watch->since : 0;
}
