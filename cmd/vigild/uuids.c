#include "uuids.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "base/id.h"
#include "base/text.h"
#include "base/text_file.h"
#include "os/file.h"

#define FILE_NAME "uuids"
#define FILE_MAX  (UUIDS_MAX * sizeof(struct uuid_entry))

void uuids_hash(char to[UUIDS_HASH_LEN + 1], struct span uuid)
{
	unsigned char id[ID_LEN] = {0}, hash[HASH_BLAKE2B_LEN];
	char lower[ID_UUID_LEN];
	struct err ignored;

	(void)id_parse(uuid.p, uuid.len, id, &ignored);
	id_put_uuid(lower, id);
	hash_blake2b_256(lower, sizeof(lower), hash);
	for (size_t i = 0; i < sizeof(hash); i++)
		text_put_hex(to + 2 * i, hash[i], 2);
	to[UUIDS_HASH_LEN] = '\0';
}

/* Only hashes are compared, so the time that the search takes reveals nothing about a UUID. */
const char *uuids_find(const struct uuids *u, struct span text)
{
	char hash[UUIDS_HASH_LEN + 1];

	if (!id_is_uuid(text.p, text.len))
		return NULL;
	uuids_hash(hash, text);
	for (size_t i = 0; i < u->count; i++)
		if (memcmp(u->list[i].hash, hash, UUIDS_HASH_LEN) == 0)
			return u->list[i].job;
	return NULL;
}

/* ---- The file. */

static bool parse_uuid_line(struct span line, struct uuid_entry *ret)
{
	struct span job = line;
	const struct span hash = span_cut(&job, ' ');

	if (hash.len != UUIDS_HASH_LEN || job.len == 0 || !ping_is_slug(job))
		return false;
	*ret = (struct uuid_entry){0};
	memcpy(ret->hash, hash.p, UUIDS_HASH_LEN);
	memcpy(ret->job, job.p, job.len);
	return strspn(ret->hash, "0123456789abcdef") == UUIDS_HASH_LEN;
}

static int parse_uuid_file(struct uuids *u, struct span text, const struct log *log, struct err *e)
{
	size_t number = 0, damaged = 0;
	struct span line;

	/* A valid line is longer than its hash, which bounds the number of entries. */
	u->list = calloc(text.len / UUIDS_HASH_LEN + 1, sizeof(*u->list));
	if (u->list == NULL)
		return err_set(e, ENOMEM, "out of memory");
	while (text_file_next_line(&text, &line, &number)) {
		if (parse_uuid_line(line, &u->list[u->count]))
			u->count++;
		else
			damaged += line.len > 0;
	}
	if (damaged > 0)
		log_event(
		    log, LOG_ERROR,
		    "the file server/" FILE_NAME " has damaged lines; register their UUIDs again",
		    (const struct log_field[]){{.name = "lines", .number = (int64_t)damaged}}, 1);
	return 0;
}

int uuids_open(struct uuids *u, const char *dir, const struct log *log, struct err *e)
{
	struct buf text = {0};
	int r;

	*u = (struct uuids){.dir = file_open_dir(&io_os, AT_FDCWD, dir, e)};
	if (u->dir < 0)
		return -1;
	r = file_read(u->dir, FILE_NAME, FILE_MAX, &text, e);
	if (r < 0 && e->code == ENOENT)
		r = 0;
	if (r == 0 && text.len > 0)
		r = parse_uuid_file(u, buf_span(&text), log, e);
	buf_done(&text);
	return r;
}

void uuids_close(struct uuids *u)
{
	free(u->list);
	file_close(&io_os, u->dir);
	*u = (struct uuids){.dir = -1};
}

/*
 * Writes a new list to the file and makes it the current list.  On failure, the new list is freed.
 */
static int replace_uuid_list(struct uuids *u, struct buf *entries, struct err *e)
{
	struct uuid_entry *list = (void *)entries->data;
	const size_t count = entries->len / sizeof(*list);
	struct buf text = {0};
	int r;

	for (size_t i = 0; i < count; i++)
		buf_printf(&text, "%s %s\n", list[i].hash, list[i].job);
	r = buf_ok(entries, e) < 0 ? -1 : buf_ok(&text, e);
	if (r == 0)
		r = file_replace(&io_os, u->dir, FILE_NAME, count > 0 ? text.data : "", text.len,
		                 0600, e);
	buf_done(&text);
	if (r < 0) {
		buf_done(entries);
		return -1;
	}
	free(u->list);
	u->list = list;
	u->count = count;
	return 0;
}

int uuids_add(struct uuids *u, const struct uuid_entry *entry, struct err *e)
{
	struct buf list = {0};

	for (size_t i = 0; i < u->count; i++)
		if (strcmp(u->list[i].hash, entry->hash) == 0)
			return 0;
	if (u->count >= UUIDS_MAX)
		return err_set(e, EOVERFLOW, "%d UUIDs are registered already; revoke some first",
		               UUIDS_MAX);
	buf_add(&list, u->list, u->count * sizeof(*entry));
	buf_add(&list, entry, sizeof(*entry));
	return replace_uuid_list(u, &list, e);
}

int uuids_remove(struct uuids *u, const char *job, const char *id, struct err *e)
{
	struct buf kept = {0};
	int removed = 0;

	for (size_t i = 0; i < u->count; i++)
		if (strcmp(u->list[i].job, job) != 0 ||
		    strncmp(u->list[i].hash, id, strlen(id)) != 0)
			buf_add(&kept, &u->list[i], sizeof(u->list[i]));
		else
			removed++;
	if (removed == 0) {
		buf_done(&kept);
		return 0;
	}
	return replace_uuid_list(u, &kept, e) < 0 ? -1 : removed;
}
