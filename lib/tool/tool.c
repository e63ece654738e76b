#include "tool/tool.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/array_grow.h"
#include "base/printable.h"
#include "base/url/url.h"
#include "os/file.h"
#include "os/local_path.h"
#include "os/proc/sig.h"
#include "os/wait.h"
#include "tool/control_chars.h"
#include "tool/hint.h"
#include "tool/out.h"
#include "tool/progress.h"
#include "tool/service_dir.h"
#include "tool/settings.h"
#include "tool/store_variable.h"

/* Twice the size of a pipe buffer, to save system calls and keep the reader busy. */
#define OUT_MAX 131072

static const char *self = "shoal";
static const char *running_verb;
static int exit_status;
static bool propagates_ctrl_c;

static char out[OUT_MAX];
static size_t out_len;
static bool out_used; /* something was written, so closing stdout may still report an error */

const char *tool_name(void)
{
	return self;
}

void tool_set_name(const char *name)
{
	self = name;
}

void tool_set_verb(const char *verb)
{
	running_verb = verb;
}

const char *tool_verb(void)
{
	return running_verb != NULL ? running_verb : "";
}

static int64_t message_deadline_ns = WAIT_FOREVER;

void tool_limit_messages(int64_t deadline_ns)
{
	message_deadline_ns = deadline_ns;
}

static void write_stderr(const char *p, size_t n)
{
	if (!wait_until_writable(STDERR_FILENO, message_deadline_ns))
		return;
	progress_clear();
	while (n > 0) {
		ssize_t done = write(STDERR_FILENO, p, n);

		if (done < 0 && errno == EINTR)
			continue;
		if (done <= 0)
			return; /* an error of stderr cannot be reported */
		p += done;
		n -= (size_t)done;
	}
}

static __attribute__((format(printf, 2, 0))) void warn_line(const char *hint, const char *fmt,
                                                            va_list ap)
{
	char msg[TOOL_LINE_MAX];
	char line[TOOL_LINE_MAX];
	size_t len;
	int n;

	vsnprintf(msg, sizeof(msg), fmt, ap);
	url_mask_passwords(msg); /* A URL can be given by mistake wherever a name is expected. */
	n = snprintf(line, sizeof(line), "%s: %s%s", self, msg, hint);
	if (n >= (int)sizeof(line) - 1) {
		n = (int)sizeof(line) - 2;
		memcpy(line + n - 3, "...", 3);
		line[n] = '\0';
	}
	len = printable_replace(line, (size_t)n, '?');
	line[len++] = '\n';
	write_stderr(line, len);
}

void tool_warn(const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	warn_line("", fmt, ap);
	va_end(ap);
}

void tool_stderr_line(const void *p, size_t n)
{
	char *line = tool_alloc(n + 1, 1);

	memcpy(line, p, n);
	line[n] = '\n';
	write_stderr(line, n + 1);
	free(line);
}

static void on_bus_error(int sig)
{
	static const char why[] = ": a mapped file cannot be read or written: the disk is full or "
				  "failing, or the file was truncated\n";

	(void)sig;
	(void)!write(STDERR_FILENO, self, strlen(self));
	(void)!write(STDERR_FILENO, why, sizeof(why) - 1);
	_exit(TOOL_IOERR);
}

void tool_catch_bus_error(void)
{
	const struct sigaction act = {.sa_handler = on_bus_error, .sa_flags = (int)SA_RESETHAND};

	sigaction(SIGBUS, &act, NULL);
}

[[noreturn]] static void raise_default(int sig)
{
	sigset_t set;

	signal(sig, SIG_DFL);
	sigemptyset(&set);
	sigaddset(&set, sig);
	sigprocmask(SIG_UNBLOCK, &set, NULL);
	raise(sig);
	_exit(TOOL_SIGNAL + sig);
}

static void warn_stdout_error(void)
{
	tool_warn("write to standard output: %s", strerror(errno));
}

/*
 * Ends the process after a failed write to stdout.  It uses _exit(), because it may be called from
 * an exit handler.
 */
[[noreturn]] static void die_of_stdout_error(void)
{
	out_len = 0;
	if (errno == EPIPE)
		raise_default(SIGPIPE);
	warn_stdout_error();
	_exit(TOOL_IOERR);
}

static bool defers_stdout_error;
static int deferred_errno;

static void write_stdout(const void *p, size_t n)
{
	if (deferred_errno != 0 || wait_write(STDOUT_FILENO, p, n) >= 0)
		return;
	if (!defers_stdout_error)
		die_of_stdout_error();
	deferred_errno = errno;
}

