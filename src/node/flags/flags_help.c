/* --help: see flags_help.h. The columns are those of a narrow terminal, 80. */
#include "node/flags/flags_help.h"

#include <string.h>

#include "common/base/assert.h"

#define NAME_COLUMNS 28

static bool belongs(const struct tn__flags_program *program, const struct tn__flag *option,
                    const struct tn__flags_command *command)
{
    if (command == NULL) { /* the program: what all commands know, or all but a few */
        return option->commands == 0 || option->commands >> 63U != 0;
    }
    return option->commands == 0 || (option->commands >> (command - program->commands) & 1U) != 0;
}

/* Go to the column of the explanations, in the next line if the names have reached it. */
static void end_names(FILE *out, int printed)
{
    if (printed >= NAME_COLUMNS) {
        fputc('\n', out);
        printed = 0;
    }
    fprintf(out, "%*s", NAME_COLUMNS - printed, "");
}

static void show_option(FILE *out, const struct tn__flag *option)
{
    const char *argument = tn__flag_argument(option);
    end_names(out, fprintf(out, "  --%s%s%s", option->name, argument == NULL ? "" : " ",
                           argument == NULL ? "" : argument));
    for (const char *at = option->help; *at != '\0';) {
        size_t length = strcspn(at, "\n");
        fprintf(out, "%.*s", (int)length, at);
        at += length + (at[length] == '\n');
        if (*at != '\0') {
            fprintf(out, "\n%*s", NAME_COLUMNS, "");
        }
    }
    if (option->fallback != NULL && option->kind != TN_FLAG_SWITCH) {
        fprintf(out, " [%s]", option->fallback);
    }
    fputc('\n', out);
}

/* The options of another program. Those that only have another name here take one line. */
static void show_others(FILE *out, const struct tn__flags_program *program)
{
    fprintf(out, "\n%s", program->others);
    for (size_t i = 0; i < program->options_count; i++) {
        const struct tn__flag *option = &program->options[i];
        if (option->environment == NULL || option->refused || option->hidden || option->unused) {
            continue;
        }
        if (option->means == NULL) {
            show_option(out, option);
        } else if (strcmp(option->means, option->name) != 0) {
            fprintf(out, "  --%-48s as --%s\n", option->name, option->means);
        }
    }
}

static void show_unused(FILE *out, const struct tn__flags_program *program)
{
    fprintf(out, "\nThese options are accepted and have no effect, for the reason given:\n");
    for (size_t i = 0; i < program->options_count; i++) {
        const struct tn__flag *option = &program->options[i];
        if (option->unused && !option->hidden) {
            fprintf(out, "  --%-36s  %s\n", option->name, option->help);
        }
    }
}

/* Print the command's common options, or its own ones. Returns their number. */
static size_t show_options(FILE *out, const struct tn__flags_program *program,
                           const struct tn__flags_command *command, bool are_common)
{
    size_t count = 0;
    for (size_t i = 0; i < program->options_count; i++) {
        const struct tn__flag *option = &program->options[i];
        if (option->environment == NULL && !option->hidden && belongs(program, option, command) &&
            belongs(program, option, NULL) == are_common) {
            show_option(out, option);
            count++;
        }
    }
    return count;
}

static void show_usual_options(FILE *out, const struct tn__flags_program *program)
{
    for (const char *const *name = program->usual_options; *name != NULL; name++) {
        size_t i = 0;
        while (strcmp(program->options[i].name, *name) != 0) {
            i++;
            tn_assert(i < program->options_count);
        }
        show_option(out, &program->options[i]);
    }
}

static void show_group(FILE *out, const struct tn__flags_program *program, uint32_t group)
{
    for (size_t i = 0; i < program->commands_count; i++) {
        const struct tn__flags_command *one = &program->commands[i];
        if (one->group == group) {
            end_names(out, fprintf(out, "  %s %s", one->name, one->arguments));
            fprintf(out, "%s\n", one->help);
        }
    }
}

static void show_commands(FILE *out, const struct tn__flags_program *program)
{
    fprintf(out, "\nCommands (%s COMMAND --help shows its options):\n", program->name);
    if (program->groups == NULL) {
        show_group(out, program, 0);
        return;
    }
    for (uint32_t group = 0; program->groups[group] != NULL; group++) {
        fprintf(out, "\n%s:\n", program->groups[group]);
        show_group(out, program, group);
    }
}

/* Print the options that are in no table, and how the environment sets options. */
static void end_options(FILE *out, const struct tn__flags_program *program)
{
    if (!program->shares) {
        fprintf(out, "%-*sshow this help\n%-*sshow the version\n", NAME_COLUMNS, "  --help",
                NAME_COLUMNS, "  --version");
    }
    if (program->usual_options != NULL) {
        fprintf(out, "%-*sshow all options, also those of etcd\n", NAME_COLUMNS, "  --help-all");
    }
    if (program->environment != NULL) {
        fprintf(out,
                "\nMost options can also be set by an environment variable: %s and the name of "
                "the\noption in capitals, with _ for -.\n",
                program->environment);
    }
}

void tn__flags_help_options(FILE *out, const struct tn__flags_program *program,
                            const struct tn__flags_command *command)
{
    if (show_options(out, program, command, false) > 0) {
        fprintf(out, "\nCommon options:\n");
    }
    (void)show_options(out, program, command, true);
    end_options(out, program);
}

/* Print all that comes before the list of options. */
static void show_introduction(FILE *out, const struct tn__flags_program *program,
                              const struct tn__flags_command *command)
{
    fprintf(out, "%s: %s\n\nUsage: %s", program->name,
            command == NULL ? program->summary : command->help, program->name);
    if (command != NULL) {
        fprintf(out, " %s [OPTION...]%s%s\n", command->name, *command->arguments ? " " : "",
                command->arguments);
    } else {
        fprintf(out, "%s\n", program->commands == NULL ? " [OPTION...]" : " COMMAND [OPTION...]");
    }
    if (command == NULL && program->examples != NULL) {
        fprintf(out, "\n%s", program->examples);
    }
    if (command == NULL && program->commands != NULL) {
        show_commands(out, program);
    }
    if (command != NULL && command->example != NULL) {
        fprintf(out, "\nExample:\n  %s\n", command->example);
    }
    fprintf(out, "\nOptions:\n");
}

static void show_epilogue(FILE *out, const struct tn__flags_program *program,
                          const struct tn__flags_command *command)
{
    const char *epilogue =
        command != NULL && command->epilogue != NULL ? command->epilogue : program->epilogue;
    if (epilogue != NULL) {
        fprintf(out, "\n%s", epilogue);
    }
}

void tn__flags_help(FILE *out, const struct tn__flags_program *program,
                    const struct tn__flags_command *command)
{
    show_introduction(out, program, command);
    if (program->usual_options != NULL) {
        show_usual_options(out, program);
        end_options(out, program);
    } else {
        tn__flags_help_options(out, program, command);
    }
    show_epilogue(out, program, command);
}

void tn__flags_help_all(FILE *out, const struct tn__flags_program *program)
{
    show_introduction(out, program, NULL);
    tn__flags_help_options(out, program, NULL);
    show_others(out, program);
    show_epilogue(out, program, NULL);
    show_unused(out, program);
}
