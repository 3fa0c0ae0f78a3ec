/* See stated_version.h. */
#include "node/etcd/stated_version.h"

#include <string.h>

/* Skip the one to three digits at the start of `text`. Returns NULL if it starts with no digit. */
static const char *skip_version_number(const char *text)
{
    size_t count = 0;
    while (count < 3 && text[count] >= '0' && text[count] <= '9') {
        count++;
    }
    return count > 0 ? text + count : NULL;
}

bool tn__etcd_version_parse(struct tn__etcd_version *version, const char *text)
{
    text = text != NULL ? text : TN_ETCD_VERSION;
    const char *dot = text[0] == '3' && text[1] == '.' ? skip_version_number(text + 2) : NULL;
    const char *end = dot != NULL && *dot == '.' ? skip_version_number(dot + 1) : NULL;
    if (end == NULL || *end != '\0') {
        return false;
    }
    memset(version, 0, sizeof(*version));
    memcpy(version->server, text, (size_t)(end - text));
    memcpy(version->cluster, text, (size_t)(dot - text));
    memcpy(version->storage, text, (size_t)(dot - text));
    memcpy(version->storage + (dot - text), ".0", sizeof(".0"));
    return true;
}
