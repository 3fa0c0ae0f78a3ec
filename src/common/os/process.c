/* What the operating system counts of this process: see process.h. All is read from /proc/self. */
#define _GNU_SOURCE
#include "common/os/process.h"

#include <dirent.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#include "common/os/clock.h"

/* Fields of /proc/self/stat behind the program's name, from 0 on: see proc(5). */
enum stat_field {
    STAT_USER_TICKS = 11,
    STAT_SYSTEM_TICKS = 12,
    STAT_START_TICKS = 19,
    STAT_MEMORY_BYTES = 20,
    STAT_RESIDENT_PAGES = 21,
    STAT_FIELDS = 22,
};

static void read_stat(uint64_t fields[STAT_FIELDS])
{
    char line[1024];
    memset(fields, 0, STAT_FIELDS * sizeof(fields[0]));
    FILE *file = fopen("/proc/self/stat", "re");
    if (file == NULL) {
        return;
    }
    size_t length = fread(line, 1, sizeof(line) - 1, file);
    fclose(file);
    line[length] = '\0';
    const char *at = strrchr(line, ')'); /* the name may have anything in it */
    for (uint32_t i = 0; i < STAT_FIELDS && at != NULL; i++) {
        at = strchr(at + 1, ' ');
        unsigned long long value = 0;
        if (at != NULL && sscanf(at + 1, "%llu", &value) == 1) {
            fields[i] = value;
        }
    }
}

static tn_time ticks_to_ns(uint64_t ticks)
{
    return ticks * (TN_SECOND / (tn_time)sysconf(_SC_CLK_TCK));
}

static uint64_t count_files(void)
{
    uint64_t count = 0;
    DIR *folder = opendir("/proc/self/fd");
    if (folder == NULL) {
        return 0;
    }
    while (readdir(folder) != NULL) {
        count++;
    }
    closedir(folder);
    return count - 3; /* two dots, and the folder itself */
}

void tn__process_look_quickly(struct tn__process_usage *usage)
{
    uint64_t fields[STAT_FIELDS];
    struct rlimit files;
    read_stat(fields);
    *usage = (struct tn__process_usage){
        .cpu_ns = ticks_to_ns(fields[STAT_USER_TICKS] + fields[STAT_SYSTEM_TICKS]),
        .memory_bytes = fields[STAT_MEMORY_BYTES],
        .resident_bytes = fields[STAT_RESIDENT_PAGES] * (uint64_t)sysconf(_SC_PAGESIZE),
        .files_max = getrlimit(RLIMIT_NOFILE, &files) == 0 ? files.rlim_cur : 0,
    };
}

void tn__process_look(struct tn__process_usage *usage)
{
    tn__process_look_quickly(usage);
    usage->files_count = count_files();
}

uint64_t tn__process_started_at(void)
{
    uint64_t fields[STAT_FIELDS];
    struct timespec day;
    read_stat(fields);
    clock_gettime(CLOCK_REALTIME, &day);
    tn_time age = tn__clock_now() - ticks_to_ns(fields[STAT_START_TICKS]);
    return fields[STAT_START_TICKS] != 0 ? (uint64_t)day.tv_sec - age / TN_SECOND : 0;
}

void tn__process_forbid_core_dumps(void)
{
    /* RLIMIT_CORE would pass to other programs, and Linux ignores it for dumps into a pipe. */
    (void)prctl(PR_SET_DUMPABLE, 0); /* fails only for other values */
}
