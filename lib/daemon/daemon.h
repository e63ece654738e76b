/*
 * daemon: provides the startup steps that all daemons share.
 *
 * These are: setting up signals, checking the listen addresses, writing the port file, and
 * notifying the service manager.
 */
#ifndef SHOAL_DAEMON_DAEMON_H
#define SHOAL_DAEMON_DAEMON_H

#include <stdint.h>

#include "base/err.h"

/*
 * Makes writes to a disconnected client, or beyond the file size limit, fail with EPIPE or EFBIG
 * instead of killing the process with SIGPIPE or SIGXFSZ.  Must be called before the loop starts.
 */
void daemon_ignore_signals(void);

/*
 * Protects the secrets in this process's memory from core dumps and from debuggers of the same
 * user.
 */
void daemon_protect_memory(void);

/*
 * Returns true if only this machine can reach the address: "unix:PATH", "127.x.x.x:PORT",
 * "[::1]:PORT" or "localhost:PORT".
 */
bool daemon_is_local_address(const char *address);

/*
 * Writes the port number and a newline to a file.  The write is atomic, so a process that waits for
 * the file never reads a partial number.
 */
int daemon_write_port(const char *path, uint16_t port, struct err *e);

/*
 * Sends a state such as "READY=1" or "STOPPING=1" to the service manager, like sd_notify(3).
 * `socket` is the value of NOTIFY_SOCKET: a path, an abstract name that begins with '@', or NULL if
 * there is no service manager.  It is not an error if no process listens on the socket.
 */
void daemon_notify(const char *socket, const char *state);

#endif
