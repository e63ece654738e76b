/*
 * job_store_table: saves and loads the file of the job table, which is next to the events.
 *
 * The file contains the table's position in the event log, the table itself, and the hashes of any
 * runs that are in the table but not in the log.  On a full disk the file is overwritten in place,
 * using space that was reserved for this.
 */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>

#include "base/hash.h"
#include "os/access/owner.h"
#include "os/access/untrusted.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/mount/inode.h"
#include "vigil/store/job_store_impl.h"
#include "vigil/table/jobs.h"

#define TABLE         "table"
#define TABLE_MAX     (1u << 30)
/* Bytes reserved after the end of the file, so that the table can grow on a full disk. */
#define TABLE_SPARE   (64 << 10)
#define TABLE_PART    (256u << 10) /* The table is written in parts of about this size. */
#define UNSTORED_MAX  10000
/* Marks a file that has unstored runs.  The table itself never ends with these bytes. */
#define UNSTORED_MARK "\nAHEAD\n"

struct table_position {
	unsigned char uuid[16]; /* UUID of the event store. */
	uint64_t applied_sequence;
	int64_t compacted_ns;
};

struct table_trailer {
	uint32_t crc, count; /* Checksum and number of the run hashes that precede this trailer. */
	char mark[sizeof(UNSTORED_MARK)];
};

/* ---- Runs that are only in the table */

static uint64_t hash_run_identity(const struct run_record *r)
{
	static const unsigned char zeros[HASH_SIP_KEY_LEN];
	const struct span parts[] = {r->host, r->user, r->job, r->id};
	uint64_t hashes[5] = {r->kind};

	for (size_t i = 0; i < 4; i++)
		hashes[i + 1] = hash_sip(zeros, parts[i].p, parts[i].len);
	return hash_sip(zeros, hashes, sizeof(hashes));
}

/* Returns the run's element of s->unstored, or NULL.  Only a full disk fills that array. */
static uint64_t *find_unstored_run(const struct job_store *s, const struct run_record *r)
{
	uint64_t *hashes = (void *)s->unstored.data;
	const uint64_t hash = s->unstored.len > 0 ? hash_run_identity(r) : 0;

	for (size_t i = 0; i < s->unstored.len / sizeof(hash); i++)
		if (hashes[i] == hash)
			return &hashes[i];
	return NULL;
}

bool unstored_runs_add(struct job_store *s, const struct run_record *r)
{
	const uint64_t hash = hash_run_identity(r);

	/* Applying any other record twice is harmless. */
	if (r->kind != RECORD_BEGAN && r->kind != RECORD_ENDED)
		return true;
	if (unstored_runs_has(s, r) || s->unstored.len == UNSTORED_MAX * sizeof(hash))
		return false;
	buf_add(&s->unstored, &hash, sizeof(hash));
	return !s->unstored.failed;
}

bool unstored_runs_has(const struct job_store *s, const struct run_record *r)
{
	return find_unstored_run(s, r) != NULL;
}

bool unstored_runs_remove(struct job_store *s, const struct run_record *r)
{
	uint64_t *hash = find_unstored_run(s, r);

	if (hash == NULL)
		return false;
	s->unstored.len -= sizeof(*hash);
	memmove(hash, s->unstored.data + s->unstored.len, sizeof(*hash));
	return true;
}

/* ---- Loading */

/*
 * Loads the hashes of unstored runs from the end of the file, if there are any, and removes them
 * from *bytes.
 */
static int load_unstored_runs(struct job_store *s, struct span *bytes, struct err *e)
{
	struct table_trailer end;
	size_t len;

	if (bytes->len < sizeof(end))
		return 0;
	memcpy(&end, bytes->p + bytes->len - sizeof(end), sizeof(end));
	if (memcmp(end.mark, UNSTORED_MARK, sizeof(end.mark)) != 0)
		return 0;
	len = end.count * sizeof(uint64_t);
	if (end.count == 0 || end.count > UNSTORED_MAX || len > bytes->len - sizeof(end))
		return err_set(e, EBADMSG, "the end of the job table is damaged");
	bytes->len -= sizeof(end) + len;
	if (crc32c(0, bytes->p + bytes->len, len) != end.crc)
		return err_set(e, EBADMSG, "the end of the job table is damaged");
	buf_add(&s->unstored, bytes->p + bytes->len, len);
	return buf_ok(&s->unstored, e);
}

struct jobs *job_store_load(struct job_store *s)
{
	struct table_position position;
	struct jobs *j = NULL;
	struct err ignored;
	struct span rest;

