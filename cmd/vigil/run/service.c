#include "run/service.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/utf8_cut.h"
#include "cron/cron_store.h"
#include "systemd.h"
#include "vigil.h"

/* Even with JSON's escapes, this much output fits into the 48 KiB that journald allows a line. */
#define JOURNAL_OUTPUT_MAX 6000

/* Cron inherits JOURNAL_STREAM from its own service, but mails the stderr of its jobs. */
static bool is_stderr_journal(void)
{
	const char *stream = getenv("JOURNAL_STREAM");
	char own[48];
	struct stat st;

	if (stream == NULL || fstat(STDERR_FILENO, &st) < 0)
		return false;
	snprintf(own, sizeof(own), "%ju:%ju", (uintmax_t)st.st_dev, (uintmax_t)st.st_ino);
	return strcmp(stream, own) == 0;
}

bool service_can_print_runs(const char *given)
{
	const char *named = given != NULL ? given : tool_env("VIGIL_STORE");
	char host_store[PATH_MAX];

	if (getenv("INVOCATION_ID") == NULL || !is_stderr_journal())
		return false;
	cron_store_host_path(host_store);
	return named == NULL || strcmp(named, host_store) == 0;
}

/*
 * The record has the priority of a warning.  journald indexes the priority, and limits the rate of
 * warnings apart from that of the job's own output.  The first newline ends an unfinished line.
 */
void service_print_run(const char *id, const struct run_record *r, struct span output)
{
	const char *invocation = getenv("INVOCATION_ID");
	struct run_record brief = *r;
	struct buf line = {0};

	brief.rid = span_str(invocation != NULL ? invocation : "");
	brief.tree = brief.overview = (struct span){0};
	buf_printf(&line, "\n<4>" SYSTEMD_RECORD "%s\t", id);
	record_put_begin(&line, &brief);
	if (r->end_ns != 0 && !line.failed) {
		line.data[line.len - 1] = '\t';
		record_put_end(&line, &brief, utf8_tail(output, JOURNAL_OUTPUT_MAX));
	}
	if (!line.failed)
		tool_stderr_line(line.data, line.len - 1);
	buf_done(&line);
}

/*
 * A terminal or a CI job also inherits the variables of some service, whose settings are not meant
 * for it.  With SERVICE_RESULT, the result is that of an earlier command.
 */
static bool is_job_of_service(void)
{
	const char *main_pid = getenv("SYSTEMD_EXEC_PID");
	char own[24];

	snprintf(own, sizeof(own), "%jd", (intmax_t)getpid());
	return getenv("SERVICE_RESULT") == NULL &&
	       (is_stderr_journal() || (main_pid != NULL && strcmp(main_pid, own) == 0));
}

/* Only the service itself can ask in time, because its next start resets the result. */
const char *service_ask_for_result(struct success_rules *rules)
{
	const char *invocation = getenv("INVOCATION_ID"), *cause = NULL;
	const bool is_user = getenv("MANAGERPID") != NULL;
	struct json_value unit = {0}, statuses;
	struct buf reply = {0};
	struct json_member m;
	struct json_each it;
	int64_t status;
	struct err e;

	if (invocation == NULL || !is_job_of_service())
		return NULL;
	/* When systemd stops the service, its signal also kills busctl. */
	if (systemd_get_unit(is_user, span_str(invocation), &reply, &unit, &e) < 0 &&
	    e.code == EINTR)
		(void)systemd_get_unit(is_user, span_str(invocation), &reply, &unit, &e);
	statuses = systemd_field(systemd_property(&unit, "SuccessExitStatus"), 0);
	for (json_each_begin(&it, &statuses); json_each_next(&it, &m);)
		if (json_get_i64(&m.value, &status) && status > 0 && status <= RULES_STATUS_MAX)
			rules->is_ok[status] = true;
	if (systemd_property_is(&unit, "Result", " timeout "))
		cause = "systemd stopped it after a timeout";
	if (systemd_property_is(&unit, "Result", " oom-kill "))
		cause = "it ran out of memory";
	buf_done(&reply);
	return cause;
}
