#include "holder.h"

#include <string.h>
#include <unistd.h>

#include "base/json/json_out.h"
#include "base/text.h"
#include "base/utf8_cut.h"
#include "dlock/once.h"
#include "os/clock.h"
#include "os/proc/proc_descendants.h"
#include "os/proc/proc_group.h"
#include "os/proc/proc_life.h"
#include "tool/ci.h"

/* Length of a timestamp such as 2026-12-18T05:31:18.123456Z up to its whole seconds. */
#define SECONDS_LEN 19
#define JOB_URL_MAX 200
#define COMMAND_MAX 256 /* Maximum number of bytes of the command line in a description. */

const char *holder_host_name(void)
{
	static char host[HOST_MAX + 1];

	(void)gethostname(host, HOST_MAX);
	return host;
}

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

	buf_add_char(ret, '{');
	json_add_str(ret, "name", name);
	json_add_span(ret, "owner", (struct span){owner, ID_HEX_LEN});
	json_add_str(ret, "host", holder_host_name());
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
	for (struct span rest = span_str(held != NULL ? held : ""); rest.len > 0;)
		if (span_is(span_cut(&rest, ' '), span_str(owner)) && *owner != '\0')
			return true;
	return false;
}

static enum proc_life check_member_life(const struct json_value *object, const char *key)
{
	struct buf name = {0};
	enum proc_life life = PROC_IS_HIDDEN;

	holder_member_text(object, key, &name);
	buf_add_char(&name, '\0');
	if (!name.failed && name.len > 1)
		life = proc_life_check(name.data);
	buf_done(&name);
	return life;
}

bool holder_is_abandoned(const struct holder *holder, pid_t script)
{
	return holder_member_pid(&holder->json, "for") == script && holder->owner[0] != '\0' &&
	       check_member_life(&holder->json, "script") == PROC_LIVES &&
	       check_member_life(&holder->json, "subshell") == PROC_HAS_ENDED &&
	       !proc_descendants_alive(&(struct proc_descendants){.mark = holder->owner});
}

bool holder_script_has_ended(const struct holder *holder)
{
	const pid_t script = holder_member_pid(&holder->json, "for");

	return script > 0 && holder_is_on_this_host(holder) && !proc_is_alive(script);
}

struct json_value parse_store_line(struct span line)
{
	struct json_doc doc;
	struct err ignored;

	return line.len > 0 && json_scan(line.p, line.len, &doc, &ignored) == 0
	           ? doc.value
	           : (struct json_value){0};
}

bool holder_parse_next(struct span *lines, struct holder *ret)
{
	struct json_value json, owner, shared;
	struct span line;

	if (!next_complete_line(lines, &line))
		return false;
	json = parse_store_line(line);
	owner = json_each_find(&json, "owner");
	shared = json_each_find(&json, "shared");
	*ret = (struct holder){.line = line,
	                       .json = json,
	                       .token = json_each_u64(&json, "token", 0),
	                       .shared = shared.type == JSON_BOOL && *shared.p == 't',
	                       .holders = json_each_u64(&json, "holders", 0),
	                       .is_overdue = json_each_find(&json, "overdue").type != JSON_NONE};
	if (owner.type == JSON_STRING && owner.len == ID_HEX_LEN + 2 &&
	    strspn(owner.p + 1, "0123456789abcdef") == ID_HEX_LEN)
		memcpy(ret->owner, owner.p + 1, ID_HEX_LEN);
	ret->is_enclosing = holder_is_listed(ret->owner, tool_env("DLOCK_HELD"));
	return true;
}

void holder_member_text(const struct json_value *object, const char *key, struct buf *ret)
{
	const struct json_value value = json_each_find(object, key);

	if (value.type != JSON_NONE && !json_each_text(object, key, ret))
		(void)json_compact(ret, &value);
}

pid_t holder_member_pid(const struct json_value *object, const char *key)
{
	const uint64_t pid = json_each_u64(object, key, 0);

	return pid <= INT32_MAX ? (pid_t)pid : 0;
}

int64_t holder_member_time(const struct json_value *object, const char *key)
{
	const struct json_value time = json_each_find(object, key);
	struct err ignored;
	int64_t ns = 0;

	if (time.type == JSON_STRING)
		(void)text_get_time(time.p + 1, time.len - 2, &ns, &ignored);
	return ns;
}

void holder_add_time_cell(struct table *table, const struct json_value *object, const char *key)
{
	const int64_t ns = holder_member_time(object, key);
	char text[TEXT_TIME_LEN];

	text_put_time(text, ns);
	text[SECONDS_LEN] = 'Z';
	table_add(table, text, ns != 0 ? SECONDS_LEN + 1 : 0);
}

void holder_add_cell(struct table *table, const struct json_value *object, const char *key)
{
	struct buf text = {0};

	holder_member_text(object, key, &text);
	table_add(table, text.data, text.len);
	buf_done(&text);
}

static void append_labeled_member(struct buf *out, const struct holder *holder, const char *before,
                                  const char *key)
{
	if (json_each_find(&holder->json, key).type == JSON_NONE)
		return;
	buf_add_str(out, before);
	holder_member_text(&holder->json, key, out);
}

static void append_holder_process(struct buf *out, const struct holder *holder, const char *before)
{
	append_labeled_member(out, holder, before, "pid");
	append_labeled_member(out, holder, " on ", "host");
	append_labeled_member(out, holder, " since ", "since");
}

void holder_format_message(const struct holder *holder, struct buf *ret)
{
	append_holder_process(ret, holder, "process ");
	append_labeled_member(ret, holder, ": ", "command");
	append_labeled_member(ret, holder, "; see ", "ci_job");
}

bool holder_is_on_this_host(const struct holder *holder)
{
	const struct json_value value = json_each_find(&holder->json, "host");

	return json_string_is(&value, holder_host_name());
}

void holder_explain_refusal(const char *name, struct span lines, struct job_verdict *ret)
{
	struct buf text = {0};
	struct holder holder = {0};
	bool is_here = false;

	while (!is_here && holder_parse_next(&lines, &holder))
		is_here = holder_is_on_this_host(&holder);
	ret->reason = is_here ? SKIP_LOCKED_HERE : SKIP_LOCKED_ELSEWHERE;
	/* The holder's command is left out, because its arguments may contain secrets. */
	append_holder_process(&text, &holder, " by process ");
	job_detail_printf(ret->detail, "'%s' is held%.*s", name, (int)text.len,
	                  text.len > 0 ? text.data : "");
	buf_done(&text);
}
