/*
 * shell: runs a shell script from a unit test and captures its output.
 *
 * $TOY in the script runs this test program as the toy tool (toy_tool.h), provided that its main()
 * begins with `if (toy_wanted()) return toy_main(argc, argv)`.  The test fails if a script is still
 * running after SHELL_DEADLINE_S.
 */
#ifndef SHOAL_TESTS_SHELL_H
#define SHOAL_TESTS_SHELL_H

#define SHELL_DEADLINE_S 120

struct shell {
	int status; /* exit status, or 128 + N after signal N */
	char *out;
	char *err;
};

/* Runs a script and returns its status and output.  Free the result with shell_done(). */
struct shell shell_run(const char *script);
void shell_done(struct shell *s);

/* Returns true if the program is in PATH. */
bool shell_has(const char *program);

/* Returns true if pseudo-terminals are available, which requires /dev/pts. */
bool shell_has_terminals(void);

/*
 * Runs a script and asserts its exit status, and its stdout and stderr unless `out` or `err` is
 * NULL.
 */
void shell_expect(const char *script, int status, const char *out, const char *err);

#endif
