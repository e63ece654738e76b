/*
 * push: sends metrics to a server.  The path of the URL selects the protocol.
 *
 * A push to a Pushgateway replaces all metrics at its URL.  If the store has never had a metric,
 * tally is probably running as the wrong user or with the wrong store, so nothing is pushed.  If a
 * metric cannot be read, the push removes nothing.
 *
 * OTLP requests hold about 512 KiB, and are split after HTTP status 413.  If the server refuses the
 * data of one request, the other requests are still sent.
 */
#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "base/json/json_out.h"
#include "os/clock.h"
#include "os/lock/state_file.h"
#include "tally.h"
#include "tally/push_group.h"
#include "tool/out.h"
#include "tool/store/state_store.h"
#include "tool/trace/otlp_config.h"
#include "tool/trace/otlp_self.h"
#include "trace/otlp_split.h"

/* After this many refused requests, none is split, since the server probably refuses any size. */
#define REFUSALS_MAX 16

enum { OPT_INSTANCE = OTLP_OPT_END };

const struct opt push_options[] = {
    OTLP_OPTIONS,
    {OPT_INSTANCE, "instance", "[NAME]", NULL, "keep hosts from overwriting each other's values"},
    {0},
};

enum push_protocol { PUSH_OTLP, PUSH_GATEWAY, PUSH_IMPORT };

struct push {
	struct otlp_sender sender;
	enum push_protocol protocol;
	struct buf group; /* The grouping labels of the Pushgateway URL, including `instance`. */
	/*
	 * The value of --instance, or empty.  It is "/instance/NAME" as a C string for a
	 * Pushgateway, and a JSON object of resource attributes for OTLP.
	 */
	struct buf instance;
	struct buf names; /* The NUL-terminated NAME operands.  Empty if all metrics are sent. */
	bool has_missing_name;
	int read_status; /* The exit status for a metric that could not be read, or TOOL_OK. */
	/*
	 * The request bodies, each followed by a NUL.  All are built before the first is sent, so
	 * that no metric is locked during a request.
	 */
	struct buf bodies;
	struct buf body; /* The request body that is being built. */
	struct span resource;
	size_t refusals; /* The number of requests whose data was not delivered. */
};

static bool has_victoria_otlp_path(const char *url)
{
	return post_url_path_ends_with(url, "/opentelemetry") ||
	       post_url_path_ends_with(url, "/opentelemetry/") ||
	       post_url_path_ends_with(url, "/opentelemetry" OTLP_METRICS_PATH);
}

/* These are the usual base paths of OTLP, for example in Prometheus and VictoriaMetrics. */
static bool has_otlp_path(const char *url)
{
	return post_url_path_ends_with(url, "/otlp") || post_url_path_ends_with(url, "/otlp/") ||
	       has_victoria_otlp_path(url) || post_url_path(url).len <= 1;
}

static void choose_push_protocol(struct push *p, const struct otlp_options *options)
{
	struct post_request *post = &p->sender.post;
	const struct span group = push_group_from_path(post_url_path(post->url));
	const bool is_import = post_url_path_ends_with(post->url, "/import/prometheus");

	/* The path to append is empty if the URL already ends in /v1/metrics. */
	if (!p->sender.has_url_operand || post->path[0] == '\0')
		return;
	if (group.len == 0 && !is_import && (options->has_protocol || has_otlp_path(post->url)))
		return;
	if (options->has_protocol)
		tool_usage("--protocol needs the URL of an OpenTelemetry collector");
	p->sender.is_otlp = false;
	post->path = "";
	post->type = "text/plain; version=0.0.4";
	if (group.len > 0) {
		p->protocol = PUSH_GATEWAY;
		/* PUT replaces the whole group, so a removed metric disappears there too. */
		post->method = "PUT";
		buf_add(&p->group, group.p, group.len - (group.p[group.len - 1] == '/' ? 1 : 0));
		out_check_memory(&p->group);
	} else if (is_import) {
		p->protocol = PUSH_IMPORT;
	} else {
		/* The message does not show the URL, because it may contain an access token. */
		tool_usage("the path of the URL must contain /metrics/job/JOB, end in "
		           "/api/v1/import/prometheus, /otlp or " OTLP_METRICS_PATH
		           ", or be empty; "
		           "for another base path of OTLP, add --protocol");
	}
}

/* Identifies the sender to the server.  If `name` is NULL, the host name is used. */
static void add_instance_label(struct push *p, const char *name)
{
	char host[256] = "";

	if (p->protocol == PUSH_IMPORT)
		tool_usage("--instance does not apply to this URL; add ?extra_label=instance=NAME");
	if (p->protocol == PUSH_GATEWAY && push_group_has_label(buf_span(&p->group), "instance"))
		tool_usage("--instance is given, but the URL already names an instance");
	if (name == NULL)
		name = gethostname(host, sizeof(host) - 1) == 0 ? host : "";
	if (*name == '\0' || strchr(name, '/') != NULL)
		tool_usage("the name of an instance must not be empty or contain '/'");
	if (p->protocol == PUSH_OTLP) {
		buf_add_str(&p->instance, "{\"service.instance.id\":");
		json_out_string(&p->instance, name, strlen(name));
		buf_add_char(&p->instance, '}');
		out_check_memory(&p->instance);
		return;
	}
	buf_add_str(&p->instance, "/instance/");
	http_percent_encode(&p->instance, span_str(name));
	buf_add(&p->group, p->instance.data, p->instance.len);
	buf_add_char(&p->instance, '\0');
	out_check_memory(&p->instance);
	out_check_memory(&p->group);
	p->sender.post.path = p->instance.data;
}

