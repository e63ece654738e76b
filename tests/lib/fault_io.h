/*
 * fault_io: an implementation of struct io that injects failures.
 *
 * It counts every call, fails the chosen calls, and passes the others to an underlying table, which
 * is io_os or a recorder's table.  A recorder that uses this table as its base sees the failures as
 * the program does.  The table and the list of faults are global to the process; a forked child has
 * its own copy.
 *
 * The usual loop fails each call of an operation in turn, and ends when the operation completes
 * without hitting the fault:
 *
 *	for (unsigned n = 1;; n++) {
 *	        const struct io *io = fault_io_start(&io_os);
 *	        fault_io_add((struct fault){.call = FAULT_ANY, .nth = n, .error = ENOSPC});
 *	        r = operation(io, &e);
 *	        if (fault_io_hits() == 0)
 *	                break;
 *	        assert_int_equal(r, -1);
 *	        assert_what_holds_after_a_failure();
 *	}
 */
#ifndef SHOAL_TESTS_LIB_FAULT_IO_H
#define SHOAL_TESTS_LIB_FAULT_IO_H

#include <stddef.h>

#include "os/file.h"

#define FAULTS_MAX 16

enum fault_call {
	FAULT_ANY, /* Any call that changes something: those listed before FAULT_CLOSE. */
	FAULT_OPENAT,
	FAULT_PWRITE,
	FAULT_FTRUNCATE,
	FAULT_FALLOCATE,
	FAULT_FDATASYNC,
	FAULT_FSYNC,
	FAULT_RENAMEAT,
	FAULT_LINKAT,
	FAULT_UNLINKAT,
	FAULT_MKDIRAT,
	FAULT_CLOSE,
	FAULT_PREAD,
	FAULT_SIZE,
	FAULT_LIST,
	FAULT_LOCK,
	FAULT_CALLS /* The number of kinds of calls. */
};

/*
 * Describes which call fails, and how.  With the optional members zeroed, the next such call fails
 * once and has no effect.  A failing close still closes the descriptor, as on Linux.
 */
struct fault {
	enum fault_call call;
	/* Which matching call after fault_io_add() fails.  Both 0 and 1 mean the next. */
	unsigned nth;
	bool always; /* All later matching calls fail too. */
	int error;   /* The errno value, or 0 for a short write or read. */
	bool after;  /* Perform the call, and then report it as failed. */
	/*
	 * For pwrite and pread with error 0, the maximum number of bytes that are transferred; the
	 * call returns that number.  For FAULT_ANY and other calls, a fault with error 0 does
	 * nothing.
	 */
	size_t short_to;
};

/*
 * Clears all faults and counts, and returns the table.  Calls are passed on to `base`, which must
 * stay valid while the table is used.
 */
const struct io *fault_io_start(const struct io *base);

/* Adds a fault.  If several faults match a call, the first one added wins. */
void fault_io_add(struct fault f);

/* Returns the number of calls of a kind since fault_io_start(), including failed calls. */
unsigned fault_io_count(enum fault_call call);

/* Returns the number of calls that hit a fault since fault_io_start(). */
unsigned fault_io_hits(void);

/* Returns the name of a kind of call, such as "pwrite". */
const char *fault_io_name(enum fault_call call);

#endif
