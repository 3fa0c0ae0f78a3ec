/* tn_version() as an exported symbol, for bindings that look it up by name. C programs get the
 * inline function of tenure/version.h, so this file cannot include that header. */
#include <tenure/export.h>

TN_EXPORT const char *tn_library_version(void);
TN_EXPORT const char *tn_version(void);

const char *tn_version(void)
{
    return tn_library_version();
}
