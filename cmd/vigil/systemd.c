#include "systemd.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "os/proc/coproc.h"
#include "vigil/cron/shell_words.h"

#define CALL_WAIT_NS (10 * CLOCK_NS_PER_SEC)

bool systemd_is_running(bool is_user)
{
	char bus[48];

	snprintf(bus, sizeof(bus), "/run/user/%ju/bus", (uintmax_t)geteuid());
	return access("/run/systemd/system", F_OK) == 0 && (!is_user || access(bus, F_OK) == 0);
}

static int await_call(struct coproc *c, size_t size_max, struct buf *reply, struct err *e)
{
	const int64_t deadline_ns = clock_mono_ns() + CALL_WAIT_NS;
	struct span text = {0};
	enum coproc_result result = coproc_read_rest(c, size_max, &text, deadline_ns, e);

	if (result == COPROC_FAILED || result == COPROC_TIMEOUT)
		text = coproc_unread(c);
	buf_add(reply, text.p, text.len);
	if (result == COPROC_FAILED)
		return -1;
	if (coproc_wait(c, deadline_ns, e) != COPROC_READY)
		return err_set(e, ETIMEDOUT, "no reply within 10 seconds");
	if (c->command.proc.code == 0)
		return buf_ok(reply, e);
	text = buf_span(&c->err);
	text = span_cut(&text, '\n');
	return err_set(e, c->command.proc.code > 128 ? EINTR : PROGRAM_FAILED, "%.*s",
	               (int)text.len, text.len > 0 ? text.p : "");
}

int program_call(const char *const *argv, size_t size_max, struct buf *reply, struct err *e)
{
	char runtime[48];
	/* Cron does not set the variable by which --user finds the user's manager. */
	const char *const env[] = {runtime, "LC_ALL=C", "SYSTEMD_COLORS=0", NULL};
	const struct coproc_spec spec = {
	    .argv = (char *const *)(uintptr_t)argv, .env = env, .keep_stderr = true};
	struct coproc c = {0};
	int result;

	snprintf(runtime, sizeof(runtime), "XDG_RUNTIME_DIR=/run/user/%ju", (uintmax_t)geteuid());
	if (coproc_start(&c, &spec, e) < 0)
		return -1;
	coproc_end_input(&c);
	result = await_call(&c, size_max, reply, e);
	coproc_done(&c);
	return result < 0 ? err_wrap(e, "%s", argv[0]) : 0;
}

int systemd_get_unit(bool is_user, struct span unit, struct buf *reply, struct json_value *ret,
                     struct err *e)
{
	struct buf path = {0};
	struct json_doc d;
	int result;

	buf_add_str(&path, "/org/freedesktop/systemd1/unit/");
	for (size_t i = 0; i < unit.len; i++)
		buf_printf(&path, isalnum((unsigned char)unit.p[i]) ? "%c" : "_%02x",
		           (unsigned char)unit.p[i]);
	buf_add_char(&path, '\0');
	buf_clear(reply);
	result = buf_ok(&path, e);
	if (result == 0)
		result = program_call(
		    (const char *[]){"busctl", is_user ? "--user" : "--system", "--json=short",
		                     "call", "org.freedesktop.systemd1", path.data,
		                     "org.freedesktop.DBus.Properties", "GetAll", "s", "", NULL},
		    SYSTEMD_REPLY_MAX, reply, e);
	buf_done(&path);
	if (result < 0)
		return -1;
	if (json_scan(reply->data, reply->len, &d, e) < 0)
		return err_wrap(e, "the reply of busctl");
	*ret = systemd_field(json_each_find(&d.value, "data"), 0);
	return 0;
}

struct json_value systemd_property(const struct json_value *unit, const char *name)
{
	const struct json_value variant = json_each_find(unit, name);

	return json_each_find(&variant, "data");
}

bool systemd_property_is(const struct json_value *unit, const char *name, const char *list)
{
	return shell_is_listed(systemd_text(systemd_property(unit, name)), list);
}

struct json_value systemd_field(struct json_value structure, size_t index)
{
	struct json_member m;
	struct json_each it;

	for (json_each_begin(&it, &structure); json_each_next(&it, &m); index--)
		if (index == 0)
			return m.value;
	return (struct json_value){0};
}

struct span systemd_text(struct json_value string)
{
	return string.type == JSON_STRING ? (struct span){string.p + 1, string.len - 2}
	                                  : span_str("");
}

void systemd_put_text(struct buf *b, struct json_value string)
{
	const struct span text = systemd_text(string);
	struct err ignored;

	(void)json_unescape(b, text.p, text.len, &ignored);
}

int64_t systemd_ns(struct json_value microseconds)
{
	int64_t us;

	/* The limit, in the year 2116, lets callers add a duration without an overflow. */
	return json_get_i64(&microseconds, &us) && us > 0 && us < INT64_MAX / 2 / CLOCK_NS_PER_US
	           ? us * CLOCK_NS_PER_US
	           : 0;
}
