/* export_import: exports and imports keys in the text format of raftd/consul/dump.h. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "base/text.h"
#include "live_keys.h"
#include "os/file.h"
#include "raftctl.h"
#include "raftd/consul/dump.h"
#include "tool/progress.h"

/* Limits for one transaction, which stay within what both raftd and Consul accept. */
#define BATCH_OPS   64
#define BATCH_BYTES ((size_t)256 << 10)
#define READ_SIZE   ((size_t)64 << 10)

/* ---- export */

struct key_export {
	struct buf line;
	/* Ids of the sessions that delete their keys when they end, one per line. */
	struct buf sessions;
};

static void print_exported_entry(void *arg, struct key_entry *e)
{
	struct key_export *x = arg;

	dump_put(&x->line, buf_span(&e->key), buf_span(&e->value), e->flags);
	if (e->session.len > 0 && x->sessions.len > 0 &&
	    memmem(x->sessions.data, x->sessions.len, e->session.data, e->session.len) != NULL)
		dump_mark_temporary(&x->line);
	out_line(&x->line, '\n');
}

static void find_deleting_sessions(struct daemon_client *st, struct buf *ret)
{
	struct json_member m;
	struct json_each it;

	begin_session_list(st, (struct span){NULL, 0}, &it);
	while (json_each_next(&it, &m)) {
		const struct json_value behavior = json_each_find(&m.value, "Behavior");

		if (!json_string_is(&behavior, "delete"))
			continue;
		read_text_field(&m.value, "ID", ret);
		buf_add_char(ret, '\n');
	}
	out_check_memory(ret);
}

int raftctl_export(struct opts *o)
{
	struct daemon_client st = {.given = NULL};
	struct key_export x = {.line = {0}};

	for (int id; (id = opts_next(o)) != -1;)
		client_option(&st, o, id);
	opts_need(o, 0, 1, "PREFIX");
	raftd_open(&st);
	find_deleting_sessions(&st, &x.sessions);
	for_each_store_entry(&st, o->operand_count > 0 ? o->operands[0] : "", print_exported_entry,
	                     &x);
	buf_done(&x.line);
	buf_done(&x.sessions);
	client_close(&st);
	return TOOL_OK;
}

/* ---- import */

struct import {
	struct daemon_client st;
	const char *path; /* Path of the input file, or "-" for stdin. */
	int fd;
	bool is_backup;      /* The input is a file from `snapshot save`. */
	uint64_t last_token; /* For a backup, the number that new tokens must exceed. */
	struct dump_in in;
	struct dump_entry entry; /* The entry that was read last. */
	uint64_t done;           /* Number of entries that have been written to the store. */
	uint64_t skipped;        /* Number of temporary entries that were skipped. */
	struct live_keys held;   /* The keys that were locked by a session when the import began. */
	bool has_locked_key;     /* A key was not written, because a client has locked it. */
	struct raftd_txn batch;
	uint64_t lines[BATCH_OPS]; /* The input line number of each operation in `batch`. */
};

[[noreturn]] static void die_at_import_line(const struct import *i, uint64_t line, const char *why)
{
	tool_dief(TOOL_DATA, "%s: line %ju: %s; %ju %s written", i->path, (uintmax_t)line, why,
	          (uintmax_t)i->done,
	          i->done == 1 ? "entry before it was" : "entries before it were");
}

/*
 * Returns `result`, the result of a request, or exits if it is an error.  Requests whose reply was
 * lost have already been retried.
 */
static int check_import_result(const struct import *i, uint64_t line, int result,
                               const struct err *e)
{
	if (result < 0 && e->code == REMOTE_REFUSED)
		die_at_import_line(i, line, e->msg);
	if (result < 0)
		tool_dief(client_exit_status(e),
		          "%s; %ju %s written, and it is safe to repeat the whole import", e->msg,
		          (uintmax_t)i->done, i->done == 1 ? "entry was" : "entries were");
	return result;
}

/* Exits with the first error of a failed transaction, which is that of the earliest input line. */
[[noreturn]] static void die_import_txn_refused(const struct import *i, const struct json_doc *d,
                                                size_t operations)
{
	struct json_value errors = json_each_find(&d->value, "Errors");
	const struct json_value first = json_each_first(&errors);
	struct buf why = {0};
	uint64_t n;

	if (first.type != JSON_OBJECT)
		tool_dief(TOOL_CONFIG, "'%s' refused a transaction; entries written: %ju",
		          httpc_host(i->st.remote.http), (uintmax_t)i->done);
	read_text_field(&first, "What", &why);
	buf_add_char(&why, '\0');
	out_check_memory(&why);
	n = json_each_u64(&first, "OpIndex", 0);
	die_at_import_line(i, i->lines[n < operations ? n : 0], why.data);
}

