/*
 * call_filter: a seccomp filter that stops a traced process only at system calls that change state
 * or may block.
 */
#ifndef SHOAL_TESTS_LIB_CALL_FILTER_H
#define SHOAL_TESTS_LIB_CALL_FILTER_H

struct call {
	const char *name;
	/* The call is read(2), which blocks only if its descriptor is not a regular file. */
	bool is_read;
};

/*
 * Installs the filter in this process and its future children.  Each matching call raises
 * PTRACE_EVENT_SECCOMP, with an event message that call_filter_lookup() decodes.  Without a tracer,
 * these calls fail with ENOSYS.  Returns -1 and sets errno on failure.
 */
int call_filter(void);

const struct call *call_filter_lookup(unsigned long message);

#endif
