/*
 * run_files: the files that a run of a script keeps in the private directory.
 *
 * The file ID.shell names the wrapper's process until the wrapper has reported the outcome.  If the
 * file outlives that process, the run was killed.
 */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/count.h"
#include "os/access/untrusted.h"
#include "script/script.h"

#define SUFFIX   ".shell"
#define NOTE_MAX 256

void run_files_note_wrapper(struct saga_store *p, const char *id)
{
	char life[PROC_LIFE_MAX];
	char note[PROC_LIFE_MAX + sizeof(" \n")];
	struct err e;

	if (proc_life_name(getpid(), life, &e) < 0 || saga_store_open_private(p, true, &e) < 0)
		tool_fail(&e);
	snprintf(note, sizeof(note), "%s \n", life);
	if (file_replace_unsynced(&io_os, p->private_dir, join_store_name(id, SUFFIX).text, note,
	                          strlen(note), 0600, &e) < 0)
		tool_fail(&e);
}

bool run_files_find_wrapper(struct saga_store *p, const char *id, enum proc_life *ret)
{
	struct buf note = {0};
	struct err ignored;
	char *end = NULL;

	if (saga_store_open_private(p, false, &ignored) == 0 &&
	    untrusted_read(p->private_dir, join_store_name(id, SUFFIX).text, NOTE_MAX, &note,
	                   &ignored) == 0 &&
	    note.len > 0)
		end = memchr(note.data, ' ', note.len);
	if (end != NULL) {
		*end = '\0';
		*ret = proc_life_check(note.data);
	}
	buf_done(&note);
	return end != NULL;
}

void run_files_remove(struct saga_store *p, const char *id)
{
	static const struct {
		const char *suffix, *contents;
	} files[] = {
	    {SUFFIX, "*:*:[0-9]*:[0-9]* *\n"},
	    {CONTEXT_SUFFIX, "{\"id\":\"*\",\"saga\":*"},
	    /* Only the sagas of format 1 have the other files. */
	    {".run", "[0-9]* <[0-9]*:[0-9]*:* \n*"},
	    {".refused3", "\n"},
	    {".refused4", "\n"},
	    {".refused5", "\n"},
	};

	if (saga_store_open_private(p, false, &(struct err){0}) < 0)
		return;
	for (size_t i = 0; i < COUNT(files); i++)
		remove_file_if_matches(p->private_dir, join_store_name(id, files[i].suffix).text,
		                       files[i].contents);
}
