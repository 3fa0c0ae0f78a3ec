/* Descriptors 0 to 2 of the process. */
#ifndef TN_OS_STANDARD_STREAMS_H
#define TN_OS_STANDARD_STREAMS_H

/* Open /dev/null for each standard stream that is closed. Otherwise the next file or socket gets
 * its number: printf() would write into it, and libuv aborts when it has to close it. */
void tn__standard_streams_open(void);

#endif
