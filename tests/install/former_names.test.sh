#!/usr/bin/env bash
# Source that uses the C names of release c710730 compiles, as C and as C++. Each former name is the
# same field as the present one, and the structs keep the layout of release afc5a8d9. TAP.
# packages: clang
set -u
cd "${TN_SOURCE_DIR:?}" || exit 1
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
cat >"$scratch/former.c" <<'END'
#include <assert.h>
#include <stddef.h>
#include <tenure/tenure.h>

#define SAME(type, former, present) \
    static_assert(offsetof(struct type, former) == offsetof(struct type, present) && \
                  sizeof(((struct type *)0)->former) == sizeof(((struct type *)0)->present), "")

SAME(tn_lease_table_options, quarantine_ns, restart_wait_ns);
SAME(tn_lease_options, former_quarantine_ns, former_restart_wait_ns);
SAME(tn_lease_status, quarantine_end, restart_wait_end);
SAME(tn_lease_counters, quarantined, waiting);
SAME(tn_record, quarantine_ns, restart_wait_ns);
static_assert(TN_LOG_ERROR == 1 && TN_LOG_WARNING == 2, "");
static_assert(TN_LOG_INFO == 3 && TN_LOG_DEBUG == 4, "");
static_assert(sizeof(struct tn_group_options) >= 88, "");
static_assert(offsetof(struct tn_group_options, accept_loss) == 56, "");
static_assert(offsetof(struct tn_group_options, on_notice) == 64, "");

static int errors;

static void on_log(enum tn_log_level level, const char *text, void *data)
{
    errors += level == TN_LOG_ERROR && text != data;
}

int main(void)
{
    static struct tn_node_options node;
    static struct tn_group_options group;
    node.on_log = on_log;
    node.on_log(TN_LOG_ERROR, "text", NULL);
    group.quick = 1;
    group.batch_count = 8;
    group.batch_bytes = 1U << 20;
    group.batch_delay_ns = TN_MILLISECOND;
    return errors == 1 && group.accept_loss == 0 && group.on_notice == NULL ? 0 : 1;
}
END
echo "1..6"
number=0
for compiler in "gcc -x c -std=c17" "g++ -x c++ -std=c++17"; do
    number=$((number + 1))
    read -ra words <<<"$compiler"
    if "${words[@]}" -Wall -Wextra -Wpedantic -Werror -Iinclude -o "$scratch/former" \
        "$scratch/former.c" && "$scratch/former"; then
        echo "ok $number - former_names_as_${words[2]}"
    else
        echo "not ok $number - former_names_as_${words[2]}"
    fi
done

# The anonymous unions of these names must not stop a strict build.
for compiler in "gcc -x c -std=c99" "clang -x c -std=c99" "g++ -x c++ -std=c++11" \
    "clang++ -x c++ -std=c++11"; do
    number=$((number + 1))
    read -ra words <<<"$compiler"
    if ! command -v "${words[0]}" >/dev/null; then
        echo "ok $number - strict_build_with_${words[0]} # SKIP it is not installed"
    elif "${words[@]}" -Wall -Wextra -Wpedantic -Werror -Iinclude -fsyntax-only - \
        <<<"#include <tenure/tenure.h>"; then
        echo "ok $number - strict_build_with_${words[0]}"
    else
        echo "not ok $number - strict_build_with_${words[0]}"
    fi
done
