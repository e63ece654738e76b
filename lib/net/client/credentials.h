/* credentials: the secrets with which a client uses a daemon.  All pointers are borrowed. */
#ifndef SHOAL_NET_CLIENT_CREDENTIALS_H
#define SHOAL_NET_CLIENT_CREDENTIALS_H

#include "base/crypt.h"
#include "base/span.h"

struct credentials {
	struct span bearer;       /* The value of the Authorization header, or empty. */
	const unsigned char *key; /* The key of the encrypted channel, or NULL. */
	bool key_is_token;        /* `key` is the hash of the access token, not the cluster key. */
	/*
	 * Optional callbacks that read the key and the token again after a refusal, so that a
	 * running client survives their change.  They return false or an empty span on failure.
	 */
	bool (*read_key)(unsigned char ret[CRYPT_KEY_LEN]);
	struct span (*read_bearer)(void);
};

#endif
