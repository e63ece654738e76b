/*
 * mute_forget: vigil mute and vigil forget, which leave a file for vigil check to collect, as runs
 * do, or send a request to a server.
 */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "base/text.h"
#include "os/clock.h"
#include "vigil.h"

enum { OPT_HOST = OPT_LONG + 64, OPT_ALL, OPT_PROBLEM };

const struct opt mute_options[] = {
    {OPT_HOST, "host", "HOST", NULL, "mute this host and all its jobs"},
    {OPT_ALL, "all", NULL, NULL, "mute everything that the store or the server monitors"},
    {OPT_PROBLEM, "problem", "ID", NULL, "mute one problem, at most until it ends"},
    {0},
};

const struct opt forget_options[] = {
    {OPT_HOST, "host", "HOST", NULL, "remove this host and all its jobs"},
    {0},
};

static void check_host_mute(const struct job_view *v)
{
	if (v->shared_dir >= 0 || is_shared_by_root(v->store.dir))
		tool_dief(TOOL_NOPERM,
		          "only root may mute the host; mute each of your jobs instead");
}

static void set_removed_host(const struct job_view *v, const char *host, struct run_record *r)
{
	if (is_shared_by_root(v->store.dir))
		tool_dief(TOOL_NOPERM, "only root may remove a host");
	if (strcmp(host, own_host_name()) == 0 || jobs_host_named(v->store.jobs, host) == NULL)
		tool_dief(TOOL_NO,
		          "'%s' is not an earlier name of this host; for a server, use -s URL",
		          host);
	r->host = span_str(host);
}

static void set_job_names(const struct job_view *v, const struct job_entry *job,
                          struct run_record *r)
{
	r->job = span_str(job->name);
	r->user = span_str(job->user);
	if (strcmp(job->host->name, own_host_name()) != 0)
		r->host = span_str(job->host->name);
	/*
	 * Root's check applies another user's mute or forget only to that user's jobs under the
	 * current host name.
	 */
	if (r->host.len > 0 && is_shared_by_root(v->store.dir))
		tool_dief(TOOL_CONFIG,
		          "job '%s' belongs to host %s: first run 'vigil adopt %s' as root",
		          job->name, job->host->name, job->host->name);
}

static void set_muted_problem(const struct job_view *v, struct job_target target,
                              struct run_record *r)
{
	const int64_t until_ns = r->until_ns;
	struct err e;

	if (jobs_make_problem_mute(v->store.jobs, target.problem, target.host, r, &e) < 0)
		tool_die(e.code == ENOENT ? TOOL_NO : TOOL_USAGE, &e);
	r->until_ns = until_ns;
	if (r->job.len == 0)
		check_host_mute(v);
}

static void write_control_record(const char *store, struct job_target target, struct run_record *r)
{
	const bool mutes_host =
	    target.job == NULL && target.problem == NULL && r->kind == RECORD_MUTE;
	struct job_view v;
	struct err e;

	if (mutes_host && target.host != NULL && strcmp(target.host, own_host_name()) != 0)
		tool_dief(
		    TOOL_NO,
		    "this host is %s: to mute another host, use -s with the URL of its server",
		    own_host_name());
	/*
	 * The host's store is created, so that a host can be muted before its first run.  A missing
	 * store that -s names is more likely a typing mistake, and would mute nothing.
	 */
	if (mutes_host && store == NULL)
		(void)close(open_run_dir_or_die(store));
	view_open(&v, store);
	if (target.job != NULL)
		set_job_names(&v, view_find_job(&v, target.job), r);
	if (is_store_of_server(v.store.dir))
		tool_dief(TOOL_CONFIG,
		          "'%s' is the store of a server: use -s with the URL of that server",
		          v.path);
	if (mutes_host)
		check_host_mute(&v);
	else if (target.problem != NULL)
		set_muted_problem(&v, target, r);
	else if (target.host != NULL)
		set_removed_host(&v, target.host, r);
	r->at_ns = clock_wall_ns();
	if (run_file_write_control(open_run_dir_or_die(store), r, &e) < 0)
		tool_fail(&e);
	view_close(&v);
}

int run_verb_mute(struct opts *o)
{
	struct run_record r = {.kind = RECORD_MUTE};
	struct job_target target = {0};
	const char *store = NULL;
	const char *duration;
	bool is_all = false;
	uint64_t ns;
	struct err e;

	for (int id; (id = opts_next(o)) != -1;)
		if (id == OPT_HOST)
			target.host = opts_single(o, target.host);
		else if (id == OPT_ALL)
			is_all = true;
		else if (id == OPT_PROBLEM)
			target.problem = opts_single(o, target.problem);
		else
			store = o->arg;
	if (is_all && target.host != NULL)
		tool_usage("--all cannot be combined with --host");
	if (is_all && target.problem != NULL)
		tool_usage("--all cannot be combined with --problem");
	if (is_all || target.host != NULL || target.problem != NULL)
		opts_need(o, 1, 1, "DURATION");
	else
		opts_need(o, 2, 2, o->operand_count == 0 ? "NAME" : "DURATION");
	target.job = o->operand_count == 2 ? o->operands[0] : NULL;
	duration = o->operands[o->operand_count - 1];
	if (text_duration_ns(duration, &ns, &e) < 0)
		tool_usage("%s", e.msg);
	if (ns > OPT_DURATION_MAX_NS / 10)
		tool_usage("the duration '%s' is too long", duration);
	r.until_ns = clock_wall_ns() + (int64_t)ns;
	if (store_names_server(store))
		change_target_on_server(store, target, duration);
	else
		write_control_record(store, target, &r);
	return TOOL_OK;
}

int run_verb_forget(struct opts *o)
{
	struct run_record r = {.kind = RECORD_FORGET};
	struct job_target target = {0};
	const char *store = NULL;

	for (int id; (id = opts_next(o)) != -1;)
		if (id == OPT_HOST)
			target.host = opts_single(o, target.host);
		else
			store = o->arg;
	opts_need(o, target.host == NULL, target.host == NULL, "NAME");
	target.job = target.host == NULL ? o->operands[0] : NULL;
	if (store_names_server(store))
		change_target_on_server(store, target, NULL);
	else
		write_control_record(store, target, &r);
	return TOOL_OK;
}
