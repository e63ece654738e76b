/*
 * trust: decides which sagas in a shared store belong to the caller, by the signatures of their
 * records (lib/sagarun/journal/sign.h).
 *
 * The signing key of a saga is a file in the caller's private directory.  It is never in a shared
 * store, where another user could have planted it.
 *
 * A restored store may be private although other users could write its original. The sagas that
 * came with the backup are then verified in the same way, and later sagas are not.
 */
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <string.h>
#include <unistd.h>

#include "base/le.h"
#include "evlog/admin/origin.h"
#include "evlog/read/read.h"
#include "os/access/untrusted.h"
#include "os/rand.h"
#include "store/store.h"
#include "tool/out.h"

/* A key file contains KEY_HEADER, the signing key, and saga_sign.next in 8 bytes. */
#define KEY_HEADER "sagarun key 1\n"
#define NEXT_AT    (sizeof(KEY_HEADER) - 1 + SIGN_KEY_LEN)
#define KEY_SIZE   (NEXT_AT + 8)

#define REPORTED_MAX (16u << 20)
#define HEAD_MAX     512 /* Number of bytes that are read to recognize a file. */

/* ---- Recognizing files. */

bool file_head_matches(int dir, const char *name, const char *pattern)
{
	char head[HEAD_MAX + 1] = "";
	struct err ignored;
	int fd = untrusted_open(&io_os, dir, name, O_RDONLY, 0, &ignored);
	const bool is_read = fd >= 0 && file_read_at(&io_os, fd, head, HEAD_MAX, 0, &ignored) > 0;

	file_close(&io_os, fd);
	return is_read && fnmatch(pattern, head, 0) == 0;
}

void remove_file_if_matches(int dir, const char *name, const char *pattern)
{
	if (file_head_matches(dir, name, pattern))
		(void)io_os.unlinkat(dir, name);
}

/* ---- The signing key. */

/*
 * Saves the journal's length in the key file.  The write is not synced: after a crash the file may
 * have an older length, which only weakens the check for removed records.
 */
static void save_journal_length(void *arg, uint32_t next)
{
	struct saga_store *p = arg;
	unsigned char bytes[8];
	struct err ignored;

	if (next == p->sign.next)
		return;
	p->sign.next = next;
	le_put64(bytes, next);
	(void)file_write_all(&io_os, p->key, bytes, sizeof(bytes), NEXT_AT, &ignored);
}

/* Sets the open file of the key in p->sign.  An fd of -1 means that there is no key. */
static void set_signing_key_file(struct saga_store *p, int fd)
{
	file_close(&io_os, p->key);
	p->key = fd;
	p->sign.has_key = fd >= 0;
	p->sign.keep = save_journal_length;
	p->sign.arg = p;
}

/*
 * Loads the signing key of a saga.  A missing key is not an error.  `dir` is -1, with the reason in
 * *e, if the directory could not be opened.
 */
static int load_signing_key(struct saga_store *p, int dir, const char *id, struct err *e)
{
	const struct store_name name = join_store_name(id, KEY_FILE_SUFFIX);
	unsigned char file[KEY_SIZE];
	ssize_t n;
	int fd;

	set_signing_key_file(p, -1);
	fd = dir < 0 ? -1 : file_open(&io_os, dir, name.text, O_RDWR, 0, e);
	if (fd < 0)
		return e->code == ENOENT ? 0 : -1;
	n = file_read_at(&io_os, fd, file, sizeof(file), 0, e);
	if (n != (ssize_t)sizeof(file) || memcmp(file, KEY_HEADER, sizeof(KEY_HEADER) - 1) != 0) {
		file_close(&io_os, fd);
		return n < 0 ? -1
		             : err_set(e, EBADMSG, "'%s' is not a valid signing key", name.text);
	}
	memcpy(p->sign.key, file + sizeof(KEY_HEADER) - 1, SIGN_KEY_LEN);
	p->sign.next = (uint32_t)le_get64(file + NEXT_AT);
	set_signing_key_file(p, fd);
	return 0;
}

/*
 * Creates a signing key, and makes it durable before it signs any record.  The caller holds the
 * saga's lock.
 */
