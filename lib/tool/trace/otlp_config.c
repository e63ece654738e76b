#include "tool/trace/otlp_config.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "base/text.h"
#include "base/text_file.h"
#include "os/access/secret.h"
#include "os/clock.h"
#include "tool/tool.h"
#include "tool/trace/otlp_self.h"
#include "trace/otlp_env.h"

#define HEADER_FILE_MAX (16u << 10)

/* ---- Options. */

static bool parse_otlp_protocol(const char *text, enum otlp_encoding *ret)
{
	*ret = strcasecmp(text, "http/protobuf") == 0 ? OTLP_PROTOBUF : OTLP_JSON;
	return *ret == OTLP_PROTOBUF || strcasecmp(text, "http/json") == 0;
}

static bool parse_otlp_compression(const char *text, bool *ret_is_gzip)
{
	*ret_is_gzip = strcasecmp(text, "gzip") == 0;
	return *ret_is_gzip || strcasecmp(text, "none") == 0;
}

bool otlp_config_option(struct otlp_options *options, const struct opts *o, int id)
{
	int64_t ns;

	switch (id) {
	case OTLP_OPT_HEADER_FILE:
		options->header_file = o->arg;
		return true;
	case OTLP_OPT_PROTOCOL:
		if (!parse_otlp_protocol(o->arg, &options->encoding))
			opts_bad(o, "expected http/json or http/protobuf");
		options->has_protocol = true;
		return true;
	case OTLP_OPT_COMPRESSION:
		if (!parse_otlp_compression(o->arg, &options->is_gzip))
			opts_bad(o, "expected gzip or none");
		options->has_compression = true;
		return true;
	case OTLP_OPT_TIMEOUT:
		ns = opts_duration_ns(o);
		options->timeout_ms = ns == 0 ? -1 : (ns - 1) / CLOCK_NS_PER_MS + 1;
		return true;
	case OTLP_OPT_RETRY_FOR:
		options->retry_for_ns = opts_duration_ns(o);
		options->has_retry_for = true;
		return true;
	default:
		return false;
	}
}

/* ---- Variables. */

struct otlp_variable {
	char name[64];
	const char *value; /* NULL if neither form of the variable is set. */
	bool is_general;
};

static struct otlp_variable find_general_variable(const char *setting)
{
	struct otlp_variable v = {.is_general = true};

	snprintf(v.name, sizeof(v.name), "OTEL_EXPORTER_OTLP_%s", setting);
	v.value = tool_env(v.name);
	return v;
}

/* Looks up OTEL_EXPORTER_OTLP_SIGNAL_SETTING, and then OTEL_EXPORTER_OTLP_SETTING. */
static struct otlp_variable find_otlp_variable(enum otlp_signal signal, const char *setting)
{
	struct otlp_variable v = {0};

	snprintf(v.name, sizeof(v.name), "OTEL_EXPORTER_OTLP_%s_%s",
	         signal == OTLP_TRACES ? "TRACES" : "METRICS", setting);
	v.value = tool_env(v.name);
	return v.value != NULL ? v : find_general_variable(setting);
}

void otlp_config_url(struct otlp_sender *s, const struct opts *o, enum otlp_signal signal)
{
	const char *path = signal == OTLP_TRACES ? OTLP_TRACES_PATH : OTLP_METRICS_PATH;
	const struct otlp_variable endpoint = find_otlp_variable(signal, "ENDPOINT");
	struct err e;

	*s = (struct otlp_sender){
	    .signal = signal, .is_otlp = true, .has_url_operand = o->operand_count > 0, .dir = -1};
	if (endpoint.value == NULL)
		opts_need(o, 1, -1, "URL (or OTEL_EXPORTER_OTLP_ENDPOINT)");
	if (o->operand_count > 1)
		tool_usage("the URL must be the only operand; put headers in a --header-file");
	s->post.url = s->has_url_operand ? o->operands[0] : endpoint.value;
	if (post_check_url(s->post.url, &e) < 0) {
		if (s->has_url_operand)
			tool_usage("%s", e.msg);
		tool_dief(TOOL_CONFIG, "%s: %s", endpoint.name, e.msg);
	}
	if (s->has_url_operand ? post_url_path_ends_with(s->post.url, path) : !endpoint.is_general)
		path = "";
	s->post.path = path;
}

/* Applies the first valid form of a variable.  `apply` returns false for an invalid value. */
static void read_otlp_setting(struct otlp_sender *s, const char *setting,
                              bool (*apply)(struct otlp_sender *s, const struct otlp_variable *v))
{
	struct otlp_variable v = find_otlp_variable(s->signal, setting);

	if (v.value == NULL || apply(s, &v) || v.is_general)
		return;
	v = find_general_variable(setting);
	if (v.value != NULL)
		(void)apply(s, &v);
}

