/* download: sends a value to a client, and fetches a large value piece by piece. */
#ifndef SHOAL_CHORDD_DOWNLOAD_H
#define SHOAL_CHORDD_DOWNLOAD_H

#include "api/api.h"

#define DOWNLOADS_MAX 24 /* Each download holds up to about 5 MiB. */

/* Replies with the value of a record, or with the part that the request selects. */
void download_record(struct chordd_api *api, struct http_call *c, const struct chord_record *r);
/* Replies with the bytes of a large value from this offset on, whatever the name has now. */
void download_rest(struct chordd_api *api, struct http_call *c, const struct chord_record *head,
                   uint64_t from);

#endif
