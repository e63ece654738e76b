#include "daemon/grant.h"

#include <errno.h>

#include "base/count.h"
#include "base/json/json_out.h"

static const char *const right_names[] = {
    [GRANT_NOTHING] = "nothing", [GRANT_PING] = "ping",   [GRANT_ADD] = "add",
    [GRANT_READ] = "read",       [GRANT_WRITE] = "write", [GRANT_ADMIN] = "admin"};

/* The tools keep the data of a name in keys that begin with one of these texts and the name. */
static const char *const tool_prefixes[] = {"dlock/",      "dlock,queue/",  "dlock,note/",
                                            "dlock,runs/", "dlock,forced/", "ratelimit/"};

const char *grant_right_name(enum grant_right right)
{
	return right_names[right];
}

enum grant_right grant_right_by_name(struct span name)
{
	for (size_t i = 0; i < COUNT(right_names); i++)
		if (span_is(name, span_str(right_names[i])))
			return (enum grant_right)i;
	return GRANT_NOTHING;
}

struct span grant_next_word(struct span *line)
{
	size_t n = 0;

	while (line->len > 0 && (line->p[0] == ' ' || line->p[0] == '\t'))
		span_take(line, 1);
	while (n < line->len && line->p[n] != ' ' && line->p[n] != '\t')
		n++;
	return span_take(line, n);
}

enum grant_right grant_next_prefix(struct span *prefixes, struct span *ret)
{
	*ret = grant_next_word(prefixes);
	if (span_take_prefix(ret, "write:"))
		return GRANT_WRITE;
	return span_take_prefix(ret, "read:") ? GRANT_READ : GRANT_NOTHING;
}

static struct span without_tool_prefix(struct span key)
{
	for (size_t i = 0; i < COUNT(tool_prefixes); i++)
		if (span_take_prefix(&key, tool_prefixes[i]))
			break;
	return key;
}

static int check_prefix(struct span prefix, struct err *e)
{
	if (!span_has_suffix(prefix, span_str("/")))
		return err_set(e, EINVAL, "a prefix must end with '/', as in shop/");
	if (without_tool_prefix(prefix).len < prefix.len)
		return err_set(
		    e, EINVAL,
		    "a prefix must not begin with dlock/ or ratelimit/; shop/ covers the "
		    "locks and limits whose names begin with shop/");
	for (size_t i = 0; i < prefix.len; i++)
		if ((unsigned char)prefix.p[i] < ' ')
			return err_set(e, EINVAL, "a prefix must not contain control characters");
	return 0;
}

int grant_check(const struct grant *g, struct err *e)
{
	struct span rest = g->prefixes, prefix;

	if (rest.len > GRANT_PREFIXES_MAX)
		return err_set(e, EINVAL, "the prefixes have more than %d bytes",
		               GRANT_PREFIXES_MAX);
	if (rest.len > 0 && g->right != GRANT_READ && g->right != GRANT_WRITE)
		return err_set(e, EINVAL, "only the rights read and write can have prefixes");
	while (rest.len > 0) {
		const enum grant_right right = grant_next_prefix(&rest, &prefix);

		if (right == GRANT_NOTHING)
			return err_set(e, EINVAL,
			               "only read:PREFIX and write:PREFIX may follow the name");
		if (right > g->right)
			return err_set(e, EINVAL, "write:PREFIX requires the right write");
		if (check_prefix(prefix, e) < 0)
			return -1;
	}
	return 0;
}

bool grant_has_right(const struct grant *g, enum grant_right needed)
{
	if (g->right == GRANT_READ && (needed == GRANT_PING || needed == GRANT_ADD))
		return false;
	return g->right >= needed;
}

bool grant_has_key(const struct grant *g, enum grant_right needed, struct span key)
{
	struct span rest = g->prefixes, prefix;

	if (rest.len == 0)
		return grant_has_right(g, needed);
	key = without_tool_prefix(key);
	for (enum grant_right right; (right = grant_next_prefix(&rest, &prefix)) != GRANT_NOTHING;)
		if (right >= needed && span_has_prefix(key, prefix))
			return true;
	return false;
}

/* Returns true if a shorter prefix of g, or an earlier equal prefix, covers `own`. */
static bool is_redundant_prefix(const struct grant *g, enum grant_right needed, struct span own)
{
	struct span rest = g->prefixes, other;

	for (enum grant_right right; (right = grant_next_prefix(&rest, &other)) != GRANT_NOTHING;)
		if (right >= needed && span_has_prefix(own, other) &&
		    (other.len < own.len || other.p < own.p))
			return true;
	return false;
}

static void put_prefixes_json(struct buf *to, const char *field, const struct grant *g,
                              enum grant_right needed)
{
	struct span rest = g->prefixes, prefix;
	const char *comma = "";

	json_out_key(to, field);
	buf_add_char(to, '[');
	if (rest.len == 0 && grant_has_right(g, needed))
		buf_add_str(to, "\"\"");
	for (enum grant_right right; (right = grant_next_prefix(&rest, &prefix)) != GRANT_NOTHING;)
		if (right >= needed && !is_redundant_prefix(g, needed, prefix)) {
			buf_add_str(to, comma);
			json_out_string(to, prefix.p, prefix.len);
			comma = ",";
		}
	buf_add_char(to, ']');
}

void grant_put_json(struct buf *to, const struct grant *g)
{
	json_add_span(to, "Name", g->name);
	json_add_str(to, "Right", grant_right_name(g->right));
	put_prefixes_json(to, "Read", g, GRANT_READ);
	put_prefixes_json(to, "Write", g, GRANT_WRITE);
}
