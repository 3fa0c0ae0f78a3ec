/* See cmd_notify.h. */
#define _GNU_SOURCE
#include "cmd/common/cmd_notify.h"

#include <pthread.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>

static struct sockaddr_un address;
static socklen_t address_bytes; /* 0: there is no systemd */

static void find_address(void)
{
    const char *path = getenv("NOTIFY_SOCKET");
    if (path == NULL || path[0] == '\0' || strlen(path) >= sizeof(address.sun_path)) {
        return;
    }
    address.sun_family = AF_UNIX;
    memcpy(address.sun_path, path, strlen(path));
    if (path[0] == '@') {
        address.sun_path[0] = '\0'; /* a socket in Linux's abstract namespace */
    }
    address_bytes = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + strlen(path));
}

bool tn__notify_has_socket(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, find_address);
    return address_bytes != 0;
}

/*
 * Send a status message to systemd. The socket is created once and stays open, so this still works
 * when the process has run out of file descriptors.
 */
void tn__notify_send(const char *text)
{
    static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
    static int file = -1;
    pthread_mutex_lock(&mutex);
    if (tn__notify_has_socket() && file < 0) {
        file = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    }
    if (file >= 0) { /* a failed send is ignored: systemd has its own timeouts */
        (void)sendto(file, text, strlen(text), MSG_NOSIGNAL, (const struct sockaddr *)&address,
                     address_bytes);
    }
    pthread_mutex_unlock(&mutex);
}
