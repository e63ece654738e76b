/*
 * cron_timers: asks systemd for its timers and their services.
 *
 * The replies are reduced to one line of JSON for each timer, {"timer":{...},"service":{...}}, with
 * the properties that vigil uses.  A check keeps these lines for a time when systemd does not
 * reply.
 */
#include <sys/param.h>

#include "cron/cron_service.h"
#include "cron/cron_sources.h"
#include "systemd.h"
#include "tool/out.h"

#define TIMERS_MAX 5000

static const char used_properties[] =
    " Id ActiveState Conditions ActiveEnterTimestamp InactiveExitTimestamp InactiveEnterTimestamp "
    "TimersCalendar TimersMonotonic RandomizedDelayUSec RandomizedOffsetUSec AccuracyUSec "
    "ExecCondition ExecStartEx User DynamicUser Environment EnvironmentFiles TemporaryFileSystem ";

/* ---- Asking systemd */

/*
 * Returns the properties of the next unit in the output of systemctl show.  An empty line ends
 * them, unless it is inside an argument of ExecStart=.
 */
static struct span next_shown_unit(struct span *rest)
{
	const char *const from = rest->p;
	struct span line, last = {0};
	bool is_in_command = false;

	while (span_next_line(rest, &line) && (line.len > 0 || is_in_command)) {
		is_in_command |= span_has_prefix(line, span_str("ExecStart={"));
		is_in_command &= !span_has_suffix(line, span_str(" }"));
		last = line;
	}
	return (struct span){from, last.p != NULL ? (size_t)(last.p - from) + last.len : 0};
}

static struct span shown_property(struct span unit, const char *prefix)
{
	for (struct span line; span_next_line(&unit, &line);)
		if (span_take_prefix(&line, prefix))
			return line;
	return span_str("");
}

/* systemctl show would stop at the name of a template. */
static struct span service_of_shown_timer(struct span timer)
{
	const struct span unit = shown_property(timer, "Unit=");

	return span_has_suffix(unit, span_str(".service")) &&
	               !span_has_suffix(unit, span_str("@.service"))
	           ? unit
	           : span_str("");
}

/* Shows the commands of the timers' services, in the order of the timers. */
static int show_services(const char *manager, struct span timers, struct buf *ret, struct err *e)
{
	const char *argv[TIMERS_MAX + 7] = {"systemctl", "show",         manager,
	                                    "-p",        "Id,ExecStart", "--"};
	struct buf names = {0};
	size_t count = 6;
	int result;

	while (timers.len > 0) {
		const struct span service = service_of_shown_timer(next_shown_unit(&timers));

		if (service.len > 0)
			buf_printf(&names, "%.*s%c", (int)service.len, service.p, '\0');
	}
	for (const char *name = NULL;
	     count < TIMERS_MAX + 6 && span_next_name(buf_span(&names), &name);)
		argv[count++] = name;
	result = buf_ok(&names, e);
	if (result == 0 && names.len > 0)
		result = program_call(argv, SYSTEMD_REPLY_MAX, ret, e);
	buf_done(&names);
	return result;
}

static int put_unit_properties(struct buf *b, const char *prefix, bool is_user, struct span name,
                               struct err *e)
{
	struct json_value unit = {0};
	struct buf reply = {0};
	const int result = systemd_get_unit(is_user, name, &reply, &unit, e);
	const char *separator = "";
	struct json_member m;
	struct json_each it;

	buf_printf(b, "%s{", prefix);
	for (json_each_begin(&it, &unit); json_each_next(&it, &m);)
		if (shell_is_listed((struct span){m.key, m.key_len}, used_properties)) {
			buf_printf(b, "%s\"%.*s\":", separator, (int)m.key_len, m.key);
			(void)json_compact(b, &m.value);
			separator = ",";
		}
	buf_add_char(b, '}');
	buf_done(&reply);
	return result;
}

static int ask_manager(struct buf *b, bool is_user, const char *word, struct err *e)
{
	const char *const manager = is_user ? "--user" : "--system";
	struct buf timers = {0}, services = {0};
	int result = program_call((const char *[]){"systemctl", "show", manager, "--all", "-p",
	                                           "Id,Unit", "*.timer", NULL},
	                          SYSTEMD_REPLY_MAX, &timers, e);

	if (result == 0)
		result = show_services(manager, buf_span(&timers), &services, e);
	for (struct span rest = buf_span(&timers), shown = buf_span(&services);
	     result == 0 && shown.len > 0 && rest.len > 0;) {
		const struct span timer = next_shown_unit(&rest);
		const struct span service = service_of_shown_timer(timer);

		if (service.len == 0 || !span_contains(next_shown_unit(&shown), word))
			continue;
		if (put_unit_properties(b, is_user ? "{\"user\":true,\"timer\":" : "{\"timer\":",
		                        is_user, shown_property(timer, "Id="), e) < 0 ||
		    put_unit_properties(b, ",\"service\":", is_user, service, e) < 0)
			result = -1;
		buf_add_str(b, "}\n");
	}
	buf_done(&timers);
	buf_done(&services);
	return result < 0 ? -1 : buf_ok(b, e);
}

