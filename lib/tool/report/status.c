#include "tool/report/status.h"

#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <unistd.h>

#include "base/json/json_out.h"
#include "os/wait.h"

void status_option(struct status *st, const struct opts *o)
{
	int fd = (int)opts_u64(o, 0, INT_MAX);
	int flags = fcntl(fd, F_GETFL);

	if (flags < 0)
		opts_bad(o, "descriptor %d is not open", fd);
	if ((flags & O_ACCMODE) == O_RDONLY)
		opts_bad(o, "descriptor %d is not open for writing", fd);
	if (fd > STDERR_FILENO)
		(void)fcntl(fd, F_SETFD, FD_CLOEXEC);
	signal(SIGPIPE, SIG_IGN);
	st->fd = fd;
}

void status_begin(struct status *st, const char *event)
{
	if (st->fd < 0)
		return;
	buf_clear(&st->line);
	buf_add_char(&st->line, '{');
	status_text(st, "event", event);
}

void status_seq(struct status *st, const char *key, uint64_t seq)
{
	if (st->fd < 0)
		return;
	json_out_key(&st->line, key);
	json_out_seq(&st->line, seq);
}

void status_u64(struct status *st, const char *key, uint64_t v)
{
	if (st->fd < 0)
		return;
	json_add_u64(&st->line, key, v);
}

void status_u64_string(struct status *st, const char *key, uint64_t v)
{
	if (st->fd < 0)
		return;
	json_add_u64_string(&st->line, key, v);
}

void status_text(struct status *st, const char *key, const char *s)
{
	if (st->fd < 0)
		return;
	json_add_str(&st->line, key, s);
}

void status_json(struct status *st, const char *key, const char *p, size_t len)
{
	if (st->fd < 0)
		return;
	json_out_key(&st->line, key);
	buf_add(&st->line, p, len);
}

int status_end(struct status *st, struct err *e)
{
	if (st->fd < 0)
		return 0;
	buf_add_str(&st->line, "}\n");
	if (buf_ok(&st->line, e) < 0)
		return -1;
	if (wait_write(st->fd, st->line.data, st->line.len) < 0)
		return err_sys(e, "write to the descriptor of --status-fd");
	return 0;
}

void status_done(struct status *st)
{
	buf_done(&st->line);
}
