/* The inside of the scenario player, for its own files only.
 *
 *   scenario.c           a file: its stanzas, the words of a command, the table of verbs, what is
 *                        printed, the judges
 *   scenario_text.c      how the story writes ballots, values, times and messages
 *   scenario_tell.c      what happens in the simulated world, as lines and as a drawing
 *   scenario_explain.c   the same as steps, with one sentence each
 *   scenario_notes.c     the lines that --explain prints in addition to the steps
 *   scenario_json.c      the steps and the last state, for the playground
 *   scenario_network.c   verbs for messages: deliver, drop, hold, split ...
 *   scenario_nodes.c     verbs that make and move the nodes: cluster, advance, crash, disk ...
 *   scenario_members.c   verbs that change the members: join, remove, place, members
 *   scenario_clients.c   verbs that ask the nodes: acquire, propose, read, status, show ... */
#ifndef TN_SIM_SCENARIO_INTERNAL_H
#define TN_SIM_SCENARIO_INTERNAL_H

#include "paxos/lease/lease_acceptor.h"
#include "sim/judges/lease_judge.h"
#include "sim/judges/log_judge.h"
#include "sim/scenario/scenario.h"

#define TN__STORY_WORDS_MAX 24U
#define TN__STORY_RUNS_MAX 64U     /* starts of one node that can be told apart */
#define TN__STORY_PHRASES_MAX 256U /* far more than a line has */
#define TN__STORY_PHRASE_BYTES 400U

struct tn__story_word {
    const char *key;
    const char *value; /* NULL: a bare word */
    bool used;
};

struct tn__story_node {
    uint64_t runs[TN__STORY_RUNS_MAX]; /* restart words, in order of starts */
    uint32_t runs_count;
    tn_member_set cut;   /* the nodes that its messages do not reach */
    bool disk_waits;     /* writes end by a command of the story */
    bool disk_lies;      /* they are called durable, and are not */
    bool executor_waits; /* executions begin by a command of the story */
    bool got_prepare;    /* the last message of the log that it has received is a Prepare */
    uint32_t arrived;    /* the `arrow` of the message that has arrived in this turn; 0: none */
    uint32_t state;      /* enum tn_log_state, as it was noted last */
    uint64_t voted;      /* the last slot of an Accepted that has arrived in this turn; 0: none */
    tn_time failed_at;   /* when its last attempt to get the lease failed; 0: one has begun since */
    struct tn_message asked;       /* its last Prepare or Accept of the lease */
    tn_time asked_at;              /* when that was first sent */
    struct tn_log_ballot prepared; /* of its last Prepare of the log */
    tn_time prepared_at;           /* when that was first sent */
    struct tn_ballot expired;      /* the expired grant that it held before this lease event */
    const char *occasion;          /* that event, in words; NULL: there is nothing to note */

    uint32_t bars[TN_SEQUENCE_BARS_END]; /* of the drawing, by kind: its number + 1; 0: none */
    char role[80];                       /* in the log, as it was printed last */
    struct tn_lease_counters lease;      /* after its last turn */
    struct tn_log_counters log;
};

/* Of all that happens in one step, the weightiest gets the sentence. */
enum tn__story_weight {
    TN__STORY_NOTHING = 0,
    TN__STORY_ARRIVAL, /* a message arrives without a visible effect, or is lost */
    TN__STORY_DETAIL,
    TN__STORY_ANSWER,
    TN__STORY_REFUSAL,
    TN__STORY_REQUEST,
    TN__STORY_DECISION, /* an owner, a commit, the end of a lease */
    TN__STORY_COMMAND,  /* what the story does to the nodes */
};

/* The sentence of the step under way. */
struct tn__story_draft {
    enum tn__story_weight weight;
    const char *rule;
    tn_member_set nodes; /* its subject; 0: the text is a whole sentence */
    uint32_t lost;       /* messages */
    bool is_idle;        /* only time has passed, which --explain shows by the next step's time */
    char text[TN__STORY_PHRASE_BYTES];
};

struct tn__story_step {
    uint32_t command; /* its index in story->commands */
    uint32_t part;    /* steps= with this number ends the command here; 0: the command has ended */
    uint32_t violations; /* found until its end */
    tn_time at;          /* since the story began */
    const char *rule;
    char sentence[TN__STORY_PHRASE_BYTES];
};

struct tn__story {
    struct tn__scenario_result *result;
    struct tn__sequence *sequence;