static int create_signing_key(struct saga_store *p, const char *id, struct err *e)
{
	const struct store_name name = join_store_name(id, KEY_FILE_SUFFIX);
	unsigned char file[KEY_SIZE] = KEY_HEADER;
	int fd;

	set_signing_key_file(p, -1);
	if (saga_store_open_private(p, true, e) < 0 || rand_bytes(p->sign.key, SIGN_KEY_LEN, e) < 0)
		return -1;
	p->sign.next = 0;
	memcpy(file + sizeof(KEY_HEADER) - 1, p->sign.key, SIGN_KEY_LEN);
	memset(file + NEXT_AT, 0, KEY_SIZE - NEXT_AT);
	if (file_replace(&io_os, p->private_dir, name.text, file, sizeof(file), 0600, e) < 0)
		return -1;
	fd = file_open(&io_os, p->private_dir, name.text, O_RDWR, 0, e);
	set_signing_key_file(p, fd);
	return fd < 0 ? -1 : 0;
}

bool trust_has_key(struct saga_store *p, const char *id)
{
	struct err ignored;

	return saga_store_open_private(p, false, &ignored) == 0 &&
	       load_signing_key(p, p->private_dir, id, &ignored) == 0 && p->sign.has_key;
}

void trust_remove_key(struct saga_store *p, const char *id)
{
	const struct store_name name = join_store_name(id, KEY_FILE_SUFFIX);
	struct err ignored;

	if (trust_has_key(p, id))
		(void)io_os.unlinkat(p->private_dir, name.text);
	if (saga_store_writers(p)->scope == WRITERS_US && evlog_untrusted_through(p->log) > 0) {
		int keys = saga_store_open_old_keys(p, &ignored);

		if (keys >= 0)
			remove_file_if_matches(keys, name.text, KEY_HEADER "*");
		file_close(&io_os, keys);
	}
}

/* ---- Restricting journals to trusted records. */

/*
 * Returns true if the saga came from the backup of a shared store.  An id can be reused after gc,
 * so the first record of the current saga decides.
 */
static bool is_from_untrusted_backup(struct saga_store *p, const char *id)
{
	const uint64_t through = evlog_untrusted_through(p->log);
	const uint64_t last = evlog_durable(p->log);
	const struct store_name name = join_store_name(SAGA_STREAM_PREFIX, id);
	struct seqs seqs = {0};
	struct frame f;
	struct err e;
	bool is_old;

	if (through == 0 || evlog_stream_head(p->log, span_str(name.text),
	                                      through < last ? through : last, &f, &e) == 0)
		return false;
	is_old =
	    evlog_stream_seqs(p->log, span_str(name.text), 0, UINT32_MAX, last, &seqs, &e) < 0 ||
	    (seqs.len > 0 && seqs.v[0] <= through);
	seqs_done(&seqs);
	return is_old;
}

/*
 * Sets up verification for a restored saga.  The key must come from outside the store, whose own
 * directory may be from the backup too.
 */
static void restrict_restored_journal(struct saga_store *p, struct saga_journal *j, bool trusts)
{
	struct err e;
	int keys = saga_store_open_old_keys(p, &e);

	(void)load_signing_key(p, keys, j->id, &e);
	file_close(&io_os, keys);
	p->sign.is_restored = true;
	j->trusts = trusts;
	if (p->sign.has_key || !trusts)
		j->sign = &p->sign;
}

enum saga_origin { ORIGIN_OTHER, ORIGIN_JOB, ORIGIN_NESTED_IN_JOB };

/* Any writer can forge the result, so it must never be the reason to run a command. */
static enum saga_origin find_saga_origin(struct saga_store *p, const char *id)
{
	enum saga_origin origin = ORIGIN_OTHER;
	struct saga_journal j;
	struct err e;

	journal_init(&j, p->log, id);
	j.is_brief = true;
	if (journal_read(&j, &e) >= 0 && journal_is_job(&j))
		origin = ORIGIN_JOB;
	else if (j.job.first_worker[0] != '\0' && has_outer_saga(p->log, id))
		origin = ORIGIN_NESTED_IN_JOB;
	journal_done(&j);
	return origin;
}

