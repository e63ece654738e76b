/* vigild: the server to which hosts report their jobs.  `vigil serve` executes it. */
#include "vigild.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/url/url.h"
#include "evlog/event/model.h"
#include "net/client/post.h"
#include "options.h"
#include "os/clock.h"
#include "os/lock/dir_lock.h"
#include "ping_job.h"
#include "tool/env_duration.h"
#include "tool/out.h"
#include "tool/store/location.h"
#include "tool/store/workdir.h"

/* Size of the thread pool that runs notification commands, webhooks and other blocking work. */
#define THREADS "16"

/* The defaults of Healthchecks. */
#define PING_EVERY    "1d"
#define PING_GRACE_NS (3600 * CLOCK_NS_PER_SEC)

static void on_second_timer(uv_timer_t *timer)
{
	vigild_do_periodic_work(timer->data, clock_wall_ns());
}

/* ---- Startup and shutdown */

static const struct error_status statuses[] = {
    {EVLOG_DAMAGED, TOOL_DATA},
    {EVLOG_POISONED, TOOL_IOERR},
    {EVLOG_FOREIGN, TOOL_CONFIG},
    {DIR_LOCK_BUSY, TOOL_TEMPFAIL},
    {0},
};

/*
 * Opens the server's data, which is in the subdirectory "server" of the store.  That keeps it apart
 * from the data of `vigil check` for this machine's own jobs.
 */
static void open_vigild_data(void *ctx)
{
	static const struct store_rules rules = {.variable = "VIGIL_STORE", .kinds = STORE_DIR};
	struct vigild *d = ctx;
	struct workdir dir;
	bool is_default;
	char *store = find_store_dir(&rules, d->store_option, &is_default);
	int64_t now_ns = clock_wall_ns();
	struct err e;

	buf_printf(&d->dir, "%s/server%c", store, '\0');
	free(store);
	if (buf_ok(&d->dir, &e) < 0 || workdir_open(&dir, "vigil", d->dir.data, &e) < 0)
		tool_die(TOOL_CANTCREAT, &e);
	workdir_close(&dir);
	if (job_store_open(&d->store, d->dir.data, true, now_ns, &e) < 0 ||
	    outbox_open(&d->outbox, d->dir.data, now_ns, &e) < 0 ||
	    uuids_open(&d->uuids, d->dir.data, &d->service.serve.log, &e) < 0)
		tool_fail(&e);
	if (outbox_convert_cursors(d, &e) < 0)
		vigild_log_error(d, LOG_ERROR, "old notifications wait for the next start", &e);
	targets_open(d);
	d->store.jobs->silence_ns = d->silence_ns;
	d->store.jobs->reminder_ns = d->notifier.reminder_ns;
}

/* Sets the URL of the web page, which notifications link to. */
static void set_page_url(struct vigild *d)
{
	const struct serve *s = &d->service.serve;
	const char *scheme = s->cfg.tls.cert != NULL ? "https" : "http";
	char host[256] = "";

	if (s->cfg.advertise == NULL && strncmp(s->address, "0.0.0.0:", 8) == 0 &&
	    gethostname(host, sizeof(host) - 1) == 0)
		snprintf(d->url, sizeof(d->url), "%s://%s:%u/", scheme, host, s->port);
	else if (s->port != 0 || s->cfg.advertise != NULL)
		snprintf(d->url, sizeof(d->url), "%s://%s/", scheme, s->address);
}

static void start_vigild_handles(void *ctx)
{
	struct vigild *d = ctx;
	struct err e;

	if (d->url[0] == '\0')
		set_page_url(d);
	intake_open(&d->intake, d);
	if (peers_open(d, &e) < 0)
		tool_die(TOOL_USAGE, &e);
	(void)uv_timer_init(&d->service.serve.loop, &d->clock);
	d->clock.data = d;
	uv_timer_start(&d->clock, on_second_timer, 0, 1000);
	service_write_port(&d->service);
	service_ready(&d->service, d->service.serve.address, NULL, NULL);
}

static void close_vigild_handles(void *ctx)
{
	struct vigild *d = ctx;

	targets_stop(&d->targets);
	uv_close((uv_handle_t *)&d->clock, NULL);
	intake_close(&d->intake);
}

static void close_vigild_data(void *ctx)
{
	struct vigild *d = ctx;

	dispatcher_add_forgotten(d->targets.receivers, d->store.jobs, clock_wall_ns());
	vigild_save_job_table(d);
	targets_close(&d->targets);
	alertmanagers_close(&d->managers);
	peers_close(&d->peers);
	uuids_close(&d->uuids);
	direct_runs_close(d);
	outbox_close(&d->outbox);
	job_store_close(&d->store);
	buf_done(&d->dir);
}

/* ---- The command line. */

static void check_option_count(const struct opts *o, size_t count, size_t max)
{
	if (count == max)
		opts_bad(o, "given too many times");
}

static void add_receiver_option(struct vigild *d, const struct opts *o, enum receiver_kind kind)
{
	const struct receiver r = {.kind = kind, .address = o->arg};
	struct err e;

	check_option_count(o, d->targets.options.count, RECEIVERS_MAX);
	if (receiver_list_add(&d->targets.options, &r, &e) < 0)
		opts_bad(o, "%s", e.msg);
}

