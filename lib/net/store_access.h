/* store_access: the location of a store, and the credentials that a client needs to use it. */
#ifndef SHOAL_NET_STORE_ACCESS_H
#define SHOAL_NET_STORE_ACCESS_H

#include "base/err.h"
#include "base/span.h"
#include "base/url/url.h"
#include "net/client/credentials.h"

/* All pointers in this struct are borrowed. */
struct store_access {
	const struct url *url;
	int dir; /* Descriptor of the directory, if the store is a directory. */
	struct credentials credentials; /* The credentials for raftd. */
	const char *ca;                 /* Path of the file with trusted certificates, or NULL. */
};

#endif