static void flush_import_batch(struct import *i)
{
	const size_t operations = i->batch.operations;
	struct buf body = {0};
	struct json_doc d;
	struct err e;
	int n;

	if (operations == 0)
		return;
	buf_add(&body, i->batch.body.data, i->batch.body.len);
	buf_add_char(&body, ']');
	out_check_memory(&body);
	client_restart_timeout(&i->st);
	n = raftd_txn_commit(&i->st.remote, &i->batch, &d, &e);
	if (check_import_result(i, i->lines[0], n, &e) == 0)
		die_import_txn_refused(i, &d, operations);
	txn_remove_late_ttls(&i->st, buf_span(&body), &d);
	buf_done(&body);
	i->done += operations;
}

static struct key_write imported_key_write(struct import *i)
{
	return (struct key_write){.st = &i->st,
	                          .key = buf_span(&i->entry.key),
	                          .value = buf_span(&i->entry.value),
	                          .flags = i->entry.flags};
}

static void import_unbatched_entry(struct import *i)
{
	const struct raftd_write w = {.has_flags = true, .flags = i->entry.flags, .repeats = true};
	const struct key_write p = imported_key_write(i);
	struct err e;
	int n;

	client_restart_timeout(&i->st);
	n = raftd_put(&i->st.remote, p.key, p.value, &w, &e);
	(void)check_import_result(i, i->in.line, n, &e);
	key_remove_late_ttl(&p);
	i->done++;
}

/*
 * Adds the current entry to the batch.  An entry with a large value, or with a key that is not
 * UTF-8 and so does not fit in JSON, is sent in its own request.
 */
static void add_to_import_batch(struct import *i)
{
	const struct dump_entry *entry = &i->entry;

	if (entry->value.len > BATCH_BYTES / 2 || !text_is_utf8(entry->key.data, entry->key.len)) {
		flush_import_batch(i);
		import_unbatched_entry(i);
		return;
	}
	i->lines[i->batch.operations] = i->in.line;
	raftd_txn_add(&i->batch, &(struct raftd_operation){.verb = "set",
	                                                   .key = buf_span(&entry->key),
	                                                   .has_value = true,
	                                                   .value = buf_span(&entry->value),
	                                                   .has_flags = true,
	                                                   .flags = entry->flags});
	if (i->batch.operations == BATCH_OPS || i->batch.body.len > BATCH_BYTES)
		flush_import_batch(i);
}

/*
 * Asks the store to raise its fencing tokens.  A resource that has seen the tokens of the exporting
 * store would refuse lower tokens.  The tokens stay as they are with Consul, which lacks the route,
 * and with a limited access token, whose prefixes are then stored in *ret_prefixes.
 */
static void raise_fences_for_import(struct import *i, struct buf *ret_prefixes)
{
	struct remote_request a = {.writes = true, .idempotent = true};
	const struct http_in *in;
	struct err e;
	int status;

	remote_request_begin(&a, "PUT", "/v1/snapshot/fences", (struct span){NULL, 0});
	if (i->is_backup)
		remote_request_param_u64(&a, "above", i->last_token);
	status = client_try_request(&i->st, &a, &in, &e);
	remote_request_done(&a);
	if (status != TOOL_OK && e.code != REMOTE_UNSUPPORTED && e.code != REMOTE_REFUSED &&
	    raftd_own_prefixes(&i->st.remote, true, ret_prefixes, &e) < 0)
		tool_die(client_exit_status(&e), &e);
}

/* Reads more input.  Returns false at the end of the input. */
static bool read_import_input(struct import *i)
{
	char *to = buf_reserve(&i->in.text, READ_SIZE);
	ssize_t n;

	out_check_memory(&i->in.text);
	do
		n = read(i->fd, to, READ_SIZE);
	while (n < 0 && errno == EINTR);
	if (n < 0)
		tool_dief(errno == EISDIR ? TOOL_NOINPUT : TOOL_IOERR, "read '%s': %s", i->path,
		          strerror(errno));
	i->in.text.len += (size_t)n;
	return n > 0;
}

static void warn_import_skipped(const struct import *i, const char *why)
{
	tool_warn("skipped '%.*s': %s", (int)i->entry.key.len, i->entry.key.data, why);
}