static void parse_advertised_url(struct vigild *d, struct opts *o)
{
	const size_t len = strlen(o->arg);
	struct buf origin = {0};
	struct url url;
	struct err e;

	if (url_parse(&url, o->arg, &e) < 0)
		opts_bad(o, "%s", e.msg);
	if ((url.scheme != URL_HTTP && url.scheme != URL_HTTPS) || url.hosts != 1 ||
	    strpbrk(o->arg, "@?#<>|\" \t\r\n") != NULL || len + 2 > sizeof(d->url))
		opts_bad(o, "expected http[s]://HOST[:PORT][/PATH], of at most %zu bytes",
		         sizeof(d->url) - 2);
	snprintf(d->url, sizeof(d->url), "%s%s", o->arg, o->arg[len - 1] == '/' ? "" : "/");
	/* Browsers omit the default port from an origin. */
	if (url.host[0].port == (url.scheme == URL_HTTPS ? 443 : 80))
		url.host[0].port = 0;
	url_put_server(&origin, &url);
	out_check_memory(&origin);
	snprintf(d->origin, sizeof(d->origin), "%.*s", (int)origin.len, origin.data);
	d->service.serve.cfg.origin = d->origin;
	d->service.serve.cfg.advertise = d->origin + strcspn(d->origin, ":") + strlen("://");
	buf_done(&origin);
	url_done(&url);
}

static void parse_vigild_option(void *ctx, struct opts *o, int c)
{
	struct vigild *d = ctx;
	struct err e;

	if ((c == SERVE_WEBHOOK || c == SERVE_ALERTMANAGER) && post_check_url(o->arg, &e) < 0)
		opts_bad(o, "%s", e.msg);
	switch (c) {
	case 's':
		d->store_option = o->arg;
		break;
	case SERVE_NOTIFY:
		add_receiver_option(d, o, RECEIVER_COMMAND);
		break;
	case SERVE_WEBHOOK:
		add_receiver_option(d, o, RECEIVER_WEBHOOK);
		break;
	case SERVE_RECEIVERS:
		d->targets.file_option = o->arg;
		break;
	case SERVE_ALERTMANAGER:
		check_option_count(o, d->managers.count, ALERTMANAGERS_MAX);
		d->managers.list[d->managers.count++].url = o->arg;
		break;
	case SERVICE_ADVERTISE:
		parse_advertised_url(d, o);
		break;
	case SERVE_PEER:
		check_option_count(o, d->peers.count, PEERS_MAX);
		d->peers.list[d->peers.count++].url = o->arg;
		break;
	case SERVE_SILENCE:
		d->silence_ns = opts_duration_ns(o);
		break;
	case SERVE_PING_EVERY:
		if (ping_job_set_every(&d->ping_defaults, o->arg, &e) < 0)
			opts_bad(o, "%s", e.msg);
		break;
	case SERVE_PING_GRACE:
		if (ping_set_grace(&d->ping_defaults, o->arg, &e) < 0)
			opts_bad(o, "%s", e.msg);
		break;
	case SERVE_REMIND:
		d->notifier.reminder_ns = opts_duration_ns(o);
		break;
	case SERVE_GATHER:
		d->notifier.gather_ns = opts_duration_ns(o);
		break;
	}
}

static const struct service_spec service = {
    .listen = VIGIL_LISTEN,
    .api = &vigild_api,
    .advertises_url = true,
    .take_option = parse_vigild_option,
    .prepare = open_vigild_data,
    .start = start_vigild_handles,
    .calls = {.close = close_vigild_handles},
    .done = close_vigild_data,
};

static int run_server(struct opts *o)
{
	static struct vigild d = {
	    .notifier = {.gather_ns = NOTIFIER_GATHER_NS},
	    .ping_defaults = {.every = PING_EVERY, .grace_ns = PING_GRACE_NS}};
	struct err e;

	d.notifier.reminder_ns = env_duration_ns("VIGIL_REMIND");
	service_parse_options(&d.service, &service, o, &d);
	if (targets_read(&d.targets, &e) < 0)
		tool_die(TOOL_CONFIG, &e);
	d.service.serve.cfg.key_gives_no_rights = true;
	(void)setenv("UV_THREADPOOL_SIZE", THREADS, 0);
	return service_run(&d.service, &d, &d);
}

static const struct opt common[] = {
    {'s', "store", "DIR", "dir",
     "where runs are kept; some verbs accept a URL; default: $VIGIL_STORE"},
    {0},
};

static const struct opt options[] = {VIGIL_SERVE_OPTIONS, {0}};

static const struct verb verbs[] = {
    {"serve", run_server, VIGIL_SERVE_SYNOPSIS, VIGIL_SERVE_HELP, options, 0, NULL,
     VIGIL_SERVE_EXAMPLE},
    {0},
};

static const struct tool_spec spec = {
    .name = "vigil",
    .summary = "The server that monitors the jobs of many hosts.",
    .synopsis = "serve [OPTION]...",
    .verbs = verbs,
    .options = common,
    .statuses = statuses,
    .has_verb_pages = true,
};

int main(int argc, char **argv)
{
	return tool_main(&spec, argc, argv);
}