    char command[TN_SCENARIO_COMMAND_BYTES_MAX]; /* the one at hand, cut into words */
    const char *verb;
    struct tn__story_word words[TN__STORY_WORDS_MAX];
    uint32_t words_count;
    bool wrong;    /* it cannot be done, and an error was printed */
    uint32_t node; /* the node that the command or a line is about */
    char phrases[TN__STORY_PHRASES_MAX][TN__STORY_PHRASE_BYTES]; /* used in turn */
    uint32_t phrases_count;

    struct tn__growing_text out; /* what the command has printed */
    size_t messages_begin;       /* its last line of messages, to which receivers can be added */
    size_t messages_end;
    uint32_t messages_from;
    tn_member_set messages_to;
    char messages_text[TN__STORY_PHRASE_BYTES];

    struct tn__growing_text commands; /* all so far, a line each */
    struct tn__growing_text error;    /* the first command that was refused, and why */
    struct tn__growing_text notes;    /* to be printed after the step under way */
    struct tn__growing_text answer;   /* the file's lines `# answer:` */
    struct tn__story_draft draft;
    struct tn__story_step *steps;
    uint32_t steps_count;
    uint32_t steps_made; /* by the command at hand */
    uint32_t steps_most; /* its word steps= */
    bool rests;          /* its last step was that nothing happens */

    uint32_t nodes_count; /* 0: no cluster yet */
    bool has_leases;
    bool has_log;
    bool has_changes; /* of its members: messages arrive by themselves, and are not told */
    bool muted;       /* what happens is not the point of the story */
    uint32_t awaited; /* deliver nothing more when this node owns the lease: its id; 0: no node */
    tn_time zero;     /* when the story begins, real time */
    tn_time row_at;   /* when the last row of the drawing began */
    tn_time latency;  /* network latency=; 0: manual */
    const char *name; /* of the lease */

    struct tn__world *world;
    struct tn__lease_judge *lease_judge;
    struct tn__log_judge *judge;
    uint32_t judged; /* violations that were printed */
    struct tn__story_node nodes[TN_PROCESSES_MAX];
    struct tn_log_entry read[TN_LOG_RUN_MAX]; /* of the frame that was read last */
    const uint8_t *payloads[TN_LOG_RUN_MAX];
    struct tn__wal_slots slots; /* of the disk that is shown */
};

/* The node that a verb or a line is about. */
#define HERE (&story->nodes[story->node])

/* ---- scenario.c ------------------------------------------------------------------------------ */

/* Play a file into `result`. The caller frees the story. */
struct tn__story *tn__story_play(const char *text, struct tn__scenario_result *result);
void tn__story_free(struct tn__story *story);
/* Is this violation the first one of its rule? A broken rule is often broken again and again. */
bool tn__story_is_first(const struct tn__violations *found, uint32_t index);

/* A line of output. */
#define PRINT(format, ...) tn__growing_add(&story->out, format "\n", __VA_ARGS__)
/* What is wrong with the command. */
#define REFUSE(...) tn__story_refuse(story, PHRASE(__VA_ARGS__))
void tn__story_refuse(struct tn__story *story, const char *why);

/* Is the bare word there? */
bool tn__story_has(struct tn__story *story, const char *word);
/* The value of key=value, or `missing`; of key NULL: the next bare word. If the value is none of
 * its sort, story->wrong is set. A span is "2s", "1.5s" or "500ms"; a list of nodes is "1,3,5". */
const char *tn__story_value(struct tn__story *story, const char *key, const char *missing);
tn_time tn__story_span(struct tn__story *story, const char *key, tn_time missing);
uint64_t tn__story_number(struct tn__story *story, const char *key, uint64_t most,
                          uint64_t missing);
tn_member_set tn__story_nodes(struct tn__story *story, const char *key, tn_member_set missing);

/* ---- scenario_text.c ------------------------------------------------------------------------- */

