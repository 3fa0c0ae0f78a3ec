#define _GNU_SOURCE
#include "request.h"

#include <endian.h>
#include <sqlite3.h>
#include <string.h>
#include <time.h>

struct header {
    uint64_t time_ms;
    uint64_t seed;
};

struct request request_make(const char *sql)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    struct request request = {.sql = sql};
    request.time_ms = (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
    sqlite3_randomness(sizeof(request.seed), &request.seed);
    return request;
}

size_t request_size(const struct request *request)
{
    return sizeof(struct header) + strlen(request->sql) + 1;
}

void request_encode(const struct request *request, void *value)
{
    struct header header = {htobe64((uint64_t)request->time_ms), htobe64(request->seed)};
    memcpy(value, &header, sizeof(header));
    memcpy((char *)value + sizeof(header), request->sql, strlen(request->sql) + 1);
}

bool request_decode(struct request *request, const void *value, size_t size)
{
    const char *bytes = value;
    struct header header;
    if (size <= sizeof(header) || bytes[size - 1] != '\0') {
        return false;
    }
    memcpy(&header, bytes, sizeof(header));
    request->time_ms = (int64_t)be64toh(header.time_ms);
    request->seed = be64toh(header.seed);
    request->sql = bytes + sizeof(header);
    return true;
}
