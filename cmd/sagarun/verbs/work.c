/* work: the verb `work`, which sets up a worker from its command line. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/json/json_out.h"
#include "evlog/store/attachment.h"
#include "os/clock.h"
#include "tool/out.h"
#include "verbs/verbs.h"
#include "worker/worker.h"

#define SLOTS_MAX      256u
#define RECHECK_MAX_NS CLOCK_NS_PER_SEC
#define RECHECK_MIN_NS (10 * CLOCK_NS_PER_MS)
#define DRAIN_WAIT_NS  (60 * CLOCK_NS_PER_SEC)
#define HOST_SIZE      65

enum { OPT_TAG = OPT_OWN, OPT_DRAIN, OPT_KEEP, OPT_TTL, OPT_OUTPUT, OPT_LOG_SIZE, OPT_METRICS };

const struct opt work_options[] = {
    {'j', "jobs", "N", NULL, "run at most N jobs at a time; default: 1"},
    {OPT_TAG, "tag", "TAG", NULL, "also take the jobs that need this tag"},
    {OPT_DRAIN, "drain", NULL, NULL, "exit when no job is due; fail if a job has failed"},
    {'w', "wait", "DURATION", NULL, "with --drain, the longest retry to wait for; default: 1m"},
    {OPT_KEEP, "keep", "DURATION", NULL, "remove jobs that have ended this long ago"},
    {OPT_TTL, "ttl", "DURATION", NULL, "maximum delay until a dead worker's jobs go on"},
    STEP_SETTINGS_OPTIONS,
    {OPT_OUTPUT, "output", NULL, NULL, "keep the command's output for 'sagarun wait'"},
    {OPT_LOG_SIZE, "log-size", "SIZE", NULL,
     "output to keep for 'log --output'; 1M in a private store"},
    {OPT_TRUST, "trust-store", NULL, NULL, "also run commands that come from the store"},
    {'v', "verbose", NULL, NULL, "report each step"},
    METRICS_OPTION(OPT_METRICS),
    {0},
};

struct work_command_line {
	struct step_settings settings;
	bool keeps_output, has_wait, has_log_size;
};

static void parse_work_option(struct worker *w, struct work_command_line *c, const struct opts *o,
                              int id)
{
	switch (id) {
	case 'j':
		w->slots = opts_u64(o, 1, SLOTS_MAX);
		break;
	case 'w':
		w->drain_wait_ns = opts_duration_ns(o);
		c->has_wait = true;
		break;
	case 'v':
		w->verbose = true;
		break;
	case OPT_TAG:
		add_tag_option(&w->tags, o);
		break;
	case OPT_DRAIN:
		w->drains = true;
		break;
	case OPT_KEEP:
		w->keep_ns = opts_removal_age_ns(o);
		break;
	case OPT_TTL:
		w->ttl_ns = opts_duration_ns(o);
		w->recheck_ns = lock_min_ns(w->ttl_ns / 3, RECHECK_MAX_NS);
		if (w->recheck_ns < RECHECK_MIN_NS)
			opts_bad(o, "the minimum is 30ms");
		break;
	case OPT_OUTPUT:
		c->keeps_output = true;
		break;
	case OPT_LOG_SIZE:
		w->log_size = opts_size(o, 0, ATTEMPT_LOG_MAX);
		c->has_log_size = true;
		break;
	case OPT_TRUST:
		w->trusts = true;
		break;
	case OPT_METRICS:
		metrics_option(o);
		break;
	default:
		step_settings_parse(&c->settings, o, id);
	}
}

static void parse_work_operands(struct worker *w, const struct opts *o)
{
	if (o->dashes) {
		opts_need(o, 1, 1, "NAME");
		opts_need_command(o);
		if (!saga_name_is_valid(o->operands[0], strlen(o->operands[0])))
			tool_usage(
			    "'%s' is not a valid name: use up to %u letters, digits, _ and -",
			    o->operands[0], SAGA_NAME_MAX);
		w->kind = WORKER_OF_COMMAND;
		w->job_name = o->operands[0];
		put_command_json(&w->command, o->command);
	} else {
		w->kind = o->operand_count > 0 ? WORKER_OF_FILES : WORKER_OF_STORE;
	}
	if (w->kind == WORKER_OF_FILES && w->settings.len > 0)
		tool_usage("--delay, --retry, --on, --timeout, --once and --output are for 'NAME "
		           "-- COMMAND'; "
		           "a definition has keys for them");
	for (int i = 0; w->kind == WORKER_OF_FILES && i < o->operand_count; i++)
		worker_load_operand(w, o->operands[i]);
	if (w->kind == WORKER_OF_FILES)
		worker_choose_versions(w);
	else
		worker_check_command(w);
}

static void name_worker(struct worker *w)
{
	char host[HOST_SIZE] = "";

	(void)gethostname(host, sizeof(host) - 1);
	add_to_string_array(&w->tags, host);
	snprintf(w->name, sizeof(w->name), "%s:%jd", host, (intmax_t)getpid());
	json_out_string(&w->name_json, w->name, strlen(w->name));
	w->dir = copy_current_dir();
	json_out_string(&w->dir_json, w->dir, strlen(w->dir));
	out_check_memory(&w->name_json);
	out_check_memory(&w->dir_json);
}

static void choose_log_size(struct worker *w, const struct work_command_line *c)
{
	struct err e;

	/* Output may contain secrets, so by default it is kept only in a private store. */
	if (!c->has_log_size)
		w->log_size =
		    saga_store_writers(&w->store)->scope == WRITERS_US ? ATTEMPT_LOG_DEFAULT : 0;
	else if (w->log_size == 0)
		set_own_variable(ATTEMPT_LOG_OFF, "1");
	if (w->log_size > 0 && attachment_check_store(w->store.log, &e) < 0) {
		err_wrap(&e, "--log-size cannot be used");
		tool_fail(&e);
	}
}