/*
 * Imports a key that belongs to dlock.  A lock can be acquired at any moment, so the key is written
 * only if it has not changed since it was checked.
 */
static void import_dlock_entry(struct import *i)
{
	const struct span key = buf_span(&i->entry.key), value = buf_span(&i->entry.value);
	struct raftd_write w = {
	    .has_flags = true, .flags = i->entry.flags, .repeats = true, .has_index = true};
	struct key_entry live = {.has_value = false};
	struct err e;

	flush_import_batch(i);
	client_restart_timeout(&i->st);
	for (;;) {
		const bool exists =
		    check_import_result(i, i->in.line, fetch_key_entry(&i->st, key, &live, &e),
		                        &e) > 0;

		if (exists && live.session.len > 0) {
			warn_import_skipped(i, "a session holds it");
			break;
		}
		if (exists && key_is_job_record(key)) {
			if (!span_is(buf_span(&live.value), value))
				warn_import_skipped(
				    i, "replacing it could make a finished slot of dlock "
				       "--once run again; delete the key first to import it");
			break;
		}
		w.index = live.index;
		if (check_import_result(i, i->in.line, raftd_put(&i->st.remote, key, value, &w, &e),
		                        &e) > 0) {
			i->done++;
			break;
		}
	}
	key_entry_done(&live);
}

/* Imports a key that a session held when the import began.  A client's own lock is left alone. */
static void import_held_entry(struct import *i)
{
	const struct key_write p = imported_key_write(i);
	struct key_entry live = {.index = 0};

	flush_import_batch(i);
	client_restart_timeout(&i->st);
	(void)fetch_key_or_die(&i->st, p.key, &live);
	if (live.session.len == 0 || key_has_ttl(&i->st, &live)) {
		(void)key_put(&p);
		i->done++;
	} else if (!span_is(buf_span(&live.value), p.value) || live.flags != p.flags) {
		warn_import_skipped(i, "a session holds it; import it again when it is unlocked");
		i->has_locked_key = true;
	}
	key_entry_done(&live);
}

static void import_current_entry(struct import *i)
{
	if (i->entry.is_temporary) {
		i->skipped++;
		return;
	}
	if (key_belongs_to_dlock(buf_span(&i->entry.key))) {
		import_dlock_entry(i);
	} else if (live_keys_has(&i->held, buf_span(&i->entry.key))) {
		import_held_entry(i);
	} else {
		add_to_import_batch(i);
	}
}

static void import_all_entries(struct import *i)
{
	bool has_ended = false;
	struct err e;

	progress_begin("import", "keys", 0);
	for (;;) {
		int n = dump_next(&i->in, has_ended, &i->entry, &e);

		progress_step(i->done);
		if (n < 0 && e.code == ENOMEM)
			tool_die(TOOL_OSERR, &e);
		if (n < 0)
			die_at_import_line(i, i->in.line, e.msg);
		if (n > 0)
			import_current_entry(i);
		else if (has_ended)
			break;
		else
			has_ended = !read_import_input(i);
	}
	flush_import_batch(i);
	if (i->skipped > 0)
		tool_warn("skipped %ju temporary %s, as written by put --ttl: an imported key "
		          "would never expire",
		          (uintmax_t)i->skipped, i->skipped == 1 ? "key" : "keys");
}

int raftctl_import(struct opts *o)
{
	struct import i = {.path = "-", .batch = {.repeats = true}};
	struct buf prefixes = {0};
	struct err e;

	for (int id; (id = opts_next(o)) != -1;)
		client_option(&i.st, o, id);
	opts_need(o, 0, 1, "FILE");
	if (o->operand_count > 0)
		i.path = o->operands[0];
	if (strcmp(i.path, "-") != 0) {
		i.fd = file_open(&io_os, AT_FDCWD, i.path, O_RDONLY, 0, &e);
		if (i.fd < 0)
			tool_die(TOOL_NOINPUT, &e);
	}
	i.is_backup = snapshot_unpack_keys(&i.fd, &i.last_token);
	raftd_open(&i.st);
	raise_fences_for_import(&i, &prefixes);
	live_keys_held(&i.st, buf_span(&prefixes), &i.held);
	buf_done(&prefixes);
	import_all_entries(&i);
	live_keys_done(&i.held);
	dump_in_done(&i.in);
	dump_entry_done(&i.entry);
	buf_done(&i.batch.body);
	client_close(&i.st);
	return i.has_locked_key ? TOOL_NO : TOOL_OK;
}
