/* See rare_states.h. */
#include "sim/rare_states.h"

const struct tn__rare_state tn__change_states[TN_CHANGES_COUNT] = {
#define TN_CHANGE_STATE(name, scope, floor, sentence) {sentence, TN_SCOPE_##scope, floor},
    TN_CHANGE_TABLE(TN_CHANGE_STATE)
#undef TN_CHANGE_STATE
};
