/*
 * script_run: state that the steps of one run of a script share.
 *
 * The file ID.run exists while the script runs.  Its first line has the last sequence of the store
 */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "os/access/untrusted.h"
#include "script/script.h"

#define SUFFIX    ".run"
#define NAME_SIZE (SAGA_ID_MAX + sizeof(SUFFIX))
#define RUN_MAX   (4u << 20) /* Maximum size of the file, in bytes. */
#define MARK_SIZE 128

static void make_run_name(const char *id, char ret[NAME_SIZE])
{
	snprintf(ret, NAME_SIZE, "%s" SUFFIX, id);
}

void script_run_begin(struct saga_store *p, const char *id)
{
	char line[MARK_SIZE];
	char name[NAME_SIZE];
	struct err ignored;

	make_run_name(id, name);
	snprintf(line, sizeof(line), "%ju \n", (uintmax_t)evlog_written(p->log));
	(void)file_replace_unsynced(&io_os, p->private_dir, name, line, strlen(line), 0600,
	                            &ignored);
}

void script_run_remove_file(const struct saga_store *p, const char *id)
{
	char name[NAME_SIZE];

	make_run_name(id, name);
	remove_file_if_matches(p->private_dir, name, "[0-9]* \n*");
}

/* Reads the file ID.run as a C string.  Returns false if it cannot be read. */
static bool read_script_run_file(const struct saga_script *s, struct buf *ret)
{
	char name[NAME_SIZE];
	struct err ignored;

	make_run_name(s->id, name);
	if (untrusted_read(s->store.private_dir, name, RUN_MAX, ret, &ignored) < 0)
		return false;
	buf_add_char(ret, '\0');
	return buf_ok(ret, &ignored) == 0;
}

/*
 * Appends a line to the file ID.run.  Returns true, and appends nothing, if the file already has
 * that line.  The caller holds the saga's lock.
 */
static bool add_run_mark(const struct saga_script *s, const struct buf *text, const char *mark)
{
	char line[MARK_SIZE + 2];
	char name[NAME_SIZE];
	struct err ignored;
	int fd;

	snprintf(line, sizeof(line), "\n%s\n", mark);
	if (strstr(text->data, line) != NULL)
		return true;
	make_run_name(s->id, name);
	fd = untrusted_open(&io_os, s->store.private_dir, name, O_WRONLY, 0, &ignored);
	if (fd >= 0)
		(void)file_write_all(&io_os, fd, line + 1, strlen(line + 1), (off_t)text->len - 1,
		                     &ignored);
	file_close(&io_os, fd);
	return false;
}

/*
 * The sequence identifies a step of this run only for a first attempt.  A retry may have been
 * started by an earlier verb of this run, without the script calling the step.
 */
bool script_run_note_step(const struct saga_script *s, const struct saga_step *st)
{
	struct buf text = {0};
	const bool is_repeated =
	    read_script_run_file(s, &text) &&
	    ((st->attempts[SAGA_RUN] == 1 && st->seq > strtoull(text.data, NULL, 10)) ||
	     add_run_mark(s, &text, s->step));

	buf_done(&text);
	return is_repeated;
}

bool script_run_has_started(const struct saga_script *s, const struct saga_step *st)
{
	struct buf text = {0};
	const bool has = read_script_run_file(s, &text) && st->seq > strtoull(text.data, NULL, 10);

	buf_done(&text);
	return has;
}

}
