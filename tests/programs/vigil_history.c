/*
 * vigil_history: prints a generated job history (tests/vigil/lib/job_history.h) with the results
 * that the model expects, as one line of JSON for each step.
 *
 * usage: vigil_history SEED
 */
#include <error.h>
#include <stdio.h>
#include <stdlib.h>

#include "job_model.h"

static void print_text(const char *key, const char *text)
{
	if (*text != '\0')
		printf(",\"%s\":\"%s\"", key, text);
}

static void print_number(const char *key, int number)
{
	if (number != 0)
		printf(",\"%s\":%d", key, number);
}

static void print_arguments(const struct history_step *s)
{
	static const char *const behaviors[] = {"works", "is down", "rejects"};
	const struct history_options *o = &s->options;
	char every[HISTORY_EVERY_MAX];

	print_text("job", s->action < DO_CHECK ? history_job_names[s->job] : "");
	print_number("ping", s->job >= HISTORY_CRON_JOBS);
	print_text("cron", history_format_every(s->cron_period, true, every));
	print_text("every",
	           o->is_off ? "off" : history_format_every(o->period, o->is_fixed, every));
	print_number("grace", o->grace);
	print_number("max-time", o->max_time);
	print_number("fails", o->fails);
	print_number("open", o->is_open);
	print_number("status", s->has_failed);
	print_text("skip", skip_reason_name(s->skip));
	print_number("uptime", s->action == DO_REBOOT ? HISTORY_BOOT_S : 0);
	print_number("receiver", s->receiver);
	print_text("behavior", s->action == DO_RECEIVER ? behaviors[s->behavior] : "");
}

int main(int argc, char **argv)
{
	static struct job_history h;
	struct job_model m = {0};
	char view[MODEL_TEXT_MAX];

	if (argc != 2)
		error(64, 0, "usage: vigil_history SEED");
	job_history_generate(strtoull(argv[1], NULL, 10), &h);
	m.has_server = h.has_server;
	printf("{\"epoch\":%lld,\"has_server\":%d,\"receivers\":%d}\n", (long long)HISTORY_EPOCH,
	       h.has_server, HISTORY_RECEIVERS);
	for (const struct history_step *s = h.steps; s < h.steps + h.count; s++) {
		job_model_apply(&m, s);
		printf("{\"at\":%d,\"do\":\"%s\"", s->at, history_action_names[s->action]);
		print_arguments(s);
		print_text("alerts", m.alerts);
		if (s->action == DO_VIEW || s->action == DO_CHECK) {
			print_text("host", job_model_host_view(&m, view));
			print_text("server", h.has_server ? job_model_checked_view(&m, view) : "");
		}
		puts("}");
	}
	return 0;
}
