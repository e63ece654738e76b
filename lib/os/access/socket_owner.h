/* socket_owner: asks the kernel which user owns the other end of a connection. */
#ifndef SHOAL_OS_ACCESS_SOCKET_OWNER_H
#define SHOAL_OS_ACCESS_SOCKET_OWNER_H

/*
 * Returns true if the other end of a TCP connection or Unix socket belongs to root or to the user
 * of this process.  Returns false on any doubt: for another machine or network namespace, for a
 * socket that its process has closed, and after any error.
 */
bool socket_peer_is_own_user(int fd);

#endif
