/* keygen: the verb that the clients of all daemons share. */
#ifndef SHOAL_TOOL_MAIN_KEYGEN_H
#define SHOAL_TOOL_MAIN_KEYGEN_H

#include "tool/opt.h"

/*
 * Implements the verb `keygen [FILE]`, which writes a new cluster key to a synced file of mode
 * 0600, or prints it if FILE is omitted.  With --tls and host names, it creates certificates
 * instead; see cmd/libexec/keygen-tls.c.
 */
int keygen_run(struct opts *o);
extern const struct opt key_options[];

#endif
