#include "holder.h"

#include <string.h>
#include <unistd.h>

#include "base/json/json.h"
#include "base/json/json_out.h"
#include "base/text.h"
#include "base/utf8_cut.h"
#include "dlock/once.h"
#include "os/clock.h"
#include "os/proc/proc_descendants.h"
#include "os/proc/proc_group.h"
#include "os/proc/proc_life.h"
#include "tool/ci.h"

#define JOB_URL_MAX 200
#define COMMAND_MAX 256 /* Maximum number of bytes of the command line in a description. */

/* Appends the member "command": the arguments joined by spaces, in at most COMMAND_MAX bytes. */
static void add_holder_command(struct buf *to, char *const *command)
{
	char text[COMMAND_MAX + 1]; /* The extra byte shows whether a character would be split. */
	size_t len = 0;

	for (; *command != NULL && len < sizeof(text); command++) {
		size_t n = strlen(*command);

		if (len > 0)
			text[len++] = ' ';
		if (n > sizeof(text) - len)
			n = sizeof(text) - len;
		memcpy(text + len, *command, n);
		len += n;
	}
	json_add_span(to, "command", utf8_head((struct span){text, len}, COMMAND_MAX));
}

/* A URL needs no escapes, which could make the description exceed LOCK_HOLDER_MAX. */
static void add_holder_job_url(struct buf *to)
{
	struct buf url = {0};
	size_t plain = 0;

	ci_put_job_url(&url);
	while (plain < url.len && url.data[plain] > ' ' && strchr("\"\\", url.data[plain]) == NULL)
		plain++;
	if (plain > 0 && plain == url.len && plain <= JOB_URL_MAX)
		json_add_span(to, "ci_job", buf_span(&url));
	buf_done(&url);
}

/* Identifies the script and the subshell that has called hold; see holder_is_abandoned(). */
static void add_holder_subshell(struct buf *to, const struct proc_subshells *subshells)
{
	char script[PROC_LIFE_MAX], caller[PROC_LIFE_MAX];
	struct err ignored;

	if (!proc_subshells_include(subshells, subshells->caller) ||
	    proc_life_name(subshells->script, script, &ignored) < 0 ||
	    proc_life_name(subshells->caller, caller, &ignored) < 0)
		return;
	json_add_str(to, "script", script);
	json_add_str(to, "subshell", caller);
}

void holder_describe(const struct dlock_job *job, const char *name,
                     const char owner[ID_HEX_LEN + 1], bool with_arguments, struct buf *ret)
{
	char *const name_only[] = {job->command[0], NULL};
	char host[HOST_MAX + 1] = "";

	(void)gethostname(host, HOST_MAX); /* A longer name is truncated. */
	buf_add_char(ret, '{');
	json_add_str(ret, "name", name);
	json_add_span(ret, "owner", (struct span){owner, ID_HEX_LEN});
	json_add_str(ret, "host", host);
	json_add_u64(ret, "pid", (uint64_t)getpid());
	if (job->pid > 0)
		json_add_u64(ret, "for", (uint64_t)job->pid);
	json_add_time(ret, "since", clock_wall_ns());
	json_add_bool(ret, "shared", job->shared);
	if (job->holders > 0)
		json_add_u64(ret, "holders", job->holders);
	if (job->restart)
		json_add_bool(ret, "restart", true);
	add_holder_subshell(ret, &job->subshells);
	add_holder_job_url(ret);
	add_holder_command(ret, with_arguments ? job->command : name_only);
	buf_add_char(ret, '}');
}

/* The search cannot match inside a string value, because quotes are escaped there. */
void holder_update_time(const struct buf *holder)
{
	static const char key[] = ",\"since\":\"";
	char *at = memmem(holder->data, holder->len, key, sizeof(key) - 1);

	if (at != NULL)
		text_put_time(at + sizeof(key) - 1, clock_wall_ns());
}

bool holder_is_listed(const char *owner, const char *held)
{
	while (held != NULL && *held != '\0') {
		const size_t len = strcspn(held, " ");

		if (len > 0 && span_is((struct span){held, len}, span_str(owner)))
			return true;
		held += len + (held[len] == ' ');
	}
	return false;
}

static enum proc_life check_member_life(const struct json_doc *doc, const char *key)
{
	struct buf name = {0};
	enum proc_life life = PROC_IS_HIDDEN;

	holder_member_text(doc, key, &name);
	buf_add_char(&name, '\0');
	if (!name.failed && name.len > 1)
		life = proc_life_check(name.data);
	buf_done(&name);
	return life;
}

bool holder_is_abandoned(const struct holder *holder, pid_t script)
{
	struct json_doc doc;
	struct err ignored;

	return json_scan(holder->line.p, holder->line.len, &doc, &ignored) == 0 &&
	       holder_member_pid(&doc, "for") == script && holder->owner[0] != '\0' &&
	       check_member_life(&doc, "script") == PROC_LIVES &&
	       check_member_life(&doc, "subshell") == PROC_HAS_ENDED &&
	       !proc_descendants_alive(&(struct proc_descendants){.mark = holder->owner});
}

