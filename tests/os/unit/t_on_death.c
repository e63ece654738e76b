/* on_death: an action runs when the process dies, unless the process has cancelled it. */
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "os/file.h"
#include "os/proc/on_death.h"
#include "os/proc/proc.h"
#include "tmp_dir.h"

static void make_file(void *path)
{
	struct err e;

	file_close(&io_os, file_open_new(&io_os, AT_FDCWD, path, 0600, &e));
}

/*
 * A process registers an action that creates a file, and dies of SIGKILL.  Its helper process is
 * reparented to the test, so the result is final once the test has no children left.
 */
static bool is_done(bool ended_before)
{
	char *dir = tmp_dir_new();
	char path[400];
	struct on_death w;
	struct err e;
	bool done;

	snprintf(path, sizeof(path), "%s/done", dir);
	assert_int_equal(proc_adopt(&e), 0);
	if (fork() == 0) {
		if (on_death_start(&w, make_file, path, &e) == 0 && ended_before)
			on_death_cancel(&w);
		kill(getpid(), SIGKILL);
	}
	while (wait(NULL) > 0 || errno == EINTR)
		;
	done = access(path, F_OK) == 0;
	tmp_dir_free(dir);
	return done;
}

static void action_runs_after_the_process_dies(void **state)
{
	(void)state;
	assert_true(is_done(false));
}

static void cancelled_action_does_not_run(void **state)
{
	struct on_death none = {0};

	(void)state;
	assert_false(is_done(true));
	on_death_cancel(&none);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(action_runs_after_the_process_dies),
	    cmocka_unit_test(cancelled_action_does_not_run),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
