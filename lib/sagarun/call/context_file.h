/*
 * context_file: the JSON file with the outputs of earlier steps, which commands read as
 * $SAGA_CONTEXT.
 *
 * The file only grows, so the commands of a saga share it and nothing is copied per command.  Each
 * command has its own read-only descriptor.  Nothing is appended while such a descriptor is open; a
 * step that needs newer outputs at that time gets a new file.
 *
 * The file is normally in memory.  A script runs each step in a separate process, so there it can
 * be kept in a directory that no other user can write.  Its modification time then encodes the
 * journal's version and the file's length.  Any other write changes that time, and the file is
 * rebuilt from the journal.
 */
#ifndef SHOAL_SAGARUN_CALL_CONTEXT_FILE_H
#define SHOAL_SAGARUN_CALL_CONTEXT_FILE_H

#include "sagarun/journal/journal.h"

#define CONTEXT_NAME_MAX (SAGA_ID_MAX + 16)

struct context_file {
	int fd; /* Descriptor of the file, or -1 if it does not exist yet. */
	/* Borrowed descriptor of the file's directory, or -1 to keep the file in memory. */
	int dir;
	char name[CONTEXT_NAME_MAX];
	/* private: */
	off_t size;
	size_t count; /* Number of entries of the journal's output_order that the file contains. */
	unsigned replaced_count; /* The journal's outputs_replaced when the file was built. */
};

#define CONTEXT_FILE_NONE ((struct context_file){.fd = -1, .dir = -1})

/*
 * Opens the file that an earlier process has saved.  Returns true if it has all outputs up to the
 * journal's last record.
 */
bool context_file_reuse(struct context_file *c, const struct saga_journal *j);

/*
 * Returns a read-only descriptor of a file with the outputs of all steps before `step`, or -1 on
 * error.  `step` is SAGA_NO_STEP for a hook.
 */
int context_file_open(struct context_file *c, const struct saga_journal *j, size_t step,
                      struct err *e);

/*
 * Appends the new outputs, and saves the file for the next process.  If that fails, the file is
 * removed.
 */
void context_file_save(struct context_file *c, const struct saga_journal *j);

/* Returns the approximate total size of all outputs, in bytes. */
size_t context_file_total_size(const struct context_file *c, const struct saga_journal *j);

void context_file_close(struct context_file *c);

#endif