void trust_restrict_journal(struct saga_store *p, struct saga_journal *j, bool trusts)
{
	struct err e;

	j->trusts = trusts && saga_store_writers(p)->scope != WRITERS_US;
	if (saga_store_writers(p)->scope == WRITERS_US) {
		if (is_from_untrusted_backup(p, j->id))
			restrict_restored_journal(p, j, trusts);
		return;
	}
	if (load_signing_key(p, saga_store_open_private(p, false, &e) < 0 ? -1 : p->private_dir,
	                     j->id, &e) < 0 &&
	    !trusts && find_saga_origin(p, j->id) != ORIGIN_JOB) {
		if (e.code == EBADMSG)
			err_wrap(&e, "'%s'", p->private_path.data);
		tool_fail(&e);
	}
	buf_clear(&p->others);
	saga_store_put_writers(&p->others, saga_store_writers(p));
	buf_add_char(&p->others, '\0');
	out_check_memory(&p->others);
	p->sign.others = p->others.data;
	/* With --trust-store and no key, records are neither signed nor verified. */
	if (p->sign.has_key || !trusts)
		j->sign = &p->sign;
}

int trust_begin_saga(struct saga_store *p, struct saga_journal *j, const struct saga_record *begun,
                     struct err *e)
{
	/* The inner saga of a job saves no variables, because it runs with the worker's. */
	if (j->worker == NULL)
		saga_store_require_format(p);
	/*
	 * A saga that replaces another gets a new key too, or the old outcomes could be replayed.
	 */
	if (saga_store_writers(p)->scope != WRITERS_US) {
		if (create_signing_key(p, j->id, e) == 0)
			j->sign = &p->sign;
		else if (j->trusts)
			j->sign = NULL;
		else
			return -1;
	}
	return journal_begin(j, begun, e);
}

/*
 * Returns true if an operator's record for the nested saga of a job cannot be signed.  The worker
 * then compares the definition with its own file, as it does for the job.
 */
static bool is_unsigned_nested_saga(struct saga_store *p, const char *id)
{
	return saga_store_writers(p)->scope != WRITERS_US &&
	       find_saga_origin(p, id) == ORIGIN_NESTED_IN_JOB &&
	       !(trust_has_key(p, id) && trust_is_own_saga(p, id));
}

void trust_read_journal(struct saga_store *p, struct saga_journal *j, const char *id, bool trusts)
{
	journal_init(j, p->log, id);
	if (is_unsigned_nested_saga(p, id))
		j->trusts = true;
	else
		trust_restrict_journal(p, j, trusts);
	if (p->sign.has_key) /* The key file may count records that are not visible yet. */
		saga_store_sync(p);
	read_existing_journal(j);
}

bool trust_is_own_saga(struct saga_store *p, const char *id)
{
	struct saga_journal j;
	struct err e;
	bool holds;

	journal_init(&j, p->log, id);
	trust_restrict_journal(p, &j, false);
	/* The key file counts the records that a running saga has added since the last sync. */
	saga_store_sync(p);
	holds = journal_read(&j, &e) >= 0;
	if (!holds && e.code != EPERM)
		tool_fail(&e);
	journal_done(&j);
	return holds;
}

/* ---- Reporting skipped sagas. */

bool warn_skipped_sagas_once(struct saga_store *p, const char *file, const struct buf *ids,
                             const struct buf *all, const char *what)
{
	struct buf reported = {0};
	struct buf now = {0};
	bool is_new = false;
	struct err e;

	if (saga_store_open_private(p, ids->len > 0, &e) == 0)
		(void)file_read(p->private_dir, file, REPORTED_MAX, &reported, &e);
	if (reported.len > 0 && reported.data[reported.len - 1] != '\0')
		buf_clear(&reported);
	for (const char *id = NULL; span_next_name(buf_span(all), &id);) {
		bool is_reported = buf_has_name(&reported, id);

		if (!is_reported && !buf_has_name(ids, id))
			continue;
		buf_add(&now, id, strlen(id) + 1);
		if (is_reported)
			continue;
		tool_warn("skipping saga '%s': %s %s'", id, what, id);
		is_new = true;
	}
	if ((is_new || now.len < reported.len) && p->private_dir >= 0)
		(void)file_replace_unsynced(&io_os, p->private_dir, file, now.data, now.len, 0600,
		                            &e);
	buf_done(&reported);
	buf_done(&now);
	return is_new;
}