bool holder_script_has_ended(const struct holder *holder)
{
	struct json_doc doc;

	return holder_is_on_this_host(holder, &doc) && holder_member_pid(&doc, "for") > 0 &&
	       !proc_is_alive(holder_member_pid(&doc, "for"));
}

bool holder_parse_next(struct span *lines, struct holder *ret)
{
	struct span line;
	const struct json_value *value;
	struct json_doc doc;
	struct err ignored;

	if (!next_complete_line(lines, &line))
		return false;
	*ret = (struct holder){.line = line};
	if (json_scan(ret->line.p, ret->line.len, &doc, &ignored) == 0) {
		if ((value = json_find(&doc, "token")) != NULL)
			(void)json_get_u64(value, &ret->token, &ignored);
		value = json_find(&doc, "owner");
		if (value != NULL && value->type == JSON_STRING && value->len == ID_HEX_LEN + 2 &&
		    strspn(value->p + 1, "0123456789abcdef") == ID_HEX_LEN)
			memcpy(ret->owner, value->p + 1, ID_HEX_LEN);
		value = json_find(&doc, "shared");
		ret->shared = value != NULL && *value->p == 't';
		if ((value = json_find(&doc, "holders")) != NULL)
			(void)json_get_u64(value, &ret->holders, &ignored);
		ret->restarts = json_find(&doc, "restart") != NULL;
		ret->is_overdue = json_find(&doc, "overdue") != NULL;
		ret->is_enclosing = holder_is_listed(ret->owner, tool_env("DLOCK_HELD"));
	}
	return true;
}

void holder_member_text(const struct json_doc *doc, const char *key, struct buf *ret)
{
	const struct json_value *value = json_find(doc, key);
	struct err ignored;

	if (value != NULL && value->type == JSON_STRING)
		(void)json_unescape(ret, value->p + 1, value->len - 2, &ignored);
	else if (value != NULL)
		(void)json_compact(ret, value);
}

pid_t holder_member_pid(const struct json_doc *doc, const char *key)
{
	const struct json_value *value = json_find(doc, key);
	struct err ignored;
	uint64_t n;

	return value != NULL && json_get_u64(value, &n, &ignored) == 0 && n <= INT32_MAX ? (pid_t)n
	                                                                                 : 0;
}

int64_t holder_member_time(const struct json_doc *doc, const char *key)
{
	struct buf text = {0};
	struct err ignored;
	int64_t ns = 0;

	holder_member_text(doc, key, &text);
	if (text.len == 0 || text_get_time(text.data, text.len, &ns, &ignored) < 0)
		ns = 0;
	buf_done(&text);
	return ns;
}

void holder_add_cell(struct table *table, const struct json_doc *doc, const char *key)
{
	struct buf text = {0};

	holder_member_text(doc, key, &text);
	table_add(table, text.data, text.len);
	buf_done(&text);
}

static void append_labeled_member(struct buf *out, const struct json_doc *doc, const char *before,
                                  const char *key)
{
	if (json_find(doc, key) == NULL)
		return;
	buf_add_str(out, before);
	holder_member_text(doc, key, out);
}

void holder_format_message(const struct holder *holder, struct buf *ret)
{
	struct json_doc doc;
	struct err ignored;

	if (json_scan(holder->line.p, holder->line.len, &doc, &ignored) == 0) {
		append_labeled_member(ret, &doc, "process ", "pid");
		append_labeled_member(ret, &doc, " on ", "host");
		append_labeled_member(ret, &doc, " since ", "since");
		append_labeled_member(ret, &doc, ": ", "command");
		append_labeled_member(ret, &doc, "; see ", "ci_job");
	}
}

bool holder_is_on_this_host(const struct holder *holder, struct json_doc *ret)
{
	char host[HOST_MAX + 1] = "";
	const struct json_value *value;
	struct err ignored;

	(void)gethostname(host, HOST_MAX);
	return json_scan(holder->line.p, holder->line.len, ret, &ignored) == 0 &&
	       (value = json_find(ret, "host")) != NULL && json_string_is(value, host);
}

void holder_explain_refusal(const char *name, struct span lines, struct job_verdict *ret)
{
	struct json_doc doc;
	struct buf text = {0};
	struct holder holder = {0};
	struct err ignored;
	bool is_here = false;

	while (!is_here && holder_parse_next(&lines, &holder))
		is_here = holder_is_on_this_host(&holder, &doc);
	ret->reason = is_here ? SKIP_LOCKED_HERE : SKIP_LOCKED_ELSEWHERE;
	/* The holder's command is left out, because its arguments may contain secrets. */
	if (holder.line.len > 0 && json_scan(holder.line.p, holder.line.len, &doc, &ignored) == 0) {
		append_labeled_member(&text, &doc, " by process ", "pid");
		append_labeled_member(&text, &doc, " on ", "host");
		append_labeled_member(&text, &doc, " since ", "since");
	}
	job_detail_printf(ret->detail, "'%s' is held%.*s", name, (int)text.len,
	                  text.len > 0 ? text.data : "");
	buf_done(&text);
}
