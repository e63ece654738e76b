#include "vigil/run/claim.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "base/text.h"
#include "os/access/untrusted.h"
#include "os/file.h"

#define FIRST_LINE_MAX (PATH_MAX + 64)
#define TIME_MAX_NS    (INT64_MAX / 2) /* Small enough that adding a duration cannot overflow. */

static const char *const state_names[CLAIM_STATES] = {"none", "reserved", "taking", "held"};

int64_t claim_lease_ns(int64_t interval_ns)
{
	int64_t lease_ns;

	if (interval_ns < 0 || interval_ns > CLAIM_LEASE_MAX_NS)
		return CLAIM_LEASE_MIN_NS;
	lease_ns = CLAIM_LEASE_MIN_NS + 2 * interval_ns;
	return lease_ns < CLAIM_LEASE_MAX_NS ? lease_ns : CLAIM_LEASE_MAX_NS;
}

bool claim_is_expired(const struct run_claim *c, int64_t previous_ns, int64_t now_ns)
{
	int64_t earlier_ns = previous_ns < now_ns ? previous_ns : now_ns;
	int64_t later_ns = previous_ns < now_ns ? now_ns : previous_ns;

	/*
	 * A claim that ends too far in the future also counts as expired, because only a check with
	 * a wrong clock could have written it.
	 */
	return c->until_ns < earlier_ns ||
	       c->until_ns - CLAIM_LEASE_MAX_NS - CLAIM_LEASE_MIN_NS > later_ns;
}

void claim_put(struct buf *b, const struct run_claim *c)
{
	buf_printf(b, "%s %jd %jd %s\n", state_names[c->state], (intmax_t)c->since_ns,
	           (intmax_t)c->until_ns, strchr(c->store, '\n') == NULL ? c->store : "");
}

static bool next_claim_time(struct span *line, int64_t *ret_ns)
{
	const struct span word = span_cut(line, ' ');
	struct err ignored;
	uint64_t ns;

	if (line->p == NULL || text_get_u64(word.p, word.len, 0, TIME_MAX_NS, &ns, &ignored) < 0)
		return false;
	*ret_ns = (int64_t)ns;
	return true;
}

void claim_parse(struct span *text, struct run_claim *ret)
{
	struct span line = span_cut(text, '\n');
	const struct span state = span_cut(&line, ' ');

	*ret = (struct run_claim){.state = CLAIM_NONE};
	if (text->p == NULL || !next_claim_time(&line, &ret->since_ns) ||
	    !next_claim_time(&line, &ret->until_ns) || line.len >= sizeof(ret->store))
		return;
	memcpy(ret->store, line.p, line.len);
	for (enum claim_state s = CLAIM_NONE; s < CLAIM_STATES; s++)
		if (span_is(state, span_str(state_names[s])))
			ret->state = s;
}

void claim_read(int dir, struct run_claim *ret, struct buf *ret_jobs)
{
	char first[FIRST_LINE_MAX];
	struct err ignored;
	int fd = untrusted_open(&io_os, dir, CLAIM_FILE, O_RDONLY, 0, &ignored);
	ssize_t len = fd >= 0 ? file_read_at(&io_os, fd, first, sizeof(first), 0, &ignored) : 0;
	struct span rest = {first, len > 0 ? (size_t)len : 0};

	claim_parse(&rest, ret);
	if (ret_jobs != NULL && ret->state != CLAIM_NONE &&
	    lseek(fd, rest.p - first, SEEK_SET) >= 0)
		(void)file_read_fd(fd, CLAIM_FILE, CLAIM_FILE_MAX, ret_jobs, &ignored);
	file_close(&io_os, fd);
}

int claim_write(int dir, const struct run_claim *c, struct span jobs, struct err *e)
{
	struct buf b = {0};
	int result;

	claim_put(&b, c);
	if (jobs.len > 0 && jobs.len <= CLAIM_FILE_MAX)
		buf_add(&b, jobs.p, jobs.len);
	result = buf_ok(&b, e) < 0
	             ? -1
	             : file_replace_unsynced(&io_os, dir, CLAIM_FILE, b.data, b.len, 0600, e);
	buf_done(&b);
	return result;
}

int claim_extend(int dir, int64_t until_ns, struct err *e)
{
	struct buf before = {0}, after = {0};
	struct run_claim c;
	int fd = -1, result = -1;

	claim_read(dir, &c, NULL);
	claim_put(&before, &c);
	c.until_ns = until_ns;
	claim_put(&after, &c);
	if (c.state == CLAIM_NONE || before.failed || after.failed || before.len != after.len)
		err_set(e, EINVAL, "the claim cannot be changed in place");
	else if ((fd = untrusted_open(&io_os, dir, CLAIM_FILE, O_WRONLY, 0, e)) >= 0)
		result = file_write_all(&io_os, fd, after.data, after.len, 0, e);
	file_close(&io_os, fd);
	buf_done(&before);
	buf_done(&after);
	return result;
}
