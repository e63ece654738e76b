/* jobs_file: serializes the job table in parts, so that a large table needs no large buffer. */
#ifndef SHOAL_VIGIL_TABLE_JOBS_FILE_H
#define SHOAL_VIGIL_TABLE_JOBS_FILE_H

#include "vigil/table/jobs.h"

/* The caller sets `jobs` and `user` as for jobs_save(), and the other members to 0. */
struct jobs_saver {
	const struct jobs *jobs;
	const char *user;
	/* After the last part, the caller must copy this over the first bytes of the first part. */
	uint32_t crc;
	bool has_begun;
	size_t at;
};

/*
 * Appends the next part of the bytes of jobs_save(), until the buffer has at least `len` bytes.
 * Returns true if more parts follow.
 */
bool jobs_save_part(struct jobs_saver *s, struct buf *b, size_t len);

/*
 * Appends the JSON member "table", a string with the lines of a table that has only this job.  A
 * server sends it to vigil show, which adds the lines to an empty table with jobs_load_lines().
 */
void jobs_put_excerpt(struct buf *b, const struct job_entry *job);
int jobs_load_lines(struct jobs *j, struct span rest, struct err *e);

#endif
