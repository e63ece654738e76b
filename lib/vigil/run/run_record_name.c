/* run_record_name: the names of hosts, users, jobs and streams in records. */
#include <errno.h>

#include "vigil/run/run_record.h"

static bool is_name_alnum(char c)
{
	return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
}

int record_check_name(const char *what, struct span name, size_t max, struct err *e)
{
	if (name.len == 0)
		return err_set(e, EINVAL, "the name of the %s is empty", what);
	if (name.len > max)
		return err_set(e, EINVAL, "the name of the %s has %zu bytes; the limit is %zu",
		               what, name.len, max);
	for (size_t i = 0; i < name.len; i++) {
		char c = name.p[i];

		if (is_name_alnum(c) || c == '_' || c == '+' || c == '@' ||
		    (i > 0 && (c == '.' || c == '-')))
			continue;
		return err_set(e, EINVAL,
		               "invalid %s name '%.*s': use only letters, digits and . _ - + @, "
		               "and do not begin with . or -",
		               what, (int)name.len, name.p);
	}
	return 0;
}

void record_put_stream(struct buf *b, const struct run_record *r)
{
	buf_add(b, r->host.p, r->host.len);
	if (r->job.len == 0)
		return;
	buf_add_char(b, ':');
	buf_add(b, r->user.p, r->user.len);
	buf_add_char(b, ':');
	buf_add(b, r->job.p, r->job.len);
}
