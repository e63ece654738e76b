/* list: vigil ls and vigil top, which print the table of all jobs once or every second. */
#include <string.h>
#include <termios.h>
#include <unistd.h>

#include "notify/pending.h"
#include "os/clock.h"
#include "os/proc/sig.h"
#include "os/wait.h"
#include "tool/out.h"
#include "tool/report/table.h"
#include "vigil.h"

#define END_OF_INPUT 4 /* Ctrl-D */

const struct opt ls_options[] = {
    {OPT_JSON, "json", NULL, NULL, "print a JSON object for each job"},
    {0},
};

/* ---- The table. */

static bool has_several_users(const struct jobs *j)
{
	for (size_t i = 1; i < jobs_count(j); i++)
		if (strcmp(jobs_at(j, i)->user, jobs_at(j, 0)->user) != 0)
			return true;
	return false;
}

static void add_gone_host_row(struct table *t, const struct host_entry *host, bool users)
{
	struct buf b = {0};

	if (!incident_is_open(&host->gone))
		return;
	table_add_str(t, host->name);
	for (int i = 0; i < (users ? 5 : 4); i++)
		table_add_str(t, "");
	buf_add_str(&b, "GONE");
	put_incident_times(&b, host->gone.since_ns, host->gone.notified_ns);
	add_buf_cell(t, &b);
}

static void print_job_table(const struct jobs *j)
{
	const bool users = has_several_users(j);
	struct table t = {0};
	struct buf json = {0};

	add_job_heading(&t, users);
	for (size_t i = 0; i < jobs_host_count(j); i++)
		add_gone_host_row(&t, jobs_host_at(j, i), users);
	for (size_t i = 0; i < jobs_count(j); i++) {
		const struct job_entry *job = jobs_at(j, i);
		const bool is_overdue =
		    job_state_of(job) == STATE_OK && job_is_overdue(job, job->host->time_ns);
		struct json_doc row;

		buf_clear(&json);
		job_put_json(&json, job);
		out_check_memory(&json);
		row = parse_json_or_die(buf_span(&json));
		add_job_row(&t, &row, is_overdue ? " (overdue; the host may have been off)" : "");
	}
	table_print(&t);
	buf_done(&json);
}

void print_job_problems(const struct job_entry *job, const char *label, const char *separator)
{
	for (uint32_t i = 0; i < job->problem_count; i++)
		if (incident_is_open(&job->problems[i].incident))
			tool_printf("%s%s%s\n", label, separator, job->problems[i].text);
}

static void warn_if_unchecked(const struct host_entry *host)
{
	struct buf at = {0};

	if (host->unchecked_since_ns == 0)
		return;
	jobs_put_local_time(&at, host->unchecked_since_ns, clock_utc_offset_s);
	tool_flush();
	tool_warn("no check since %.*s, so no alerts are sent: does cron run 'vigil check'?",
	          (int)at.len, at.data);
	buf_done(&at);
}

static void print_open_problems(const struct jobs *j)
{
	for (size_t i = 0; i < jobs_host_count(j); i++) {
		const struct host_entry *host = jobs_host_at(j, i);

		warn_if_unchecked(host);
		for (uint32_t k = 0; k < host->problem_count; k++)
			if (host->problems[k].incident.resolved_ns == 0)
				tool_printf("%s: %s: %s\n", host->name, host->problems[k].name,
				            host->problems[k].text);
	}
	for (size_t i = 0; i < jobs_count(j); i++)
		print_job_problems(jobs_at(j, i), jobs_at(j, i)->name, ": ");
}

static void print_jobs_as_json(const struct jobs *j)
{
	struct buf b = {0};

	for (size_t i = 0; i < jobs_count(j); i++) {
		job_put_json(&b, jobs_at(j, i));
		out_line(&b, '\n');
	}
	buf_done(&b);
}

static int list_jobs(const char *store, bool as_json)
{
	struct job_view v;

	if (store_names_server(store))
		return list_jobs_of_server(store, as_json);
	view_open(&v, store);
	if (as_json) {
		print_jobs_as_json(v.store.jobs);
	} else if (jobs_count(v.store.jobs) == 0) {
		explain_no(
		    "no job has run yet: put 'vigil run NAME EVERY --' in front of a command");
	} else {
		print_job_table(v.store.jobs);
		print_open_problems(v.store.jobs);
	}
	if (!as_json)
		(void)pending_print(v.path, false);
	view_close(&v);
	return TOOL_OK;
}

int run_verb_ls(struct opts *o)
{
	const char *store = NULL;
	bool as_json = false;

	for (int id; (id = opts_next(o)) != -1;)
		if (id == OPT_JSON)
			as_json = true;
		else
			store = o->arg;
	opts_need(o, 0, 0, NULL);
	return list_jobs(store, as_json);
}

/* ---- vigil top */

/* Waits up to a second for a key or a signal. Returns false if vigil top should exit. */
static bool wait_for_top_refresh(const struct sig *sig)
{
	struct pollfd fds[] = {{.fd = 0, .events = POLLIN}, {.fd = sig->fd, .events = POLLIN}};
	struct sig_received got;
	struct err e;
	char key;

	if (wait_ready(fds, 2, wait_deadline_ms(1000), &e) < 0)
		return false;
	if (fds[0].revents != 0 && (read(0, &key, 1) != 1 || key == 'q' || key == END_OF_INPUT))
		return false;
	while (fds[1].revents != 0 && sig_next(sig, &got) == 1)
		if (got.signal != SIGWINCH && got.signal != SIGCONT && got.signal != SIGCHLD)
			return false;
	return true;
}

int run_verb_top(struct opts *o)
{
	const char *store = NULL;
	struct termios before, raw;
	struct sig sig;
	struct err e;

	if (!tool_is_terminal(1) || !tool_is_terminal(0) || tcgetattr(0, &before) < 0)
		return run_verb_ls(o);
	store = read_store_argument(o);
	opts_need(o, 0, 0, NULL);
	if (sig_open(&sig, sig_forwarded, &e) < 0)
		tool_fail(&e);
	raw = before;
	raw.c_lflag &= ~(tcflag_t)(ICANON | ECHO);
	/* A redraw exits if it fails, so the terminal is in raw mode only during the wait. */
	for (bool continues = true; continues;) {
		tool_print("\033[H\033[2J");
		tool_flush();
		(void)list_jobs(store, false);
		(void)tcsetattr(0, TCSANOW, &raw);
		tool_flush();
		continues = wait_for_top_refresh(&sig);
		(void)tcsetattr(0, TCSANOW, &before);
	}
	sig_close(&sig);
	return TOOL_OK;
}