static void begin_push_body(struct push *p)
{
	buf_clear(&p->body);
	if (p->protocol == PUSH_OTLP) {
		otlp_begin(&p->body, OTLP_METRICS);
		otlp_begin_group(&p->body, OTLP_METRICS, p->resource, buf_span(&p->instance));
	}
}

static void end_push_body(struct push *p)
{
	if (p->protocol == PUSH_OTLP) {
		otlp_end_group(&p->body);
		otlp_end(&p->body);
	}
	out_check_memory(&p->body);
	buf_add(&p->bodies, p->body.data, p->body.len);
	buf_add_char(&p->bodies, '\0');
	out_check_memory(&p->bodies);
}

static void put_otlp_metric(struct push *p, const struct series_file *f, const char *name)
{
	/* The clock is read under the metric's lock, so that no start time is later. */
	struct otlp_metric m = {.name = name, .series = &f->bytes, .now_ns = clock_wall_ns()};
	struct buf removals = {0};

	series_file_read_removals(f, name, &removals);
	m.removals = buf_span(&removals);
	while (!otlp_put_metric(&p->body, &m)) {
		end_push_body(p);
		begin_push_body(p);
	}
	buf_done(&removals);
}

static void put_metric(struct push *p, const struct series_file *f, const char *name)
{
	struct buf text = {0};

	if (p->protocol == PUSH_OTLP) {
		put_otlp_metric(p, f, name);
		return;
	}
	series_put_text(&f->bytes, name, &text);
	out_check_memory(&text);
	push_group_put_text(&p->body, buf_span(&p->group), buf_span(&text));
	buf_done(&text);
}

/* Exits if the store has never had any of the named metrics, since the push would erase a group. */
static void check_named_metrics(struct push *p, const struct buf *stored)
{
	bool has_any = false;

	for (const char *name = NULL; span_next_name(buf_span(&p->names), &name);) {
		const bool exists = buf_has_name(stored, name);

		if (!exists)
			tool_warn("there is no metric '%s'", name);
		has_any |= exists;
		p->has_missing_name |= !exists;
	}
	if (p->has_missing_name && !has_any)
		tool_dief(TOOL_NO, "nothing was pushed; check the names, the user and TALLY_STORE");
}

/*
 * Appends the selected metrics to the request bodies.  Returns false if the store has never had
 * a metric; removed metrics count, because `tally rm` leaves an empty file.
 */
static bool put_metrics(struct push *p, int dir)
{
	struct buf names = {0};
	struct series_file f;
	struct err e;
	bool is_used;

	if (dir >= 0 && state_file_list(dir, SERIES_ENDING, &names, &e) < 0)
		tool_fail(&e);
	check_named_metrics(p, &names);
	is_used = names.len > 0;
	for (const char *name = NULL; span_next_name(buf_span(&names), &name);) {
		if (p->names.len > 0 && !buf_has_name(&p->names, name))
			continue;
		if (series_file_open(&f, dir, name, false, &e) < 0) {
			tool_warn("'%s' is skipped: %s", name, e.msg);
			if (e.code != ENOENT)
				p->read_status =
				    e.code == ETIMEDOUT ? TOOL_TEMPFAIL : tool_status_of(&e);
			continue;
		}
		if (f.bytes.len > 0)
			put_metric(p, &f, name);
		/* Cannot fail, because the file was not changed. */
		(void)series_file_close(&f, 0, &e);
	}
	buf_done(&names);
	return is_used;
}

static void build_push_bodies(struct push *p, const struct state_store *place)
{
	bool is_used;

	if (p->protocol == PUSH_OTLP)
		p->resource = otlp_self_sender("tally");
	begin_push_body(p);
	is_used = put_metrics(p, place->dir);
	end_push_body(p);
	if (!is_used)
		tool_dief(TOOL_NOINPUT,
		          "nothing was pushed: '%s' has never had a metric; check the user and "
		          "TALLY_STORE",
		          place->target.url.path);
}

static void post_metrics(struct push *p, struct span body);

/* Sends the data points of a request in two halves, or returns false if it cannot be split. */
/* NOLINTNEXTLINE(misc-no-recursion): each level halves the number of data points. */
static bool post_metrics_in_halves(struct push *p, struct span body)
{
	const size_t count = p->protocol == PUSH_OTLP ? otlp_count_points(body) : 0;
	const size_t limits[] = {0, count / 2, count};

	if (count < 2 || p->refusals >= REFUSALS_MAX)
		return false;
	for (size_t i = 0; i < 2; i++) {
		struct buf half = {0};

		otlp_put_point_range(&half, body, limits[i], limits[i + 1]);
		out_check_memory(&half);
		post_metrics(p, buf_span(&half));
		buf_done(&half);
	}
	return true;
}

