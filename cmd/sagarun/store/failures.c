#include "store/failures.h"

#include <stdio.h>
#include <string.h>

#include "base/hash.h"
#include "evlog/read/read.h"

#define REMOVED_TYPE "FailedJobRemoved"
#define CACHED_NAMES 256u

struct failure_history {
	uint64_t cleared_seq;
	uint32_t removed;
};

/* An unreadable stream counts as empty, so that damage in it does not prevent listing the jobs. */
static struct failure_history read_failure_history(struct evlog *log, const char *name)
{
	const struct store_name full = join_store_name(FAILURES_PREFIX, name);
	const struct span stream = span_str(full.text);
	const uint64_t end = evlog_durable(log);
	struct frame head, first;
	struct err ignored;
	uint32_t version;

	if (evlog_stream_head(log, stream, end, &head, &ignored) <= 0 ||
	    evlog_first_version(log, stream, end, &version, &ignored) <= 0 ||
	    evlog_get_version(log, stream, version, end, &first, &ignored) <= 0)
		return (struct failure_history){0};
	if (span_is(first.type, span_str(FAILURES_CLEARED)))
		return (struct failure_history){first.seq, head.version - version};
	return (struct failure_history){.removed = head.version - version + 1};
}

/* The result is kept until the log grows, so that a listing needs no query for each failed job. */
bool failure_is_cleared(const struct saga_journal *j)
{
	static struct {
		char name[SAGA_NAME_MAX + 1];
		uint64_t end, cleared_seq;
	} cache[CACHED_NAMES];
	const char *name = j->job.request.name;
	const size_t i = crc32c(0, name, strlen(name)) % CACHED_NAMES;

	if (cache[i].end != evlog_durable(j->store) || strcmp(cache[i].name, name) != 0) {
		snprintf(cache[i].name, sizeof(cache[i].name), "%s", name);
		cache[i].end = evlog_durable(j->store);
		cache[i].cleared_seq = read_failure_history(j->store, name).cleared_seq;
	}
	return j->last_seq < cache[i].cleared_seq;
}

bool failure_is_open(const struct saga_journal *j)
{
	struct err ignored;
	struct frame end;

	return journal_is_job(j) && j->saga->state == SAGA_ROLLED_BACK &&
	       evlog_get(j->store, j->last_seq, &end, &ignored) > 0 &&
	       saga_find_member(end.data, "failed").type != JSON_NONE && !failure_is_cleared(j);
}

int failure_record_removal(const struct saga_journal *j, struct commit *c, struct err *e)
{
	const struct store_name stream = join_store_name(FAILURES_PREFIX, j->job.request.name);
	char data[SAGA_ID_MAX + 16], id[32];
	struct event ev = {.type = span_str(REMOVED_TYPE), .attrs = span_str("-")};

	snprintf(id, sizeof(id), "failed-%ju", (uintmax_t)j->last_seq);
	snprintf(data, sizeof(data), "{\"id\":\"%s\"}", j->id);
	ev.stream = span_str(stream.text);
	ev.id = span_str(id);
	ev.data = span_str(data);
	return commit_add(c, j->store, &ev, e);
}

uint32_t failures_count_removed(struct evlog *log, const char *name)
{
	return read_failure_history(log, name).removed;
}

bool failures_have_history(struct evlog *log, const char *name)
{
	const struct failure_history history = read_failure_history(log, name);

	return history.removed > 0 || history.cleared_seq > 0;
}
