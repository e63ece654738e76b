/* push: sends all metrics to a server, which is told by its URL. */
#include <string.h>

#include "guard/page_file.h"
#include "net/post.h"
#include "os/clock.h"
#include "tally.h"
#include "tally/otlp.h"
#include "tool/guard_store.h"
#include "tool/otlp_self.h"
#include "tool/out.h"

#define METRICS_PATH "/v1/metrics"

struct push {
	struct posting post;
	bool is_otlp;
};

/* The path of a URL, without its parameters; "" when there is none. */
static struct span path_of(const char *url)
{
	const char *host = strstr(url, "://");
	const char *path = host != NULL ? strchr(host + 3, '/') : NULL;

	return path == NULL ? span_str("") : (struct span){path, strcspn(path, "?#")};
}

static bool ends_with(struct span s, const char *ending)
{
	size_t len = strlen(ending);

	return s.len >= len && memcmp(s.p + s.len - len, ending, len) == 0;
}

static void choose_form(struct push *p, const char *url)
{
	struct span path = path_of(url);
	struct err e;

	if (post_check_url(url, &e) < 0)
		tool_usage("%s", e.msg);
	p->post = (struct posting){.url = url, .path = "", .type = "text/plain; version=0.0.4"};
	if (path.len <= 1 || ends_with(path, METRICS_PATH)) {
		p->is_otlp = true;
		p->post.type = "application/json";
		p->post.path = path.len <= 1 ? METRICS_PATH : "";
	} else if (memmem(path.p, path.len, "/metrics/job", 12) != NULL) {
		p->post.method = "PUT"; /* a removed metric goes there, too */
	} else if (!ends_with(path, "/import/prometheus")) {
		tool_usage("'%s': its path is none that takes metrics: see tally(1)", url);
	}
}

static void put_metrics(const struct push *p, int dir, struct buf *to)
{
	int64_t now_ns = clock_wall_ns();
	struct buf names = {0};
	struct series_file f;
	struct err e;

	if (page_file_list(dir, SERIES_ENDING, &names, &e) < 0)
		tool_fail(&e);
	for (const char *name = names.data; name < names.data + names.len;
	     name += strlen(name) + 1) {
		if (series_file_open(&f, dir, name, false, &e) < 0) {
			tool_warn("'%s' is left out: %s", name, e.msg);
			continue;
		}
		if (f.bytes.len > 0 && p->is_otlp)
			otlp_put_metric(to, &f.bytes, name, now_ns);
		else if (f.bytes.len > 0)
			series_put_text(&f.bytes, name, to);
		(void)series_file_close(&f, 0, &e); /* nothing has changed */
	}
	buf_done(&names);
}

int tally_push(struct opts *o)
{
	const char *given = NULL;
	struct guard_store place;
	struct push p = {0};
	struct buf body = {0};
	struct err e;

	while (opts_next(o) != -1)
		given = o->arg;
	opts_need(o, 1, 1, "URL");
	choose_form(&p, o->operands[0]);
	guard_store_find(&place, "tally", given, STORE_DIR);
	if (p.is_otlp)
		otlp_begin(&body, otlp_self("tally"), "Metrics", "metrics");
	if (place.dir >= 0)
		put_metrics(&p, place.dir, &body);
	if (p.is_otlp)
		otlp_end(&body);
	out_check_memory(&body);
	guard_store_close(&place);
	p.post.body = (struct span){body.data != NULL ? body.data : "", body.len};
	if (post_bytes(&p.post, &e) < 0)
		tool_dief(p.post.status >= 400 && p.post.status < 500 ? TOOL_DATA
		                                                      : TOOL_UNAVAILABLE,
		          "nothing is lost, and the next push has it all: %s", e.msg);
	buf_done(&body);
	return TOOL_OK;
}
