/* receiver_list: the receivers of `vigil check` or `vigil serve`, and the file that names them. */
#ifndef SHOAL_VIGIL_NOTIFY_RECEIVER_LIST_H
#define SHOAL_VIGIL_NOTIFY_RECEIVER_LIST_H

#include "base/buf.h"
#include "vigil/notify/receiver.h"

#define RECEIVERS_MAX      16
#define RECEIVERS_VARIABLE "VIGIL_RECEIVERS"
#define RECEIVERS_FILE     "vigil-receivers"
#define RECEIVERS_FILE_MAX 65536

/* A zeroed struct is an empty list. */
struct receiver_list {
	struct receiver list[RECEIVERS_MAX];
	size_t count;
	struct buf text; /* The contents of the file, which the receivers point into. */
};

/* Adds a copy of a receiver and labels it.  Fails with E2BIG, or EINVAL for an invalid URL. */
int receiver_list_add(struct receiver_list *l, const struct receiver *r, struct err *e);

/*
 * Adds the receivers of a file that only its owner can read (os/access/secret.h).  Call it at most
 * once.  If lines are invalid, fails with the error of the first, but still adds all valid
 * receivers.
 */
int receiver_list_read(struct receiver_list *l, const char *path, struct err *e);

/* Wipes and frees the contents of the file. */
void receiver_list_done(struct receiver_list *l);

/* Returns true if an alert matches r, or matches no receiver and therefore goes to all. */
bool receiver_list_routes_to(const struct receiver_list *l, const struct receiver *r,
                             struct span host, struct span job);

#endif
