/*
 * raftd_note: stores the note and the run history of a lock in the keys dlock,note/NAME and
 * dlock,runs/NAME.
 *
 * These keys are written with a lock operation of the holder's session, so the write fails once
 * that session has ended.
 */
#include "dlock/raftd/raftd_impl.h"
#include <stdio.h>

#define NOTE "dlock,note/"
#define RUNS "dlock,runs/"

static void format_text_key(char to[RAFTD_LOCK_KEY_SIZE], const struct lock *l, enum lock_text kind)
{
	snprintf(to, RAFTD_LOCK_KEY_SIZE, "%s%s", kind == LOCK_NOTE ? NOTE : RUNS, l->options.name);
}

int raftd_lock_read_text(struct lock *l, enum lock_text kind, struct buf *ret, int64_t deadline_ns,
                         struct err *e)
{
	struct raftd_lock *h = (struct raftd_lock *)l;
	char key[RAFTD_LOCK_KEY_SIZE];
	struct raftd_entry entry;
	struct json_member m;
	struct json_each it;
	struct json_doc d;

	format_text_key(key, l, kind);
	if ((l->options.name[0] == '\0' ? raftd_lock_read_all(h, key, deadline_ns, &d, e)
	                                : raftd_lock_read(h, key, "", deadline_ns, &d, e)) < 0)
		return -1;
	json_each_begin(&it, &d.value);
	while (json_each_next(&it, &m)) {
		if (raftd_lock_parse_entry(&m.value, &entry, e) < 0)
			return -1;
		raftd_lock_decode_value(&entry, ret);
	}
	return buf_ok(ret, e);
}

/* A transaction accepts any key unchanged (see raftd_read.c). */
int raftd_lock_write_text(struct lock *l, enum lock_text kind, struct span text,
                          int64_t deadline_ns, struct err *e)
{
	struct raftd_lock *h = (struct raftd_lock *)l;
	struct raftd_txn t = {.repeats = true};
	char key[RAFTD_LOCK_KEY_SIZE];
	struct json_doc d;
	int n;

	format_text_key(key, l, kind);
	h->remote.deadline_ns = deadline_ns;
	raftd_txn_add(&t, &(struct raftd_operation){.verb = "lock",
	                                            .key = span_str(key),
	                                            .has_value = true,
	                                            .value = text,
	                                            .session = raftd_lock_session(h)});
	n = raftd_txn_commit(&h->remote, &t, &d, e);
	return n < 0 ? raftd_lock_map_error(h, e) : n;
}