/*
 * Sends one request.  If the server refuses its data, warns and counts the refusal; the other
 * requests may still succeed.  Exits after any other failure.
 */
/* NOLINTNEXTLINE(misc-no-recursion): see post_metrics_in_halves(). */
static void post_metrics(struct push *p, struct span body)
{
	uint64_t rejected;
	struct err e;
	const int r = otlp_post(&p->sender, body, &rejected, &e);
	const unsigned status = p->sender.post.status;
	const bool is_refused = status >= 400 && status < 500;

	if (status == 401 || status == 403 || status == 407)
		tool_dief(TOOL_DATA, "the server refused the push: %s; check the credentials",
		          e.msg);
	if (status == 413 && post_metrics_in_halves(p, body))
		return;
	if (status == 400 || status == 413) {
		tool_warn("the server refused the push: %s", e.msg);
		p->refusals++;
		return;
	}
	if (is_refused && status != 429)
		tool_dief(TOOL_DATA, "the server refused the push: %s", e.msg);
	if (r < 0)
		tool_dief(is_refused ? TOOL_DATA : TOOL_UNAVAILABLE,
		          "the push failed, but the next push will include all the data: %s",
		          e.msg);
	p->refusals += rejected > 0;
	if (rejected > 0)
		tool_warn("the collector rejected %" PRIu64 " data point%s: %s", rejected,
		          rejected == 1 ? "" : "s", e.msg);
	else if (e.msg[0] != '\0')
		tool_warn("the collector warns: %s", e.msg);
}

static int push_metric_store(struct push *p, const char *store)
{
	struct state_store place;
	bool is_partial;

	state_store_find(&place, "tally", store, STORE_DIR);
	p->sender.dir = place.dir;
	build_push_bodies(p, &place);
	/*
	 * PUT would erase the metrics that could not be read, whereas POST replaces only the
	 * metrics in the request.
	 */
	is_partial = p->protocol == PUSH_GATEWAY && p->read_status != TOOL_OK;
	if (is_partial)
		p->sender.post.method = "POST";
	for (const char *body = NULL; span_next_name(buf_span(&p->bodies), &body);)
		post_metrics(p, span_str(body));
	state_store_close(&place);
	if (p->refusals > 0)
		return TOOL_DATA;
	if (is_partial)
		tool_warn("only the readable metrics were pushed; the Pushgateway keeps the old "
		          "values of the others");
	return p->read_status != TOOL_OK ? p->read_status : p->has_missing_name ? TOOL_NO : TOOL_OK;
}

/* Removes the NAME operands from `o`, which leaves the optional URL. */
static void parse_name_operands(struct push *p, struct opts *o)
{
	const int first = o->operand_count > 0 && !metric_is_name(o->operands[0]) ? 1 : 0;

	for (int i = first; i < o->operand_count; i++) {
		/* The operand is not shown, because it may be a misplaced secret. */
		if (!metric_is_name(o->operands[i]))
			tool_usage("only names of metrics can follow the URL; put headers in a "
			           "--header-file");
		buf_add(&p->names, o->operands[i], strlen(o->operands[i]) + 1);
	}
	out_check_memory(&p->names);
	o->operand_count = first;
}

int tally_push(struct opts *o)
{
	const char *store = NULL, *instance = NULL;
	struct otlp_options options = {0};
	bool has_instance = false;
	struct push p = {.protocol = PUSH_OTLP};
	int status = TOOL_OK;

	for (int id; (id = opts_next(o)) != -1;) {
		has_instance |= id == OPT_INSTANCE;
		if (id == OPT_INSTANCE)
			instance = o->arg;
		else if (!otlp_config_option(&options, o, id))
			store = o->arg;
	}
	parse_name_operands(&p, o);
	/* A deployment that turns the export off need not name an endpoint. */
	if (o->operand_count == 0 && otlp_config_is_disabled(OTLP_METRICS)) {
		buf_done(&p.names);
		return TOOL_OK;
	}
	otlp_config_url(&p.sender, o, OTLP_METRICS);
	choose_push_protocol(&p, &options);
	/* VictoriaMetrics refuses OTLP in JSON. */
	if (p.protocol == PUSH_OTLP && has_victoria_otlp_path(p.sender.post.url))
		p.sender.default_encoding = OTLP_PROTOBUF;
	if (has_instance)
		add_instance_label(&p, instance);
	if (p.protocol != PUSH_OTLP || !otlp_config_is_disabled(OTLP_METRICS)) {
		otlp_config_apply(&p.sender, &options);
		status = push_metric_store(&p, store);
	}
	otlp_sender_done(&p.sender);
	buf_done(&p.group);
	buf_done(&p.instance);
	buf_done(&p.names);
	buf_done(&p.bodies);
	buf_done(&p.body);
	return status;
}