static bool apply_protocol_variable(struct otlp_sender *s, const struct otlp_variable *v)
{
	if (parse_otlp_protocol(v->value, &s->encoding))
		return true;
	s->encoding = s->default_encoding;
	/* With a URL operand, "grpc" describes the endpoint of other programs and is no mistake. */
	if (strcasecmp(v->value, "grpc") != 0)
		tool_warn("%s is ignored: it must be http/json or http/protobuf", v->name);
	else if (!s->has_url_operand)
		tool_warn("%s is ignored: gRPC is not supported, so the endpoint must accept OTLP "
		          "over HTTP, usually on port 4318",
		          v->name);
	return false;
}

static bool apply_compression_variable(struct otlp_sender *s, const struct otlp_variable *v)
{
	if (parse_otlp_compression(v->value, &s->is_gzip))
		return true;
	tool_warn("%s is ignored: it must be gzip or none", v->name);
	return false;
}

static bool apply_timeout_variable(struct otlp_sender *s, const struct otlp_variable *v)
{
	struct err ignored;
	uint64_t ms;

	if (text_u64(v->value, 0, INT32_MAX, &ms, &ignored) < 0) {
		tool_warn("%s is ignored: it must be a whole number of milliseconds", v->name);
		return false;
	}
	s->post.timeout_ms = ms == 0 ? -1 : (int64_t)ms;
	return true;
}

static void read_headers_variable(struct otlp_sender *s)
{
	const struct otlp_variable v = find_otlp_variable(s->signal, "HEADERS");
	struct err e;

	if (v.value != NULL && otlp_env_headers(&s->headers, v.value, &e) < 0)
		tool_warn("%s%s is ignored: %s", s->headers.count > 0 ? "an entry of " : "", v.name,
		          e.msg);
}

static const char *exporter_variable_name(enum otlp_signal signal)
{
	return signal == OTLP_TRACES ? "OTEL_TRACES_EXPORTER" : "OTEL_METRICS_EXPORTER";
}

static void warn_about_unsupported_variables(enum otlp_signal signal)
{
	static const char preference[] = "OTEL_EXPORTER_OTLP_METRICS_TEMPORALITY_PREFERENCE";
	const char *exporters = tool_env(exporter_variable_name(signal));
	const char *temporality = signal == OTLP_METRICS ? tool_env(preference) : NULL;

	if (exporters != NULL && strcasestr(exporters, "otlp") == NULL)
		tool_warn("%s is ignored: it must be otlp or none", exporter_variable_name(signal));
	if (temporality != NULL && strcasecmp(temporality, "cumulative") != 0)
		tool_warn("%s is ignored: the values are always cumulative", preference);
}

static void read_header_file(struct post_headers *h, const char *path)
{
	struct buf text = {0};
	struct err e;
	int r;

	if (strpbrk(path, ":= ") != NULL && access(path, F_OK) < 0)
		tool_dief(TOOL_CONFIG,
		          "--header-file: %s; it takes the name of a file, not a header",
		          strerror(errno));
	r = secret_read(path, HEADER_FILE_MAX, &text, &e);
	if (r == 0 && post_headers_read(h, buf_span(&text), &e) < 0)
		r = text_file_explain(&e, buf_span(&text));
	secret_done(&text);
	if (r < 0)
		tool_dief(TOOL_CONFIG, "--header-file: %s", e.msg);
}

void otlp_config_apply(struct otlp_sender *s, const struct otlp_options *options)
{
	s->encoding = options->has_protocol ? options->encoding : s->default_encoding;
	s->is_gzip = options->is_gzip;
	s->may_fall_back = !options->has_protocol && !options->has_compression;
	s->retries_all = options->has_retry_for;
	s->retry_for_ns = options->has_retry_for ? options->retry_for_ns : OTLP_RETRY_DEFAULT_NS;
	s->post.timeout_ms = options->timeout_ms;
	s->post.agent = s->is_otlp ? "shoal/" SHOAL_VERSION " (OTLP exporter; C)" : NULL;
	s->post.headers = &s->headers;
	s->post.trust.extra[0] = tool_env("SHOAL_CA_FILE");
	s->post.trust.extra[1] = find_otlp_variable(s->signal, "CERTIFICATE").value;
	if (s->is_otlp && !options->has_protocol)
		read_otlp_setting(s, "PROTOCOL", apply_protocol_variable);
	if (s->is_otlp && !options->has_compression)
		read_otlp_setting(s, "COMPRESSION", apply_compression_variable);
	if (s->is_otlp && options->timeout_ms == 0)
		read_otlp_setting(s, "TIMEOUT", apply_timeout_variable);
	if (s->is_otlp)
		warn_about_unsupported_variables(s->signal);
	/* A collector's credentials must not be sent to another kind of server. */
	if (s->is_otlp)
		read_headers_variable(s);
	if (options->header_file != NULL)
		read_header_file(&s->headers, options->header_file);
}

bool otlp_config_is_disabled(enum otlp_signal signal)
{
	const char *exporter = tool_env(exporter_variable_name(signal));

	return otlp_self_is_disabled() || (exporter != NULL && strcasecmp(exporter, "none") == 0);
}

bool otlp_config_has_endpoint(enum otlp_signal signal)
{
	return find_otlp_variable(signal, "ENDPOINT").value != NULL;
}