	buf_clear(&s->text);
	if (untrusted_read(s->dir, TABLE, TABLE_MAX, &s->text, &ignored) < 0 ||
	    s->text.len < sizeof(position))
		return NULL;
	memcpy(&position, s->text.data, sizeof(position));
	if (memcmp(position.uuid, evlog_uuid(s->events), sizeof(position.uuid)) != 0 ||
	    position.applied_sequence > evlog_durable(s->events))
		return NULL;
	rest = (struct span){s->text.data + sizeof(position), s->text.len - sizeof(position)};
	if (load_unstored_runs(s, &rest, &ignored) == 0)
		j = jobs_load(rest, &ignored);
	if (j == NULL) {
		buf_clear(&s->unstored);
		return NULL;
	}
	s->applied_sequence = position.applied_sequence;
	s->compacted_ns = position.compacted_ns;
	return j;
}

/* ---- Saving */

static void put_unstored_runs(struct buf *b, const struct buf *hashes)
{
	struct table_trailer end = {.count = (uint32_t)(hashes->len / sizeof(uint64_t)),
	                            .mark = UNSTORED_MARK};

	if (end.count == 0)
		return;
	end.crc = crc32c(0, hashes->data, hashes->len);
	buf_add(b, hashes->data, hashes->len);
	buf_add(b, &end, sizeof(end));
}

/*
 * Writes the table to fd and returns its size, or -1.  If fd is negative, only computes the size.
 */
static off_t write_table_parts(struct job_store *s, int fd, struct err *e)
{
	struct table_position position = {.applied_sequence = s->applied_sequence,
	                                  .compacted_ns = s->compacted_ns};
	struct jobs_saver saver = {.jobs = s->jobs};
	struct buf *b = &s->text;
	off_t size = 0;

	memcpy(position.uuid, evlog_uuid(s->events), sizeof(position.uuid));
	buf_clear(b);
	buf_add(b, &position, sizeof(position));
	for (bool has_more = true; has_more; buf_clear(b)) {
		has_more = jobs_save_part(&saver, b, TABLE_PART);
		if (!has_more)
			put_unstored_runs(b, &s->unstored);
		if (buf_ok(b, e) < 0 ||
		    (fd >= 0 && file_write_all(&io_store, fd, b->data, b->len, size, e) < 0))
			return -1;
		size += (off_t)b->len;
	}
	if (fd >= 0 &&
	    file_write_all(&io_store, fd, &saver.crc, sizeof(saver.crc), sizeof(position), e) < 0)
		return -1;
	return size;
}

/*
 * Replaces the table file, without a sync.  Also reserves disk space after the end of the new file,
 * which is used only if the disk becomes full.
 */
static int replace_table_file(struct job_store *s, struct err *e)
{
	char temp[FILE_TEMP_MAX];
	struct err ignored;
	off_t size;
	int fd;

	if (file_temp_name(temp, TABLE, e) < 0 ||
	    (fd = file_open_new(&io_store, s->dir, temp, 0600, e)) < 0)
		return err_wrap(e, "replace '%s'", TABLE);
	size = write_table_parts(s, fd, e);
	if (size >= 0 && io_store.renameat(s->dir, temp, s->dir, TABLE) < 0)
		size = err_sys(e, "rename '%s'", temp);
	if (size >= 0)
		(void)file_allocate(&io_os, fd, size, TABLE_SPARE, &ignored);
	else
		(void)io_store.unlinkat(s->dir, temp);
	file_close(&io_store, fd);
	return size < 0 ? err_wrap(e, "replace '%s'", TABLE) : 0;
}

/*
 * Overwrites the table file in place.  If there is not enough space for the whole table, the file
 * stays unchanged.  A kill during the write loses the table.
 */
static int write_table_in_place(struct job_store *s, struct err *e)
{
	const off_t size = write_table_parts(s, -1, e);
	const int fd = size < 0 ? -1 : untrusted_open(&io_os, s->dir, TABLE, O_WRONLY, 0, e);
	struct stat st;
	int r;

	if (fd < 0)
		return -1;
	r = file_allocate(&io_os, fd, 0, size, e);
	if (r == 0 && write_table_parts(s, fd, e) < 0)
		r = -1;
	/*
	 * Truncate only if the table has shrunk, because truncating also releases the reserved
	 * space.
	 */
	if (r == 0 && fstat(fd, &st) == 0 && st.st_size > size && io_os.ftruncate(fd, size) < 0)
		r = err_sys(e, "truncate '%s'", TABLE);
	file_close(&io_os, fd);
	return r;
}

int job_store_save(struct job_store *s, struct err *e)
{
	if (replace_table_file(s, e) < 0 && (!file_is_full(e) || write_table_in_place(s, e) < 0))
		return -1;
	return evlog_maintain_index(s->events, e) < 0 && !file_is_full(e) ? -1 : 0;
}

int64_t job_store_saved_ns(const struct job_store *s)
{
	struct inode_id dir = {0};
	struct err ignored;
	struct stat st;

	if (fstatat(s->dir, TABLE, &st, AT_SYMLINK_NOFOLLOW) == 0)
		return st.st_mtim.tv_sec * CLOCK_NS_PER_SEC + st.st_mtim.tv_nsec;
	return inode_get(s->dir, &dir, &ignored) < 0 ? 0 : (int64_t)dir.birth_ns;
}
