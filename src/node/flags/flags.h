/* Flags, environment and configuration file, all from one table.
 *
 * A program describes its options once (struct tn__flag); parsing, --help, --version, the
 * environment, the keys of the configuration file and the complaints about each follow from that.
 * A value comes from, in this order: the flag, the environment, the file, the fallback. Values that
 * a stronger source hides are checked all the same.
 *
 * Write an option as `--name value` or `--name=value`, and a switch as `--name` or `--name=false`,
 * at any place before `--`. One dash does as well as two. The texts are not copied, so argv and the
 * environment must live as long as the options. Only values from the file are copied. */
#ifndef TN_FLAGS_FLAGS_H
#define TN_FLAGS_FLAGS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/flags/flag_values.h"

/* Bounds: what one command line of ours may hold. */
#define TN_FLAGS_MAX 256
#define TN_FLAG_REPEATS_MAX 32
#define TN_FLAGS_OWNED_MAX 256
#define TN_FLAGS_COMPLAINT_BYTES 1024

/* Statuses that every program shares. */
#define TN_CMD_DONE 0
#define TN_CMD_FAILED 1
#define TN_CMD_USAGE 2

enum tn__flag_kind {
    TN_FLAG_SWITCH,
    TN_FLAG_TEXT,     /* a file, unless the option has another `argument` */
    TN_FLAG_WORD,     /* tn__flag_parse_word, several by commas if it repeats */
    TN_FLAG_NUMBER,   /* least..most */
    TN_FLAG_DURATION, /* least..most nanoseconds */
    TN_FLAG_LISTEN,   /* HOST:PORT, port 0 allowed, http:// and https:// allowed before it; or
                         unix://PATH */
    TN_FLAG_CHOICE,   /* one of `choices`, separated by | */
    TN_FLAG_PEER,     /* NAME=HOST:PORT, several by commas, http:// and https:// as above */
    TN_FLAG_ENDPOINT, /* HOST:PORT, several by commas, http:// and https:// allowed before each */
    TN_FLAG_TABLE,    /* NAME=DURATION[,DURATION[,DURATION]] */
};

struct tn__flag {
    const char *name;
    const char *argument; /* as the help shows it; NULL: as usual for its kind */
    const char *fallback; /* NULL: none */
    const char *help;     /* one line or more, cut by \n */
    enum tn__flag_kind kind;
    bool repeats; /* may be given several times; in the environment, separated by white space */
    uint64_t commands; /* bits of the commands that know it; 0: all; ~BITS: all but these */
    uint64_t least;    /* of a number or duration */
    uint64_t most;     /* 0: no bound */
    const char *choices;
    /* For options of another program, in whose place this one is started. */
    const char *environment; /* the prefix of a second, weaker variable; NULL: it has none */
    const char *means;       /* it is another name of this option, which has the value */
    bool unused;             /* it is accepted and has no effect: the help says why */
    bool refused;  /* only its fallback is accepted: the help says what to do instead of others */
    bool optional; /* an empty value means that it has none */
    bool hidden;   /* the help leaves it out */
    bool has_no_variable; /* that variable is meant for another command's option of this name */
};

/* A row of a table of options. Other fields may follow the help, such as .fallback = "5s". */
#define TN_FLAG(of_kind, of_name, ...)                                                             \
    {                                                                                              \
        .kind = TN_FLAG_##of_kind, .name = (of_name), .help = __VA_ARGS__                          \
    }

struct tn__flags_command {
    const char *name;
    const char *arguments; /* "NAME [-- COMMAND...]" */
    const char *help;
    uint32_t arguments_min;
    uint32_t arguments_max;
    bool rest;            /* may be followed by `-- COMMAND...` */
    const char *epilogue; /* at the end of its --help; NULL: that of the program */
    uint32_t group;       /* index into the program's `groups` */
    const char *example;  /* a command line for its --help, or NULL */
};

struct tn__flags_program {
    const char *name;
    const char *summary;     /* what it is, one line */
    const char *environment; /* "TENURED_": the prefix of its variables */
    /* A variable with that prefix is refused if this program has no such option. NULL: none is. */
    const struct tn__flags_program *environment_owner;
    const char *others;      /* heading in --help-all for options with another prefix */
    const char *examples;    /* lines behind the usage in --help, or NULL */
    const struct tn__flag *options;
    size_t options_count;
    /* The names of the options that --help shows, NULL at the end. --help-all shows all options.
     * NULL: --help shows all, and there is no --help-all. */
    const char *const *usual_options;
    const struct tn__flags_command *commands; /* NULL: the program has none */
    size_t commands_count;
    const char *const *groups; /* headings of the commands in --help, NULL at the end; or NULL */
    bool takes_files;          /* without commands: any number of arguments */
    /* The table has only a part of the program's flags. All other words are `arguments`, with
     * --help, --version, and everything from `--` on. */
    bool shares;
    const char *epilogue; /* shown at the end of --help: statuses, files */
};