static void free_worker(struct worker *w)
{
	for (size_t i = 0; i < w->file_count; i++) {
		free(w->files[i].path);
		buf_done(&w->files[i].text);
		buf_done(&w->files[i].essence);
		saga_def_free(w->files[i].def);
	}
	free(w->files);
	free(w->dir);
	saga_def_free(w->command_def);
	buf_done(&w->command);
	buf_done(&w->settings);
	buf_done(&w->tags);
	buf_done(&w->missing_keys);
	buf_done(&w->name_json);
	buf_done(&w->dir_json);
	saga_store_done(&w->store);
}

int sagarun_work(struct opts *o)
{
	static const int stops[] = {SIGTERM, SIGINT, SIGHUP, 0};
	struct worker w = {.slots = 1,
	                   .drain_wait_ns = DRAIN_WAIT_NS,
	                   .recheck_ns = RECHECK_MAX_NS,
	                   .ttl_ns = EVLOG_LEASE_DEFAULT_NS,
	                   .keep_ns = -1};
	struct work_command_line c = {0};
	struct err e;
	int status;

	for (int id; (id = next_verb_option(o)) != -1;)
		parse_work_option(&w, &c, o, id);
	if (c.has_wait && !w.drains)
		tool_usage("-w applies only to --drain");
	step_settings_put(&w.settings, &c.settings);
	buf_add_str(&w.settings, c.settings.once ? ",\"once\":true" : "");
	buf_add_str(&w.settings, c.keeps_output ? ",\"output\":\"text\"" : "");
	parse_work_operands(&w, o);
	name_worker(&w);
	saga_store_open_for_worker(&w.store, w.ttl_ns);
	refuse_commands_of_others(&w);
	worker_check_privacy(&w);
	choose_log_size(&w, &c);
	/* A step that submits further jobs has to reach the same store. */
	if (w.store.is_named_by_option)
		set_own_variable("SAGARUN_STORE", evlog_path(w.store.log));
	/* The signals stay blocked until the exit, so a late signal cannot change the status. */
	if (sig_open(&w.sig, stops, &e) < 0)
		tool_fail(&e);
	status = worker_run_jobs(&w);
	/* Without --drain, a signal is the normal way to end a worker, so its script continues. */
	if (w.drains)
		tool_propagate_ctrl_c();
	free_worker(&w);
	return status;
}
