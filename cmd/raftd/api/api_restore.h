/*
 * api_restore: serves PUT /v1/snapshot, which replaces all keys with those of a backup, and PUT
 * /v1/snapshot/fences.
 */
#ifndef SHOAL_RAFTD_API_RESTORE_H
#define SHOAL_RAFTD_API_RESTORE_H

#include "api_route.h"

/* Confirms that indexes and fencing tokens continue above those of the backup. */
#define API_HEADER_NUMBERS "X-Raftd-Numbers"

void api_serve_restore(const struct api_request *r);

#endif
