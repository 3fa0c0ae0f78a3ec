#include <stddef.h>

void *memchr(const void *bytes, int wanted, size_t count);
int memcmp(const void *a, const void *b, size_t count);
void *memcpy(void *restrict to, const void *restrict from, size_t count);
void *memmove(void *to, const void *from, size_t count);
void *memset(void *bytes, int value, size_t count);
char *strchr(const char *text, int wanted);
int strcmp(const char *a, const char *b);
size_t strlen(const char *text);
int strncmp(const char *a, const char *b, size_t count);
char *strrchr(const char *text, int wanted);
size_t strcspn(const char *text, const char *rejected);
size_t strspn(const char *text, const char *accepted);
char *strstr(const char *text, const char *wanted);
