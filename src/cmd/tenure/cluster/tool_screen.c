/* The live view on a terminal: plain ANSI sequences, an alternate screen, single keys. */
#define _GNU_SOURCE
#include "cmd/tenure/cluster/tool_top.h"

#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

#include "cmd/common/cmd_table.h"
#include "cmd/tenure/cluster/tool_report.h"

#define BAR_COLUMNS 30

/* Lines of the report that are no rows of its four tables. */
#define REPORT_FRAME_LINES 10U

static struct termios before;
static struct sigaction before_suspend;
static volatile sig_atomic_t is_to_suspend;

/* ---- The terminal ---------------------------------------------------------------------------- */

static void note_suspend(int number)
{
    (void)number;
    is_to_suspend = 1;
}

/* Long lines are cut, as the terminal does not wrap them meanwhile. */
bool tn__screen_open(void)
{
    struct termios raw;
    if (!isatty(STDOUT_FILENO) || !isatty(STDIN_FILENO) || tcgetattr(STDIN_FILENO, &before) != 0) {
        return false;
    }
    if (sigaction(SIGTSTP, NULL, &before_suspend) == 0 && before_suspend.sa_handler != SIG_IGN) {
        const struct sigaction noting = {.sa_handler = note_suspend, .sa_flags = SA_RESTART};
        sigaction(SIGTSTP, &noting, NULL);
    }
    raw = before;
    raw.c_lflag &= ~(tcflag_t)(ICANON | ECHO);
    tcsetattr(STDIN_FILENO, TCSANOW, &raw);
    printf("\x1b[?1049h\x1b[?25l\x1b[?7l");
    fflush(stdout);
    return true;
}

void tn__screen_close(void)
{
    printf("\x1b[?7h\x1b[?25h\x1b[?1049l");
    fflush(stdout);
    tcsetattr(STDIN_FILENO, TCSANOW, &before);
    sigaction(SIGTSTP, &before_suspend, NULL);
}

/* Ctrl-Z: the shell gets the terminal as it was. False: the terminal is gone afterwards. */
static bool suspend(void)
{
    is_to_suspend = 0;
    tn__screen_close();
    raise(SIGTSTP);
    /* In the background this stops the program again, before it reads the shell's own settings. */
    (void)tcdrain(STDIN_FILENO);
    return tn__screen_open();
}

enum tn__top_key tn__screen_key(tn_time wait)
{
    struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};
    char key;
    int ready = is_to_suspend ? 0 : poll(&input, 1, (int)(wait / TN_MILLISECOND));
    if (is_to_suspend) {
        return suspend() ? TN_TOP_NO_KEY : TN_TOP_QUIT;
    }
    if (ready <= 0) {
        return TN_TOP_NO_KEY;
    }
    if (read(STDIN_FILENO, &key, 1) != 1) {
        return TN_TOP_QUIT;
    }
    switch (key) {
    case 'q':
    case 'Q':
        return TN_TOP_QUIT;
    case 'k':
    case 'K':
        return TN_TOP_KILL;
    case 'r':
    case 'R':
        return TN_TOP_RESTART;
    default:
        return TN_TOP_NO_KEY;
    }
}

/* ---- Drawing --------------------------------------------------------------------------------- */

/* The sequence that sets a style, or none if NO_COLOR is set. */
static const char *style(const char *sequence)
{
    const char *refusal = getenv("NO_COLOR");
    return refusal != NULL && refusal[0] != '\0' ? "" : sequence;
}

#define PLAIN style("\x1b[0m")
#define BOLD style("\x1b[1m")
#define RED style("\x1b[31m")
#define GREEN style("\x1b[32m")
#define BOLD_GREEN style("\x1b[1;32m")
#define YELLOW style("\x1b[33m")
#define GREY style("\x1b[90m")

static void draw_bar(const struct tn__top *top, const struct tn__top_node *node, FILE *out)
{
    int64_t lease = top->lease_ms > 0 ? top->lease_ms : 1;
    int64_t filled = node->remaining_ms * BAR_COLUMNS / lease;
    filled = filled < 0 ? 0 : filled > BAR_COLUMNS ? BAR_COLUMNS : filled;
    fputs(GREEN, out);
    for (int64_t i = 0; i < BAR_COLUMNS; i++) {
        fprintf(out, "%s%c", i == filled ? GREY : "", i < filled ? '#' : '.');
    }
    fprintf(out, "%s %5lld ms", PLAIN, (long long)node->remaining_ms);
}

