/*
 * run_file: the files of runs, which the wrapper writes and vigil check collects.
 *
 * The files are in the directory of their user (vigil/run/run_dir.h).  The wrapper locks a file
 * before it writes the first line, and keeps the lock while the command runs
 * (vigil/run/run_record.h).  Nothing is synced.
 */
#ifndef SHOAL_VIGIL_RUN_RUN_FILE_H
#define SHOAL_VIGIL_RUN_RUN_FILE_H

#include <stdint.h>
#include <sys/types.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/id.h"
#include "vigil/run/run_dir.h"
#include "vigil/run/run_record.h"

/*
 * A check reads at most this many files and bytes from a user's directory.  The remaining files
 * wait for the next check.
 */
#define RUN_FILES_MAX 10000
#define RUN_BYTES_MAX (64u << 20)

/* ---- Writing run files */

struct run_file {
	int fd; /* The open file, which holds the lock, or -1. */
	int dir;
	/*
	 * True if root writes the file in the directory of the store's owner.  The record then
	 * names root as its user.
	 */
	bool names_root;
	off_t first_line_len; /* Length of the first line, or 0 if it has not been written. */
	char name[ID_UUID_LEN + 1];
};

/* Creates and locks an empty file for a run.  `dir` is borrowed. */
int run_file_create(struct run_file *f, int dir, struct err *e);
int run_file_begin(struct run_file *f, const struct run_record *r, struct err *e);
/* Opens and locks the file of a run that has already begun, so that the caller can end the run. */
int run_file_reopen(struct run_file *f, int dir, const char *name, struct err *e);
/*
 * Writes the second line, and also the first line if writing that had failed.  If there is no space
 * for the output, it is omitted.  Call run_file_close() afterwards in any case.
 */
int run_file_end(struct run_file *f, const struct run_record *r, struct span output, struct err *e);
void run_file_close(struct run_file *f);
/* Removes and closes the file of a run that did not take place. */
void run_file_remove(struct run_file *f);

/* Writes a one-line file with a RECORD_MUTE or RECORD_FORGET. */
int run_file_write_control(int dir, const struct run_record *r, struct err *e);

/* ---- Reading run files */

struct run_found {
	uid_t uid;
	const char *name;
	/* True if uid owns the store, so that the user and host named in the file are trusted. */
	bool may_name_user;
	bool is_locked;           /* True if the command is still running. */
	struct run_record record; /* The caller has yet to fill in the host and the user. */
};

/* Called for each run file.  Returns 0 to continue.  The record is valid only during the call. */
typedef int run_found_fn(const struct run_found *found, void *arg, struct err *e);

/*
 * Called for an entry that is not the record of a run, such as a link or a file that is too large.
 * The error code is ENODATA if a wrapper died before it ran its command.
 */
typedef void run_bad_fn(int dir, const char *name, const struct err *why, void *arg);

struct run_visitor {
	run_found_fn *found;
	run_bad_fn *bad; /* May be NULL. */
	void *arg;
};

/* Visits the run files in a user's directory, in the order in which the runs began. */
int run_files_visit_dir(int dir, uid_t uid, const struct run_visitor *v, struct err *e);

/* Visits the run files in our own directory, which run_dir_open() has returned. */
int run_files_visit_own(int dir, run_found_fn *fn, void *arg, struct err *e);

/*
 * Visits the run files in all directories that we can read and that no other user's check has
 * claimed.
 */
int run_files_visit_all(int store, run_found_fn *fn, run_bad_fn *bad, void *arg, struct err *e);

#endif
