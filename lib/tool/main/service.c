#include "tool/main/service.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/text.h"
#include "base/url/host_port.h"
#include "daemon/request_spans.h"
#include "os/outfile.h"
#include "tool/control_chars.h"
#include "tool/log_env.h"
#include "tool/out.h"
#include "tool/trace/otlp_self.h"
#include "tool/trace/trace_keep.h"

static void add_address(const char **list, size_t *count, size_t max, struct opts *o)
{
	if (*count == max)
		opts_bad(o, "may be given at most %zu times", max);
	list[(*count)++] = o->arg;
}

/*
 * Checks the syntax of an address early, so that a typo is not reported as a problem with keys or
 * certificates.
 */
static void check_address(struct opts *o)
{
	struct err e;

	if (strncmp(o->arg, "unix:", 5) != 0 && host_port_check(o->arg, &e) < 0)
		opts_bad(o, "%s", e.msg);
}

static bool parse_service_string_option(struct service *s, struct opts *o, int c)
{
	switch (c) {
	case SERVICE_DATA:
		s->data = o->arg;
		return true;
	case SERVICE_PORT_FILE:
		s->serve.cfg.port_file = o->arg;
		return true;
	case SERVICE_ADVERTISE:
		if (s->spec->advertises_url && strstr(o->arg, "://") != NULL)
			return false;
		check_address(o);
		s->serve.cfg.advertise = o->arg;
		return true;
	case SERVICE_TOKENS:
		s->serve.cfg.token_file = o->arg;
		return true;
	case SERVICE_KEY:
		s->serve.cfg.key_file = o->arg;
		return true;
	case SERVICE_TLS_CERT:
		s->serve.cfg.tls.cert = o->arg;
		return true;
	case SERVICE_TLS_KEY:
		s->serve.cfg.tls.key = o->arg;
		return true;
	case SERVICE_TLS_CA:
		s->serve.cfg.tls.client_ca = o->arg;
		return true;
	default:
		return false;
	}
}

[[noreturn]] static void print_routes(const struct service *s)
{
	struct buf table = {0};

	route_put_table(&table, s->spec->api->routes);
	out_check_memory(&table);
	tool_write(table.data, table.len);
	tool_exit(TOOL_OK);
}

/* Handles an option that all daemons share.  Returns false if c is not such an option. */
static bool parse_service_option(struct service *s, struct opts *o, int c)
{
	switch (c) {
	case SERVICE_LISTEN:
		check_address(o);
		add_address(s->serve.cfg.listen, &s->serve.cfg.listen_count, SERVE_LISTEN_MAX, o);
		return true;
	case SERVICE_JOIN:
		check_address(o);
		add_address(s->join, &s->join_count, SERVICE_JOIN_MAX, o);
		return true;
	case SERVICE_EXPECT:
		s->expect = opts_u64(o, 1, s->spec->expect_max);
		s->expects = true;
		return true;
	case SERVICE_DEV:
		s->dev = true;
		return true;
	case SERVICE_CHECK:
		s->check = true;
		return true;
	case SERVICE_ROUTES:
		print_routes(s);
	case SERVICE_HOST:
		add_address(s->serve.cfg.hosts, &s->serve.cfg.host_count, SERVE_HOSTS_MAX, o);
		return true;
	case SERVICE_PLAIN:
		s->serve.cfg.allows_plain = true;
		return true;
	default:
		return parse_service_string_option(s, o, c);
	}
}

static bool is_wildcard_listen_address(const char *address)
{
	return strncmp(address, "0.0.0.0:", 8) == 0 || strncmp(address, "[::]:", 5) == 0;
}

/*
 * Returns systemd's watchdog interval in microseconds, or 0 if there is none.  As in
 * sd_watchdog_enabled(3), it is ignored if WATCHDOG_PID names another process, such as our parent.
 */
static uint64_t watchdog_us(void)
{
	const char *text = tool_env("WATCHDOG_USEC"), *pid = tool_env("WATCHDOG_PID");
	struct err ignored;
	uint64_t us = 0, of = (uint64_t)getpid();

	if (pid != NULL)
		(void)text_u64(pid, 1, INT32_MAX, &of, &ignored);
	if (text != NULL && of == (uint64_t)getpid())
		(void)text_u64(text, 1, UINT64_MAX, &us, &ignored);
	return us;
}

/* Sets the defaults and refuses conflicting options.  Called after the last option. */
static void check_options(struct service *s)
{
	struct serve_config *cfg = &s->serve.cfg;

	cfg->notify = tool_env("NOTIFY_SOCKET");
	cfg->watchdog_us = watchdog_us();
	if (cfg->listen_count == 0)
		cfg->listen[cfg->listen_count++] = s->spec->listen;
	if (s->dev && s->data != NULL)
		tool_usage("--dev and --data cannot be combined: --dev uses a temporary directory");
	if ((cfg->tls.cert == NULL) != (cfg->tls.key == NULL))
		tool_usage("--tls-cert and --tls-key must be used together");
	if (cfg->tls.client_ca != NULL && cfg->tls.cert == NULL)
		tool_usage("--tls-client-ca requires --tls-cert and --tls-key");
	if (cfg->key_file == NULL)
		cfg->key_file = location_env("SHOAL_KEY_FILE");
	/* A cluster node must advertise an address that others can connect to. */
	if (s->spec->has_data && cfg->key_file != NULL && cfg->advertise == NULL &&
	    is_wildcard_listen_address(cfg->listen[0]))
		tool_dief(TOOL_CONFIG,
		          "--listen %s: other nodes cannot connect to a wildcard address: add "
		          "--advertise HOST:PORT",
		          cfg->listen[0]);
	/* A daemon that knows other nodes does not bootstrap alone. */
	if (!s->expects)
		s->expect = s->join_count == 0;
}

