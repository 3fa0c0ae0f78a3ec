/* A failed cmocka assertion does not return. cmocka's header does not declare that, so clang's
 * analyzer follows impossible paths. Include this before other headers that use the assertion. */
#ifndef TN_SUPPORT_ENDING_ASSERTS_H
#define TN_SUPPORT_ENDING_ASSERTS_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#ifdef __clang_analyzer__
#undef assert_int_equal
#define assert_int_equal(a, b) ((uintmax_t)(a) == (uintmax_t)(b) ? (void)0 : __builtin_trap())
#endif

#endif