int sources_ask_for_timers(struct cron_sources *s, const char *word, struct err *e)
{
	if (systemd_is_running(false) && ask_manager(&s->timer_text, false, word, e) < 0)
		return -1;
	return systemd_is_running(true) ? ask_manager(&s->timer_text, true, word, e) : 0;
}

/* ---- Reading the properties */

static void keep_shorter(int64_t *shortest_ns, int64_t ns)
{
	/* A trigger after 0 seconds must differ from a missing trigger. */
	ns = MAX(MIN(ns, SCHEDULE_PERIOD_MAX_NS), 1000);
	if (*shortest_ns == 0 || ns < *shortest_ns)
		*shortest_ns = ns;
}

static void read_triggers(struct cron_timer *t, const struct json_value *timer)
{
	const struct json_value calendars = systemd_property(timer, "TimersCalendar");
	const struct json_value others = systemd_property(timer, "TimersMonotonic");
	struct json_member m;
	struct json_each it;

	for (json_each_begin(&it, &calendars); json_each_next(&it, &m);) {
		const struct span text = systemd_text(systemd_field(m.value, 1));

		buf_printf(&t->calendars, "%s%.*s", t->calendars.len > 0 ? "; " : "", (int)text.len,
		           text.p);
	}
	buf_add_char(&t->calendars, '\0');
	for (json_each_begin(&it, &others); json_each_next(&it, &m);) {
		const struct span kind = systemd_text(systemd_field(m.value, 0));
		const int64_t ns = systemd_ns(systemd_field(m.value, 1));

		if (span_is(kind, span_str("OnUnitActiveUSec")))
			keep_shorter(&t->after_start_ns, ns);
		else if (span_is(kind, span_str("OnUnitInactiveUSec")))
			keep_shorter(&t->after_end_ns, ns);
		else
			keep_shorter(&t->first_ns, ns);
	}
}

static char *copy_unit_name(const struct json_value *unit)
{
	struct buf name = {0};

	systemd_put_text(&name, systemd_property(unit, "Id"));
	buf_add_char(&name, '\0');
	out_check_memory(&name);
	return name.data;
}

static bool has_entries(const struct json_value *unit, const char *name)
{
	return systemd_field(systemd_property(unit, name), 0).type != JSON_NONE;
}

static int64_t duration_property_ns(const struct json_value *unit, const char *name)
{
	return MIN(systemd_ns(systemd_property(unit, name)), SCHEDULE_PERIOD_MAX_NS / 4);
}

static struct cron_timer read_timer(const struct json_value *line)
{
	const struct json_value timer = json_each_find(line, "timer");
	const struct json_value service = json_each_find(line, "service");
	const struct json_value commands = systemd_property(&service, "ExecStartEx");
	struct cron_timer t = {
	    .unit = copy_unit_name(&timer),
	    .service = copy_unit_name(&service),
	    .properties = service,
	    .is_of_user = json_each_find(line, "user").type != JSON_NONE,
	    .is_active = systemd_property_is(&timer, "ActiveState", " active "),
	    .has_condition = has_entries(&timer, "Conditions") ||
	                     has_entries(&service, "Conditions") ||
	                     has_entries(&service, "ExecCondition"),
	    .hides_dirs = has_entries(&service, "TemporaryFileSystem"),
	    .delay_ns = duration_property_ns(&timer, "RandomizedDelayUSec") +
	                duration_property_ns(&timer, "RandomizedOffsetUSec") +
	                duration_property_ns(&timer, "AccuracyUSec"),
	    .activated_ns = systemd_ns(systemd_property(&timer, "ActiveEnterTimestamp")),
	    .service_start_ns = systemd_ns(systemd_property(&service, "InactiveExitTimestamp"))};
	struct json_member m;
	struct json_each it;

	if (systemd_property_is(&service, "ActiveState", " inactive failed "))
		t.service_end_ns = systemd_ns(systemd_property(&service, "InactiveEnterTimestamp"));
	read_triggers(&t, &timer);
	for (json_each_begin(&it, &commands); json_each_next(&it, &m);) {
		buf_add_str(&t.command, t.command.len > 0 ? "; " : "");
		cron_service_put_command(&t.command, m.value);
	}
	buf_add_char(&t.command, '\0');
	out_check_memory(&t.command);
	out_check_memory(&t.calendars);
	return t;
}

void sources_read_timers(struct cron_sources *s)
{
	struct err ignored;
	struct json_doc d;

	s->timers = tool_alloc(TIMERS_MAX, sizeof(*s->timers));
	for (struct span rest = buf_span(&s->timer_text), line; span_next_line(&rest, &line);)
		if (s->timer_count < TIMERS_MAX && json_scan(line.p, line.len, &d, &ignored) == 0)
			s->timers[s->timer_count++] = read_timer(&d.value);
}
