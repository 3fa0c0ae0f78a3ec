/* See rare_states.h. */
#include "sim/simulation/rare_states.h"

#include "common/base/assert.h"

const struct tn__rare_state tn__change_states[TN_CHANGES_COUNT] = {
#define TN_CHANGE_STATE(name, scope, floor, sentence) {sentence, TN_SCOPE_##scope, floor},
    TN_CHANGE_TABLE(TN_CHANGE_STATE)
#undef TN_CHANGE_STATE
};

/* The linker defines these bounds of the section, if the program has it. */
extern const struct tn__mark tn__marks_begin[] __asm__("__start_tn_marks") __attribute__((weak));
extern const struct tn__mark tn__marks_end[] __asm__("__stop_tn_marks") __attribute__((weak));

uint32_t tn__marks_count(void)
{
    uintptr_t count = ((uintptr_t)tn__marks_end - (uintptr_t)tn__marks_begin) / TN_MARK_BYTES;
    tn_assert(count <= TN_MARKS_MAX);
    return (uint32_t)count;
}

const struct tn__mark *tn__mark_at(uint32_t index)
{
    tn_assert(index < tn__marks_count());
    return &tn__marks_begin[index];
}
