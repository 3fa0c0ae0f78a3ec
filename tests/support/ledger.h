/* A small state machine, in memory or in files, into which a fault can be planted.
 *
 * A value is two bytes: an account below LEDGER_ACCOUNTS, and an amount to add. The amount 0 closes
 * the account. The result is the balance, as a uint64_t. Each commit writes the file "ledger". */
#ifndef TN_TESTS_LEDGER_H
#define TN_TESTS_LEDGER_H

#include <tenure/sim.h>

#define LEDGER_ACCOUNTS 8U

enum ledger_fault {
    LEDGER_SOUND = 0,
    LEDGER_NANOSECONDS,
    LEDGER_SECONDS,
    LEDGER_PROCESS,
    LEDGER_PROPOSER,
    LEDGER_ADDRESS,
    LEDGER_GLOBAL,
    LEDGER_SAVE_FORGETS,
    LEDGER_SAVE_FORGETS_UNSEEN, /* the digest forgets the field too */
    LEDGER_LOAD_MERGES,
    LEDGER_RETRY_AFTER_CHANGE,
    LEDGER_INVARIANT,
    LEDGER_DIGEST_CONSTANT,
    LEDGER_COVERED_AHEAD, /* from here on the machine has files */
    LEDGER_COVERED_STUCK,
    LEDGER_SLOT_APART,
    LEDGER_PINNED_CHANGES,
    LEDGER_LOAD_FILES_MERGES,
    LEDGER_FAULTS_END,
};

struct ledger_state {
    uint64_t balances[LEDGER_ACCOUNTS]; /* 0: closed */
    /* Accounts closed so far; each tenth closing opens account 0. */
    uint64_t closings;
    uint64_t slot; /* the slot of the last value, as stored in the file */
};

struct ledger {
    enum ledger_fault fault;
    struct ledger_state state;
    uint64_t commits;
    uint64_t first_slot; /* the file's slot when it was opened or loaded */
    char directory[512];
};

/* The functions take a struct ledger. */
struct tn_state_machine ledger_machine(bool has_files);

/* Read the file in `directory`, if there is one. False: it can't be read. */
bool ledger_open(struct ledger *ledger, enum ledger_fault fault, const char *directory);

/* tn_sim_run() for the machine with this fault, with the numbers and `directory` of `options`. */
int ledger_simulate(enum ledger_fault fault, bool has_files, struct tn_sim_options options,
                    struct tn_sim_report *report);

#endif