void tool_defer_output_error(bool defers)
{
	tool_flush();
	defers_stdout_error = defers;
	signal(SIGPIPE, defers ? SIG_IGN : SIG_DFL);
	errno = deferred_errno;
	if (!defers && deferred_errno != 0)
		die_of_stdout_error();
}

void tool_flush(void)
{
	size_t n = out_len;

	out_len = 0;
	write_stdout(out, n);
}

void tool_write(const void *p, size_t n)
{
	if (n == 0)
		return;
	out_used = true;
	if (n > OUT_MAX - out_len)
		tool_flush();
	if (n < OUT_MAX) {
		memcpy(out + out_len, p, n);
		out_len += n;
	} else {
		write_stdout(p, n);
	}
}

void tool_show(const char *p, size_t n)
{
	static int is_terminal = -1; /* checked once: a list may have a million lines */
	struct buf safe = {0};

	if (is_terminal < 0)
		is_terminal = tool_is_terminal(STDOUT_FILENO);
	if (!is_terminal) {
		tool_write(p, n);
		return;
	}
	printable_escape(&safe, p, n, "\t\n");
	out_check_memory(&safe);
	tool_write(safe.data, safe.len);
	buf_done(&safe);
}

void tool_print(const char *s)
{
	tool_write(s, strlen(s));
}

void tool_printf(const char *fmt, ...)
{
	va_list ap;
	char *s;
	int n;

	va_start(ap, fmt);
	n = vasprintf(&s, fmt, ap);
	va_end(ap);
	if (n < 0)
		tool_dief(TOOL_OSERR, "out of memory");
	tool_write(s, (size_t)n);
	free(s);
}

/*
 * Flushes and closes stdout at exit.  Some file systems report a full disk or quota only when the
 * file is closed.  This runs after all other exit handlers.
 */
static void finish_tool(void)
{
	tool_flush();
	if (out_used && close(STDOUT_FILENO) < 0)
		die_of_stdout_error();
	if (propagates_ctrl_c)
		sig_read_pending_int();
	/* After Ctrl-C, bash stops a script only if its command dies of the signal. */
	if ((propagates_ctrl_c || exit_status == TOOL_SIGNAL + SIGINT) && sig_has_ctrl_c())
		raise_default(SIGINT);
}

void tool_propagate_ctrl_c(void)
{
	propagates_ctrl_c = true;
}

/*
 * Opens /dev/null as fd if that standard descriptor is closed.  open() returns fd because all lower
 * descriptors are open.  It is close-on-exec, so that a wrapped command finds it closed, as it
 * would without us.
 */
static void open_standard(int fd, int flags)
{
	int got;

	if (fcntl(fd, F_GETFD) >= 0)
		return;
	got = open("/dev/null", flags | O_CLOEXEC);
	if (got != fd)
		_exit(TOOL_OSERR);
}

void tool_init(const char *name)
{
	sigset_t set;

	self = name;
	open_standard(STDIN_FILENO, O_WRONLY);
	open_standard(STDOUT_FILENO, O_RDONLY);
	open_standard(STDERR_FILENO, O_RDWR);
	signal(SIGPIPE, SIG_DFL);
	sigemptyset(&set);
	sigaddset(&set, SIGPIPE);
	sigprocmask(SIG_UNBLOCK, &set, NULL);
	if (atexit(finish_tool) != 0)
		_exit(TOOL_OSERR);
}

/*
 * Writes the buffered output before a fatal error message.  A closed pipe is ignored, so that the
 * message is still printed.
 */
static void flush_before_fatal_error(void)
{
	size_t n = out_len;

	signal(SIGPIPE, SIG_IGN);
	out_len = 0;
	out_used = false;
	if (wait_write(STDOUT_FILENO, out, n) < 0 && errno != EPIPE)
		warn_stdout_error();
}

int tool_end(int status)
{
	progress_clear();
	exit_status = status;
	return status;
}

void tool_exit(int status)
{
	exit(tool_end(status));
}

int tool_exit_status(void)
{
	return exit_status;
}

void tool_die(int status, const struct err *e)
{
	tool_dief(status, "%s", e->msg);
}

void tool_dief(int status, const char *fmt, ...)
{
	va_list ap;

	flush_before_fatal_error();
	va_start(ap, fmt);
	warn_line("", fmt, ap);
	va_end(ap);
	tool_exit(status);
}

