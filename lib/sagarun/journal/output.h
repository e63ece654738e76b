/*
 * output: stores the exact output of a script's step, so that a replay can print it again.
 *
 * The member "output" of a record is text without its trailing newlines.  If the command printed
 * anything other than that text and one newline, the member "printed" describes the real output:
 *
 *	a number   the text, followed by this many newlines
 *	a string   these bytes in base64, because they are not valid text
 *	true       the file ID:STEP.output after its header, because it is too long for a record
 */
#ifndef SHOAL_SAGARUN_JOURNAL_OUTPUT_H
#define SHOAL_SAGARUN_JOURNAL_OUTPUT_H

#include "sagarun/journal/journal.h"

#define OUTPUT_RECORD_MAX (1u << 20)   /* Maximum bytes of an output that is stored in a record. */
#define OUTPUT_FILE_MAX   (256u << 20) /* Maximum bytes of an output that is stored in a file. */

/* The first line of an output file, by which `sagarun gc` recognizes it. */
#define OUTPUT_HEADER "sagarun output 1\n"

struct output_ref {
	const struct saga_journal *journal;
	size_t step;
	const char *dir; /* Path of the directory for long outputs, or NULL. */
};

/* Returns true if the bytes are UTF-8 without NUL, as the member "output" requires. */
bool output_is_text(struct span bytes);

/*
 * Appends the JSON values of the members "output" and "printed" to the two buffers.  A long output
 * is written to a file, which is durable when this returns.
 */
int output_store(const struct output_ref *p, struct span bytes, struct buf *ret_output,
                 struct buf *ret_printed, struct err *e);

/* Fails with EBADMSG if the step's output is in a file that is missing or damaged. */
int output_check(const struct output_ref *p, struct err *e);

/* Appends the exact bytes that the step printed.  Fails like output_check(). */
int output_load(const struct output_ref *p, struct buf *to, struct err *e);
/* The same, without the final newlines, as from $(...). */
int output_load_trimmed(const struct output_ref *p, struct buf *to, struct err *e);

/*
 * Returns true and extracts the saga id if `name` is the name of an output file or of its temporary
 * file.
 */
bool output_parse_file_name(const char *name, char ret[SAGA_ID_MAX + 1]);

#endif
