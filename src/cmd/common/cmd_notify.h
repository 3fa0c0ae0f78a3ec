/* Messages to systemd, as by sd_notify(3). Any thread may call these functions. */
#ifndef TN_CMD_CMD_NOTIFY_H
#define TN_CMD_CMD_NOTIFY_H

/* Has systemd named a socket in NOTIFY_SOCKET? */
bool tn__notify_has_socket(void);

/* Send lines such as "READY=1". Without a socket this does nothing. */
void tn__notify_send(const char *text);

#endif
