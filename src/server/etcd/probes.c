/* See probes.h. */
#include "server/etcd/probes.h"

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

const char *tn__probe_fault(const struct tn__health_status *conditions, uint32_t probes,
                            uint32_t excluded)
{
    enum tn__condition condition =
        tn__conditions_first_failing(tn__conditions_noted(conditions), probes, excluded);
    if (condition == TN_CONDITIONS_END) {
        return NULL;
    }
    const char *of_etcd = tn__condition_row(condition)->etcd_reason;
    return of_etcd != NULL ? of_etcd : conditions->reasons[condition];
}

void tn__probe_list(const struct tn__health_status *conditions, uint32_t checks, uint32_t excluded,
                    struct tn__text *text)
{
    /*
     * While the node is not a member yet, every check fails with the same long reason. So that
     * reason is printed only for the first check, and the later ones refer to that check.
     */
    const char *joining = conditions->reasons[TN_CONDITION_JOINING];
    const char *first = NULL; /* name of the check for which `joining` was printed */
    for (uint32_t check = 1; check <= TN_PROBE_CHECKS; check <<= 1) {
        const char *fault = tn__probe_fault(conditions, check, excluded);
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