enum tn__flag_source { TN_FROM_FALLBACK, TN_FROM_FILE, TN_FROM_ENVIRONMENT, TN_FROM_FLAG };

struct tn__flag_value {
    const char *texts[TN_FLAG_REPEATS_MAX];
    uint32_t count;
    enum tn__flag_source source;
    bool is_by_other_name; /* all `texts` were given by another name of the option */
    const char *of_file; /* the file's last text, also if a stronger source hides it; NULL: none */
};

struct tn__flags {
    const struct tn__flags_program *program;
    const struct tn__flags_command *command;
    struct tn__flag_value values[TN_FLAGS_MAX];
    char **arguments; /* in the first places of argv behind the program's name */
    uint32_t arguments_count;
    char **rest; /* what follows `--`, NULL at its end */
    uint32_t rest_count;
    char *owned[TN_FLAGS_OWNED_MAX];
    uint32_t owned_count;
    char complaint[TN_FLAGS_COMPLAINT_BYTES]; /* the first thing that was wrong */
};

enum tn__flags_outcome {
    TN_FLAGS_GO_ON, /* everything is there and valid */
    TN_FLAGS_SHOWN, /* --help or --version was asked for and printed: end with status 0 */
    TN_FLAGS_WRONG, /* `complaint` has the reason: end with status 2 */
};

/* Read flags and environment. A program with a configuration file reads it next: flags_file.h. */
enum tn__flags_outcome tn__flags_read(struct tn__flags *options,
                                      const struct tn__flags_program *program, int argc,
                                      char **argv);

void tn__flags_free(struct tn__flags *options);

/* Keep a message about wrong options, unless there is one already. Returns false. */
__attribute__((format(printf, 2, 3))) bool tn__flags_refuse(struct tn__flags *options,
                                                            const char *format, ...);

/* Print the complaint and how to get help; returns status 2. */
int tn__flags_complain(const struct tn__flags *options);

/* The number-th variable of the environment ("TENURED_PEER=...") that has the program's prefix and
 * is no option: a typing error, most likely. NULL after the last. Kubernetes and Docker set
 * variables with _SERVICE_ and _PORT for a service that is called like the program; they don't
 * count. */
const char *tn__flags_unknown_variable(const struct tn__flags_program *program, uint32_t number);

/* Enter a value from some source; `origin` names it in complaints ("--lease", "a.yaml:3: lease").
 * For cmd_config; false with `complaint` filled. */
bool tn__flags_enter(struct tn__flags *options, size_t index, enum tn__flag_source source,
                     const char *origin, const char *text, bool copy);

/* What the help calls the option's argument; NULL for a switch. */
const char *tn__flag_argument(const struct tn__flag *option);

/* The index of an option by its name; options_count when there is none. */
size_t tn__flags_find(const struct tn__flags *options, const char *name);

/* Was it given by flag, environment or file? With another name of an option: by that name? */
bool tn__flag_given(const struct tn__flags *options, const char *name);

/* Was the value that counts given only by another name of this option? */
bool tn__flag_is_by_other_name(const struct tn__flags *options, const char *name);

/* Where the value comes from. */
enum tn__flag_source tn__flag_source(const struct tn__flags *options, const char *name);

/* What the configuration file says, even if it is overridden. NULL: nothing. */
const char *tn__flag_text_of_file(const struct tn__flags *options, const char *name);

/* The value: checked when read, so these cannot fail. NULL or 0 without value and fallback. */
const char *tn__flag_text(const struct tn__flags *options, const char *name);
bool tn__flag_switch(const struct tn__flags *options, const char *name);
uint64_t tn__flag_number(const struct tn__flags *options, const char *name);
tn_time tn__flag_duration(const struct tn__flags *options, const char *name);

/* Copy an item, counted from 0, of an option that takes several, by repetition or by commas. False:
 * there are no more. */
bool tn__flag_item(const struct tn__flags *options, const char *name, uint32_t number, char *item,
                   size_t item_size);

#endif
