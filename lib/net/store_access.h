/* store_access: the location of a store, and the credentials that a client needs to use it. */
#ifndef SHOAL_NET_STORE_ACCESS_H
#define SHOAL_NET_STORE_ACCESS_H

#include "base/crypt.h"
#include "base/err.h"
#include "base/span.h"
#include "base/url/url.h"

/* All pointers in this struct are borrowed. */
struct store_access {
	const struct url *url;
	int dir;                  /* Descriptor of the directory, if the store is a directory. */
	struct span bearer;       /* The bearer token for raftd, or empty. */
	const unsigned char *key; /* The cluster key, or NULL. */
	/* Reads the cluster key again, so that the client survives a key rotation. */
	bool (*read_key)(unsigned char ret[CRYPT_KEY_LEN]);
	const char *ca; /* Path of the file with trusted certificates, or NULL. */
};

#endif
