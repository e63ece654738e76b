#include "vigil/notify/receiver_list.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/text_file.h"
#include "net/client/post.h"
#include "os/access/secret.h"

int receiver_list_add(struct receiver_list *l, const struct receiver *r, struct err *e)
{
	const char *url = receiver_http_url(r);
	unsigned char number = 1;

	if (l->count == RECEIVERS_MAX)
		return err_set(e, E2BIG, "there are more than %d receivers", RECEIVERS_MAX);
	if (url != NULL && post_check_url(url, e) < 0)
		return -1;
	for (size_t i = 0; i < l->count; i++)
		if (l->list[i].kind == r->kind)
			number++;
	l->list[l->count] = *r;
	snprintf(l->list[l->count++].label, RECEIVER_LABEL_SIZE, "%s-%u",
	         receiver_kind_name(r->kind), number);
	return 0;
}

static int add_receiver_line(struct receiver_list *l, char *line, size_t len, struct err *e)
{
	struct receiver r;

	if (len > RECEIVER_LINE_MAX || memchr(line, '\0', len) != NULL) {
		err_set(e, EINVAL, "the line must be text of at most %d bytes", RECEIVER_LINE_MAX);
		return text_file_explain(e, (struct span){line, len});
	}
	line[len] = '\0';
	if (receiver_parse(line, &r, e) < 0)
		return -1;
	for (size_t i = 0; i < l->count; i++)
		if (receiver_hash(&l->list[i]) == receiver_hash(&r))
			return err_set(e, EINVAL, "the receiver %s already has this destination",
			               l->list[i].label);
	if (receiver_list_add(l, &r, e) == 0)
		return 0;
	/* The parser of URLs may quote a word that it takes for a host name or a port. */
	return e->code == E2BIG || e->code == EPERM
	           ? -1
	           : err_set(e, EINVAL,
	                     "the URL must be http:// or https://, without a "
	                     "password, and its password-file must be valid");
}

int receiver_list_read(struct receiver_list *l, const char *path, struct err *e)
{
	struct span rest, line;
	int result = 0;

	if (secret_read(path, RECEIVERS_FILE_MAX, &l->text, e) < 0)
		return err_wrap(e, "read the receivers");
	/* The last line needs room for its NUL. */
	buf_add_char(&l->text, '\n');
	if (buf_ok(&l->text, e) < 0)
		return -1;
	rest = buf_span(&l->text);
	for (size_t number = 0; text_file_next_line(&rest, &line, &number);) {
		char *writable = l->text.data + (line.p - l->text.data);
		struct err why;

		if (line.p[0] != '#' && add_receiver_line(l, writable, line.len, &why) < 0 &&
		    result == 0)
			result = err_set(e, EINVAL, "%s: line %zu: %s; see vigil-notify(7)", path,
			                 number, why.msg);
	}
	return result;
}

void receiver_list_done(struct receiver_list *l)
{
	secret_done(&l->text);
	l->count = 0;
}

bool receiver_list_routes_to(const struct receiver_list *l, const struct receiver *r,
                             struct span host, struct span job)
{
	for (size_t i = 0; i < l->count; i++)
		if (receiver_matches(&l->list[i], host, job))
			return receiver_matches(r, host, job);
	return true;
}