static void draw_node(const struct tn__top *top, const struct tn__top_node *node, FILE *out)
{
    fprintf(out, "  %-12s ", node->name);
    if (!node->reachable) {
        fprintf(out, "%s%-12s%s\n", RED,
                node->named   ? "gone"
                : node->asked ? "no answer"
                              : "...",
                PLAIN);
        return;
    }
    char state[32];
    snprintf(state, sizeof(state), "%u of %u up", node->connected, node->members);
    if (node->silent_ms > 0) {
        fprintf(out, "%snot voting for %lld ms more%s", YELLOW, (long long)node->silent_ms, PLAIN);
    } else {
        fprintf(out, "%-12s", state);
    }
    if (node->owns) {
        fprintf(out, "  %sowner%s  ", BOLD, PLAIN);
        draw_bar(top, node, out);
    } else if (top->name != NULL && node->hint[0] != '\0') {
        fprintf(out, "  %sfollows %s%s", GREY, node->hint, PLAIN);
    }
    fputc('\n', out);
}

static void draw_title(const struct tn__top *top, FILE *out)
{
    fprintf(out, "%stenure%s  ", BOLD, PLAIN);
    if (top->name != NULL) {
        char name[TN_NAME_BYTES_MAX + 1]; /* the owner needs room on the same line */
        tn__cmd_visible(name, sizeof(name), top->name);
        fprintf(out, "lock %s%s%s%s: ", BOLD, name,
                strlen(top->name) > TN_NAME_BYTES_MAX ? "..." : "", PLAIN);
        if (top->owner[0] == '\0') {
            fprintf(out, "%sno owner%s", YELLOW, PLAIN);
            if (top->no_owner_reason != NULL) {
                fprintf(out, ": %s", top->no_owner_reason);
            }
        } else {
            fprintf(out, "owned by %s%s%s, fencing token %llu", BOLD_GREEN, top->owner, PLAIN,
                    (unsigned long long)top->token);
        }
    }
    fputs(top->sizes != NULL ? "\n" : "\n\n", out);
}

/* Any member serves the page, so this names the first one that answers at a TCP port. */
static void draw_status_page(const struct tn__top *top, FILE *out)
{
    for (uint32_t i = 0; i < top->tool->caller.nodes_count; i++) {
        const struct tn__http *http = &top->tool->caller.nodes[i];
        if (top->nodes[i].reachable && http->address.port != 0) {
            bool is_ipv6 = strchr(http->address.host, ':') != NULL;
            fprintf(out,
                    is_ipv6 ? "  status page: %s://[%s]:%u/\n" : "  status page: %s://%s:%u/\n",
                    http->secure ? "https" : "http", http->address.host, http->address.port);
            return;
        }
    }
}

/* The report and the events share the lines that the members leave. */
static void draw_all(const struct tn__top *top, uint32_t width, uint32_t height, FILE *out)
{
    uint32_t used =
        4 + top->tool->caller.nodes_count + (top->sizes != NULL ? REPORT_FRAME_LINES : 3);
    used += tn__tool_report_limit_lines(top->sizes);
    uint32_t left = height > used ? height - used : 0;
    uint32_t rows = top->sizes == NULL ? 0 : left / 5 > 2 ? left / 5 : 2;
    uint32_t events = left > 4 * rows ? left - 4 * rows : 1;
    draw_title(top, out);
    for (uint32_t i = 0; i < top->tool->caller.nodes_count; i++) {
        draw_node(top, &top->nodes[i], out);
    }
    fputs(top->sizes != NULL ? "  what happened\n" : "\n  what happened\n", out);
    for (uint32_t i = top->events_count > events ? top->events_count - events : 0;
         i < top->events_count; i++) {
        const char *text = top->events[i].text;
        bool is_cut = width > 20 && strlen(text) > width - 14;
        fprintf(out, "  %8.2f s  %.*s%s\n",
                (double)(top->events[i].at - top->started) / (double)TN_SECOND,
                (int)(is_cut ? width - 17 : strlen(text)), text, is_cut ? "..." : "");
    }
    fputc('\n', out);
    if (top->sizes != NULL) {
        tn__tool_report_write(top->sizes, top->activity, rows, width, out);
    } else if (top->no_report[0] != '\0') {
        tn__cmd_print(out, "  %s\n", top->no_report);
    } else {
        draw_status_page(top, out);
    }
}

void tn__screen_draw(const struct tn__top *top)
{
    uint32_t width;
    uint32_t height;
    char *text = NULL;
    size_t bytes = 0;
    (void)tn__terminal_size(&width, &height);
    FILE *out = open_memstream(&text, &bytes);
    if (out != NULL) {
        draw_all(top, width, height, out);
    }
    const char *line = out != NULL && fclose(out) == 0 ? text : "out of memory\n";
    printf("\x1b[H");
    for (uint32_t count = 1; count < height && *line != '\0'; count++) {
        size_t length = strcspn(line, "\n");
        printf("\x1b[K%.*s\n", (int)length, line);
        line += length + (line[length] == '\n');
    }
    printf("\x1b[J  %sq quit%s",
           tn__flag_given(&top->tool->options, "control")
               ? "k kill the owner   r restart a killed member   "
               : "",
           top->sizes != NULL ? "   more: tenure top --once, tenure du" : "");
    fflush(stdout);
    free(text);
}
