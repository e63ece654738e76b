#include "store/feed.h"

#include <signal.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "os/wait.h"

#define STORE_CHECK_MS 2000 /* Interval at which the helper checks that the store still exists. */

/* ---- Reading. */

void job_feed_open(struct job_feed *f, struct evlog *store, uint64_t position)
{
	struct err e;

	*f = (struct job_feed){
	    .store = store, .scan = scan_new(store, position + 1, &e), .position = position};
	if (f->scan == NULL)
		tool_fail(&e);
}

bool job_feed_next(struct job_feed *f, uint64_t last, struct job_event *ret)
{
	enum scan_result result;
	struct damage damage;
	struct err e;

	while ((result = scan_next(f->scan, last, &ret->frame, &damage, &e)) != SCAN_END) {
		struct span id;

		if (result == SCAN_ERROR) {
			f->has_lost_events = e.code == EVLOG_FOREIGN;
			if (!f->has_lost_events)
				fail_unless_stopping(f->store, &e);
			f->has_damage = true;
			return false;
		}
		if (result == SCAN_DAMAGE) {
			f->has_damage = true;
			tool_warn("events %ju to %ju are damaged, so jobs may be missing; see "
			          "evlog-recovery(7)",
			          (uintmax_t)damage.first, (uintmax_t)damage.last);
			continue;
		}
		f->has_seen_pause |= span_has_prefix(ret->frame.stream, span_str(PAUSE_PREFIX));
		id = saga_id_of_stream(ret->frame.stream);
		ret->is_removal = ret->frame.kind == FRAME_DELETED;
		if (id.len == 0 ||
		    (!ret->is_removal && !saga_record_find_kind(ret->frame.type, &ret->kind)))
			continue;
		snprintf(ret->id, sizeof(ret->id), "%.*s", (int)id.len, id.p);
		return true;
	}
	f->has_lost_events = last < f->position;
	f->position = last;
	return false;
}

void job_feed_close(struct job_feed *f)
{
	scan_free(f->scan);
	f->scan = NULL;
}

/* ---- Waiting. */

struct log_watcher {
	struct saga_store *store;
	int fd;
};

/* Sends a byte for each position that the log has passed: 1, or 0 if the store is gone. */
static int watch_log(void *arg)
{
	const struct log_watcher *w = arg;
	uint64_t position;

	if (!saga_store_is_in_place(w->store))
		return wait_write(w->fd, "", 1) < 0;
	saga_store_reopen(w->store);
	while (wait_read(w->fd, &position, sizeof(position)) == sizeof(position)) {
		bool exists = true;

		while (exists && !evlog_wait(w->store->log, position, STORE_CHECK_MS))
			exists = saga_store_is_in_place(w->store);
		if (wait_write(w->fd, exists ? "\1" : "", 1) < 0)
			break;
	}
	return 0;
}

void log_watch_arm(struct log_watch *w, struct saga_store *store, uint64_t position)
{
	struct log_watcher watcher = {.store = store};
	const struct detached_spec spec = {
	    .run = watch_log, .arg = &watcher, .name = "shoal-watch", .ends_with_us = true};
	struct err e;

	w->has_alarm = evlog_get_alarm(store->log, &w->alarm);
	if (w->is_armed || w->has_alarm)
		return;
	w->alarm = (struct evlog_alarm){.deadline_ns = WAIT_FOREVER};
	if (w->process.pid == 0 &&
	    (w->fd = detached_fork_with_socket(&w->process, spec, &watcher.fd, &e)) < 0)
		tool_fail(&e);
	/* If the helper was killed, the descriptor is readable at once. */
	(void)send(w->fd, &position, sizeof(position), MSG_NOSIGNAL);
	w->alarm.fd = w->fd;
	w->is_armed = true;
}

enum log_notice log_watch_read(struct log_watch *w)
{
	char exists;

	if (w->has_alarm)
		return LOG_HAS_GROWN;
	w->is_armed = false;
	if (wait_read(w->fd, &exists, 1) == 1)
		return exists ? LOG_HAS_GROWN : LOG_IS_GONE;
	log_watch_close(w);
	return LOG_WATCH_FAILED;
}

void log_watch_close(struct log_watch *w)
{
	if (w->process.pid == 0)
		return;
	close(w->fd);
	detached_signal(&w->process, SIGKILL);
	(void)detached_wait(&w->process);
	*w = (struct log_watch){.fd = -1};
}
