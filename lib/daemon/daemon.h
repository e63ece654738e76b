/* daemon: classifies listen addresses, and notifies the service manager. */
#ifndef SHOAL_DAEMON_DAEMON_H
#define SHOAL_DAEMON_DAEMON_H

/*
 * Returns true if only this machine can reach the address: "unix:PATH", "127.x.x.x:PORT",
 * "[::1]:PORT" or "localhost:PORT".
 */
bool daemon_is_local_address(const char *address);

/*
 * Sends a state such as "READY=1" or "STOPPING=1" to the service manager, like sd_notify(3).
 * `socket` is the value of NOTIFY_SOCKET: a path, an abstract name that begins with '@', or NULL if
 * there is no service manager.  It is not an error if no process listens on the socket.
 */
void daemon_notify(const char *socket, const char *state);

#endif