void service_parse_options(struct service *s, const struct service_spec *spec, struct opts *o,
                           void *ctx)
{
	*s = (struct service){.spec = spec};
	for (int c; (c = opts_next(o)) != -1;)
		if (!parse_service_option(s, o, c) && spec->take_option != NULL)
			spec->take_option(ctx, o, c);
	opts_need(o, 0, 0, NULL);
	check_options(s);
}

/* ---- Shutdown */

void service_end(struct service *s, int status)
{
	if (status != 0)
		s->status = status;
	serve_drain(&s->serve, status != 0);
}

void service_fail(struct service *s, const struct err *e, int status)
{
	log_event(&s->serve.log, LOG_ERROR, "the node is stopping after a fatal error",
	          (const struct log_field[]){{.name = "error", .text = e->msg}}, 1);
	service_end(s, status);
}

/* ---- Startup */

/*
 * Opens the log, and loads the cluster key and the access tokens.  Defaults s->data to a directory
 * below the user's state directory.
 */
static void open_service(struct service *s)
{
	struct buf dir = {0};
	struct err e;

	log_open_from_env(&s->serve.log);
	if (serve_open(&s->serve, &e) < 0)
		tool_die(TOOL_CONFIG, &e);
	if (s->check || s->dev || s->data != NULL || !s->spec->has_data)
		return;
	if (tool_state_dir(s->spec->api->name, &dir, &e) < 0)
		tool_die(TOOL_CONFIG, &e);
	s->data = dir.data; /* Deliberately never freed. */
}

static const struct error_status listen_statuses[] = {
    {EADDRINUSE, TOOL_TEMPFAIL},
    {EINVAL, TOOL_USAGE},
    {0},
};

/* The file is replaced atomically, so a process that waits for it never reads a partial number. */
void service_write_port(const struct service *s)
{
	const char *path = s->serve.cfg.port_file;
	char text[8];
	struct err e;

	snprintf(text, sizeof(text), "%u\n", s->serve.port);
	if (path != NULL && outfile_put(path, span_str(text), 0644, &e) < 0)
		tool_die(TOOL_CANTCREAT, &e);
}

void service_ready(const struct service *s, const char *address, const char *node, const char *data)
{
	serve_notify(&s->serve, "READY=1");
	log_event(&s->serve.log, LOG_INFO, "serving",
	          (const struct log_field[]){{.name = "address", .text = address},
	                                     {.name = "node", .text = node},
	                                     {.name = "data", .text = data}},
	          node != NULL ? 3 : 1);
}

/*
 * Starts recording a span for each request if SHOAL_TRACE is set.  A failure is only logged,
 * because the daemon works without traces.
 */
static void open_spans(struct service *s)
{
	struct request_spans_config cfg = {.prune = trace_prune_sometimes,
	                                   .report_lost = trace_report_lost};
	struct err e;

	if (tool_env("SHOAL_TRACE") == NULL)
		return;
	cfg.sampler = otlp_self_sampler();
	cfg.resource = otlp_self_resource(tool_name());
	cfg.dir = otlp_self_is_disabled() ? err_set(&e, ECANCELED, "OTEL_SDK_DISABLED is true")
	                                  : trace_open_daemon_dir(&e);
	if (cfg.dir >= 0 && cfg.sampler.ignores_parent && cfg.sampler.threshold > 0)
		log_event(&s->serve.log, LOG_INFO, "OTEL_TRACES_SAMPLER limits the traced requests",
		          NULL, 0);
	if (cfg.dir >= 0)
		s->serve.spans = request_spans_new(&cfg, &s->serve.loop);
	else
		log_event(&s->serve.log, LOG_WARN, "requests will not be traced",
		          (const struct log_field[]){{.name = "error", .text = e.msg}}, 1);
}

static void start_service(struct service *s)
{
	struct err e;

	if (serve_start(&s->serve, &s->spec->calls, s->ctx, &e) < 0)
		tool_die(TOOL_OSERR, &e);
	open_spans(s);
	if (dispatch_listen(&s->dispatch, &e) < 0)
		tool_die(error_status(&e, listen_statuses), &e);
	if (s->spec->start != NULL) {
		s->spec->start(s->ctx);
	} else {
		service_write_port(s);
		service_ready(s, s->serve.address, NULL, NULL);
	}
}

int service_run(struct service *s, void *api, void *ctx)
{
	const struct service_spec *spec = s->spec;

	s->ctx = ctx;
	s->dispatch = (struct dispatch){.spec = spec->api, .api = api, .serve = &s->serve};
	open_service(s);
	if (!s->check) {
		if (spec->prepare != NULL)
			spec->prepare(ctx);
		start_service(s);
		serve_run(&s->serve);
		if (spec->done != NULL)
			spec->done(ctx);
	}
	serve_close(&s->serve);
	return s->status;
}
