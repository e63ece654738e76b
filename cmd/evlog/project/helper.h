/*
 * helper: the client of the helper process evlog-sqlite, used by the verbs project and query.
 *
 * The protocol is described in cmd/evlog-sqlite/helper.h.
 */
#ifndef SHOAL_EVLOG_CMD_HELPER_H
#define SHOAL_EVLOG_CMD_HELPER_H

#include "base/json/json.h"
#include "evlog/projection/checkpoint.h"
#include "os/proc/coproc.h"
#include "tool/helper.h"

struct project;

struct helper {
	struct coproc child;
	bool running;
};

/*
 * Starts evlog-sqlite for the database `db`.  The cursor of the projection p stays locked until the
 * helper has exited.  For a query, p is NULL.  Returns PROJECT_CONTINUE or an exit status.
 */
int helper_start(struct helper *h, const char *db, const struct project *p);
void helper_done(struct helper *h);

/*
 * Reads the helper's next reply into *d, which is valid until the next call.  On COPROC_READY,
 * *ret_status is PROJECT_CONTINUE (-1) for a normal reply.  If the helper has exited, the
 * error has been printed, and *ret_status is the exit status.
 */
enum coproc_result helper_read_reply(struct helper *h, struct json_doc *d, int *ret_status,
                                     int64_t deadline_ns, struct err *e);

/* Returns the checkpoint in the reply to "open" or "query". */
struct checkpoint helper_parse_checkpoint(const struct json_doc *d);

#endif
