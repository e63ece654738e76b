/* feed: follows the records of all sagas in a store, and waits for new ones. */
#ifndef SHOAL_CMD_SAGARUN_FEED_H
#define SHOAL_CMD_SAGARUN_FEED_H

#include "evlog/read/read.h"
#include "os/proc/detached.h"
#include "store/store.h"

struct job_feed {
	struct evlog *store;
	struct scan *scan;
	uint64_t position; /* All events up to this sequence have been returned. */
	/*
	 * A server has lost events that were read, so the caller must start over with a new feed.
	 */
	bool has_lost_events;
	bool has_damage; /* Some events could not be read. */
	bool
	    has_seen_pause; /* A name was paused or continued since the caller cleared this flag. */
};

struct job_event {
	struct frame frame;
	char id[SAGA_ID_MAX + 1];
	bool is_removal;            /* The event deletes the saga's journal. */
	enum saga_record_kind kind; /* The kind of record, unless is_removal is set. */
};

void job_feed_open(struct job_feed *f, struct evlog *store, uint64_t position);
/* Returns the next event of a saga with a sequence up to `last`, or false if there is none. */
bool job_feed_next(struct job_feed *f, uint64_t last, struct job_event *ret);
void job_feed_close(struct job_feed *f);

/*
 * Makes new events visible to poll(2).  If the store has no alarm, a helper process waits for them.
 */
struct log_watch {
	struct evlog_alarm
	    alarm;      /* After log_watch_arm(), it reports that the log may have grown. */
	bool has_alarm; /* The alarm is that of the store. */
	bool is_armed;  /* The helper is waiting. */
	int fd;         /* The socket to the helper. */
	struct detached process;
};

/* Asks for a notice when the log has events after `position`.  Starts the process if necessary. */
void log_watch_arm(struct log_watch *w, struct saga_store *store, uint64_t position);

enum log_notice { LOG_HAS_GROWN, LOG_IS_GONE, LOG_WATCH_FAILED };

/* Reads the notice.  LOG_IS_GONE means that the store has been removed or replaced. */
enum log_notice log_watch_read(struct log_watch *w);
void log_watch_close(struct log_watch *w);

#endif