void tool_usage(const char *fmt, ...)
{
	const char *verb = tool_verb();
	char message[TOOL_LINE_MAX], suffix[256];
	const char *hint;
	va_list ap;
	int len;

	flush_before_fatal_error();
	va_start(ap, fmt);
	vsnprintf(message, sizeof(message), fmt, ap);
	va_end(ap);
	hint = hint_find(verb, message);
	len = hint != NULL ? snprintf(suffix, sizeof(suffix), " (%.150s)", hint) : 0;
	snprintf(suffix + len, sizeof(suffix) - (size_t)len, "; see '%s%s%s --help'", self,
	         *verb != '\0' ? " " : "", verb);
	va_start(ap, fmt);
	warn_line(suffix, fmt, ap);
	va_end(ap);
	tool_exit(TOOL_USAGE);
}

void tool_die_by_signal(int sig)
{
	flush_before_fatal_error();
	setrlimit(RLIMIT_CORE,
	          &(struct rlimit){0, 0}); /* a core dump of this process would be of no use */
	raise_default(sig);
}

bool tool_is_terminal(int fd)
{
	return isatty(fd) == 1;
}

bool tool_has_colour(int fd)
{
	const char *term = tool_env("TERM");

	return tool_env("NO_COLOR") == NULL && term != NULL && strcmp(term, "dumb") != 0 &&
	       tool_is_terminal(fd);
}

const char *tool_env(const char *name)
{
	const char *value = getenv(name);

	if (value == NULL)
		return settings_get(name);
	return *value != '\0' ? hide_store_password(value) : NULL;
}

void *tool_alloc(size_t count, size_t size)
{
	void *p = calloc(count, size);

	if (p == NULL)
		tool_dief(TOOL_OSERR, "out of memory");
	return p;
}

void *tool_grow_array(void *array, size_t from, size_t to, size_t size)
{
	bool failed = false;

	array = array_grow(array, from, to, size, &failed);
	if (failed)
		tool_dief(TOOL_OSERR, "out of memory");
	return array;
}

static const char *absolute_env(const char *name)
{
	const char *value = location_env(name);

	return value != NULL && *value == '/' ? value : NULL;
}

static int find_user_state_dir(const char *tool, struct buf *b, struct err *e)
{
	const char *dir;

	if (geteuid() == 0)
		buf_printf(b, "/var/lib/shoal/%s", tool);
	else if ((dir = absolute_env("XDG_STATE_HOME")) != NULL)
		buf_printf(b, "%s/shoal/%s", dir, tool);
	else if ((dir = absolute_env("HOME")) != NULL)
		buf_printf(b, "%s/.local/state/shoal/%s", dir, tool);
	else
		return err_set(e, ENOENT,
		               "no default state directory: HOME is not set; name a directory, or "
		               "set STATE_DIRECTORY");
	buf_add_char(b, '\0');
	return buf_ok(b, e);
}

int tool_state_dir(const char *tool, struct buf *b, struct err *e)
{
	struct buf user = {0};

	if (!service_dir_get(b))
		return find_user_state_dir(tool, b, e);
	if (strcmp(tool, "dlock") == 0 && !b->failed && find_user_state_dir(tool, &user, e) == 0 &&
	    !service_dir_gets_locks(b->data, user.data)) {
		buf_done(b);
		*b = user;
		return 0;
	}
	buf_done(&user);
	service_dir_choose_store(b, tool);
	return buf_ok(b, e);
}

/*
 * Creates a directory and syncs its parent.  Otherwise a crash could remove the directory, together
 * with the durable store in it.
 */
static int make_dir(const char *path, mode_t mode, struct err *e)
{
	if (io_os.mkdirat(AT_FDCWD, path, mode) < 0)
		return errno == EEXIST ? 0 : err_sys(e, "create '%s'", path);
	return file_sync_parent(&io_os, path, e);
}

int tool_make_parents(const char *path, struct err *e)
{
	mode_t mode = geteuid() == 0 ? 0755 : 0700;
	char *copy = strdup(path);
	int result = local_path_check(path, e);

	if (copy == NULL)
		return err_sys(e, "create the directories of '%s'", path);
	for (char *p = copy + 1; *copy != '\0' && result == 0; p++) {
		p = strchr(p, '/');
		if (p == NULL)
			break;
		*p = '\0';
		result = make_dir(copy, mode, e);
		*p = '/';
	}
	free(copy);
	/* System users such as www-data often have no home directory that they can write to. */
	if (result < 0 && e->code == EACCES && strstr(path, "/.local/state/shoal/") != NULL) {
		const struct err why = *e;

		err_set(e, why.code,
		        "%s; set XDG_STATE_HOME to a directory that this user can write to",
		        why.msg);
	}
	return result;
}
