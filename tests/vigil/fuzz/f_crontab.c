/*
 * crontab: parses arbitrary input as a crontab.  A wrapped line must again be one valid line with
 * the same schedule and input, and must count as monitored.  Generated job names must be valid.
 */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "fuzz.h"
#include "vigil/cron/cron_command.h"
#include "vigil/cron/crontab.h"
#include "vigil/cron/job_names.h"

static bool is_inside(struct span part, struct span all)
{
	return part.len == 0 || (part.p >= all.p && part.p + part.len <= all.p + all.len);
}

static void check_wrapped(struct span text, const struct crontab_line *job, int result)
{
	struct crontab again = {.text = text, .has_users = job->user.len > 0};
	struct crontab_line line;

	CHECK(memchr(text.p, '\n', text.len) == NULL);
	CHECK(crontab_next(&again, &line) && line.kind == CRONTAB_JOB);
	CHECK(span_is(line.when, job->when) && span_is(line.user, job->user));
	CHECK(span_is(line.input, job->input));
	CHECK(result != CRONTAB_WRAPPED || crontab_is_monitored(line.command, NULL));
	CHECK(!crontab_next(&again, &line));
}

static void check_job(const struct crontab *c, const struct crontab_line *job,
                      struct job_names *names)
{
	char name[JOB_NAMES_LEN_MAX + 1];
	const struct crontab_wrapping how = {"vigil", name, c->shell, c->zone, false};
	struct buf b = {0};
	struct err e = {.msg = ""};
	int result;

	(void)crontab_is_monitored(job->command, &c->settings);
	if (job_names_make(names, job->command, job->when, name, &e) == 0) {
		CHECK(*name != '\0' && *name != '-' && *name != '.');
		CHECK(strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
		                   "0123456789._-+@") == strlen(name));
		result = crontab_wrap(&b, job, &how, &e);
		if (result >= 0)
			check_wrapped((struct span){b.data, b.len}, job, result);
		else
			CHECK(b.len == 0 && *e.msg != '\0');
	}
	(void)cron_command_put_corrected(&b, job->command);
	buf_done(&b);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char *text = malloc(size + 1);
	struct job_names names = {.taken = {0}};
	struct crontab c = {.has_users = size > 0 && *data == '!'};
	struct crontab_line line;
	size_t lines = 0;

	if (text == NULL)
		return 0;
	memcpy(text, data, size);
	c.text = (struct span){text, size};
	while (crontab_next(&c, &line)) {
		CHECK(line.number == ++lines);
		CHECK(is_inside(line.text, c.text) && is_inside(line.when, line.text));
		CHECK(is_inside(line.command, line.text) && is_inside(line.input, line.text));
		if (line.kind == CRONTAB_JOB)
			check_job(&c, &line, &names);
	}
	buf_done(&names.taken);
	free(text);
	return 0;
}