/* Phrases of a line, which live until the line is printed. */
const char *tn__story_phrase(struct tn__story *story, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
const char *tn__story_token(struct tn__story *story, uint64_t counter);
const char *tn__story_ballot(struct tn__story *story, struct tn_ballot ballot);
const char *tn__story_log_ballot(struct tn__story *story, struct tn_log_ballot ballot);
const char *tn__story_seconds(struct tn__story *story, tn_time span);
/* A time of the clock of story->node, as real time since the story began. */
const char *tn__story_when(struct tn__story *story, tn_time local);
const char *tn__story_members(struct tn__story *story, tn_member_set members);
/* "3", "3..5" */
const char *tn__story_range(struct tn__story *story, uint64_t first, uint64_t last);
/* "a", "no-op", "voters {1,4,5}" */
const char *tn__story_content(struct tn__story *story, const struct tn_log_value *value);
/* "1:a, 2:b", or "2..9" when that would be long; with their ballots "1:a (7.1.1)". */
const char *tn__story_entries(struct tn__story *story, const struct tn_log_entry *entries,
                              uint32_t count, bool ballots);
/* The value that was proposed as the command of this name. */
const char *tn__story_called(struct tn__story *story, uint64_t name);
#define PHRASE(...) tn__story_phrase(story, __VA_ARGS__)
#define NUMBER(number) ((unsigned long long)(number))
#define TOKEN(counter) tn__story_token(story, counter)
#define BALLOT(ballot)                                                                             \
    _Generic((ballot), struct tn_ballot                                                            \
             : tn__story_ballot, default                                                           \
             : tn__story_log_ballot)(story, ballot)
#define SECONDS(span) tn__story_seconds(story, span)
#define WHEN(local) tn__story_when(story, local)
#define MEMBERS(members) tn__story_members(story, members)
#define RANGE(first, last) tn__story_range(story, first, last)

/* The kind of a message: "accept". */
const char *tn__story_kind(const struct tn__world_frame *frame);
/* The message in a frame of a log; its entries are in story->read. False: it is damaged. */
bool tn__story_read(struct tn__story *story, const struct tn__world_frame *frame,
                    struct tn_log_message *log);
/* A message: "accept 7.1.1 1:a". NULL: it has no news. */
const char *tn__story_label(struct tn__story *story, const struct tn__world_frame *frame);

/* ---- scenario_tell.c ------------------------------------------------------------------------- */

/* What story->node does: a line that begins with the node, and words beside its lifeline. */
#define SAY(...) tn__story_tell(story, TN_SEQUENCE_SAID, PHRASE(__VA_ARGS__))
#define GAIN(...) tn__story_tell(story, TN_SEQUENCE_GAINED, PHRASE(__VA_ARGS__))
#define LOSE(...) tn__story_tell(story, TN_SEQUENCE_REFUSED, PHRASE(__VA_ARGS__))
void tn__story_tell(struct tn__story *story, enum tn__sequence_mark kind, const char *text);
/* A message: what becomes of it, or "" when it is sent. Equal lines to several nodes become one. */
void tn__story_tell_message(struct tn__story *story, const struct tn__world_frame *frame,
                            const char *fate);
/* Draw and print a message that leaves. */
void tn__story_tell_sent(struct tn__story *story, struct tn__world_frame *frame);
/* Begin a row of the drawing. */
void tn__story_row(struct tn__story *story);
/* A bar at story->node takes the place of another of its kind. `until`: on the node's clock; 0: the
 * other ends, and that is all. */
void tn__story_bar(struct tn__story *story, enum tn__sequence_bar kind, uint32_t actor,
                   tn_time until);
/* What story->node knows of the lease: "OWNER until 2.000, token 1.1, epoch 1". */
struct tn_lease_view tn__story_view(const struct tn__story *story, uint32_t node);
const char *tn__story_owner(struct tn__story *story);
/* What it is in its log: "active under 7.1.1". */
const char *tn__story_role(struct tn__story *story, const struct tn_log_status *status);
/* The story's observer of the world. */
tn__see tn__story_see;

/* ---- scenario_explain.c ---------------------------------------------------------------------- */

/* Offer a sentence about story->node for the step under way, without its subject. Nodes with equal
 * texts share a sentence, so "~" stands for the "s" of a verb: "promise~ ballot 1.1". */
#define EXPLAIN(weight, rule, ...)                                                                 \
    tn__story_explain(story, TN__STORY_##weight, rule, 1U << story->node, PHRASE(__VA_ARGS__))
/* A whole sentence about what a command does. */
#define NARRATE(rule, ...) tn__story_explain(story, TN__STORY_COMMAND, rule, 0, PHRASE(__VA_ARGS__))
/* The rule for a cluster that has only leases, or that for one with a log. */
#define RULE(of_lease, of_log) (story->has_log ? (of_log) : (of_lease))
void tn__story_explain(struct tn__story *story, enum tn__story_weight weight, const char *rule,
                       tn_member_set nodes, const char *text);
/* Offer the sentence that only time has passed, until `at` on the simulator's clock. */
void tn__story_explain_idle(struct tn__story *story, tn_time at);
/* Offer the sentence for what has happened at story->node. */
void tn__story_explain_sight(struct tn__story *story, const struct tn__sight *sight);
/* What story->node has promised and granted for the story's name. It is up, and has leases. */
struct tn__lease_acceptor tn__story_acceptor(const struct tn__story *story);
/* As tn__world_step(). The end of a grant is no event of the world, but it stops there, too. */
bool tn__story_next_instant(struct tn__story *story, tn_time until);
/* "node 1", "nodes 1, 2 and 4" */
const char *tn__story_names(struct tn__story *story, tn_member_set nodes);
/* `"a" in slot 1 and "b" in slot 2`. More than three: `slots 2 to 8`. */
const char *tn__story_values(struct tn__story *story, const struct tn_log_entry *entries,
                             uint32_t count);
/* End the step under way. False: nothing has happened in it, so it goes on. */
bool tn__story_step(struct tn__story *story);
/* Has the command made as many steps as its word steps= allows? */
static inline bool tn__story_stops(const struct tn__story *story)
{
    return story->steps_made >= story->steps_most;
}

/* ---- scenario_notes.c ------------------------------------------------------------------------ */

/* Add a note about story->node, without its subject. */
#define NOTE(...) tn__story_note(story, PHRASE(__VA_ARGS__))
void tn__story_note(struct tn__story *story, const char *text);
/* Add the notes for what has happened at story->node. */
void tn__story_note_sight(struct tn__story *story, const struct tn__sight *sight);
/* Note which owner of the lease story->node knows. */
void tn__story_note_owner(struct tn__story *story);
/* Note the timers of story->node's lease, and the state of its log. The node is up. */
void tn__story_note_status(struct tn__story *story);
/* Note if story->node leads, and its window is full. */
void tn__story_note_window(struct tn__story *story);
/* Move the notes into the result. */
void tn__story_print_notes(struct tn__story *story);

/* ---- scenario_clients.c ---------------------------------------------------------------------- */

/* What story->node has on its disk for a slot. Valid until the next call, or tn__wal_slots_end() of
 * story->slots. False: nothing. */
bool tn__story_slot(struct tn__story *story, uint64_t slot, struct tn_log_entry *entry);

/* ---- scenario_network.c ---------------------------------------------------------------------- */

/* The world's hooks: messages and jobs wait for the story. */
struct tn__world_hooks tn__story_hooks(struct tn__story *story);
/* So much time passes, and timers fire; 0: everything happens that is due now. */
void tn__story_pass(struct tn__story *story, tn_time span);
/* The same in steps: one for each instant at which something happens. */
void tn__story_pass_in_steps(struct tn__story *story, tn_time span);
/* The words that select this message alone: "from=1 to=2 kind=accept". */
const char *tn__story_selection(struct tn__story *story, const struct tn__world_frame *frame);
/* Deliver all messages, answers included, until nothing is in flight. */
void tn__story_deliver_all(struct tn__story *story);
/* Lose the attempts of all other nodes to get a lease. */
void tn__story_drop_rivals(struct tn__story *story, uint32_t node);

/* ---- scenario_members.c ---------------------------------------------------------------------- */

/* So much time passes in a cluster that has changes, and its nodes connect by themselves. */
void tn__story_live(struct tn__story *story, tn_time span);

/* ---- The verbs: of the command, and at story->node ------------------------------------------- */

typedef void tn__story_verb(struct tn__story *story);

tn__story_verb tn__story_do_settle, tn__story_do_change, tn__story_do_split, tn__story_do_cut,
    tn__story_do_heal, tn__story_do_network, tn__story_do_run;
tn__story_verb tn__story_do_cluster, tn__story_do_advance, tn__story_do_crash, tn__story_do_restart,
    tn__story_do_pause, tn__story_do_resume, tn__story_do_disk, tn__story_do_executor,
    tn__story_do_clock, tn__story_do_tenure, tn__story_do_lead, tn__story_do_write;
tn__story_verb tn__story_do_request, tn__story_do_propose, tn__story_do_read,
    tn__story_do_reconfigure, tn__story_do_status, tn__story_do_who, tn__story_do_show;
tn__story_verb tn__story_do_join, tn__story_do_remove, tn__story_do_place, tn__story_do_members;

#endif
