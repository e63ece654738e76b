/*
 * store_identity: identifies a store in the same way on all hosts that share it, so that their
 * reports of one problem can be merged into one alert.
 *
 * Names are not resolved.  A directory, a socket and a single server on localhost belong to this
 * host, because the same location means another store on another host.
 */
#ifndef SHOAL_CMD_SHOAL_STORE_IDENTITY_H
#define SHOAL_CMD_SHOAL_STORE_IDENTITY_H

#include "shoal.h"

/*
 * Returns the identity of a part's store as printable text.  It begins with "HOST:" if the store
 * belongs to this host.
 */
const char *store_identity_label(const struct part_view *l);

/*
 * Returns the scope (vigil/run/problem_list.h) for the problems of a part.  It is empty if the
 * store belongs to this host.
 */
const char *store_identity_scope(const struct part_view *l);

#endif
