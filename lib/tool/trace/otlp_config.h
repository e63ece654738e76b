/*
 * otlp_config: configures the sender of `span send` and `tally push` from their options and the
 * OTEL_* variables.
 *
 * An option takes precedence over the variable for one signal, and that variable over the general
 * one.  An invalid option is a usage error.  An invalid variable is ignored with a warning.
 */
#ifndef SHOAL_TOOL_TRACE_OTLP_CONFIG_H
#define SHOAL_TOOL_TRACE_OTLP_CONFIG_H

#include "tool/opt.h"
#include "tool/trace/otlp_post.h"

enum {
	OTLP_OPT_HEADER_FILE = OPT_LONG,
	OTLP_OPT_PROTOCOL,
	OTLP_OPT_COMPRESSION,
	OTLP_OPT_TIMEOUT,
	OTLP_OPT_RETRY_FOR,
	OTLP_OPT_END /* The first id that is free for the tool's own options. */
};

/* clang-format off */
#define OTLP_OPTIONS \
	{OTLP_OPT_HEADER_FILE, "header-file", "FILE", "file", \
	 "send the headers in this file, for example to log in"}, \
	{OTLP_OPT_PROTOCOL, "protocol", "NAME", "http/json http/protobuf", \
	 "the encoding of OTLP: http/json (default) or http/protobuf"}, \
	{OTLP_OPT_COMPRESSION, "compression", "NAME", "gzip none", "gzip or none (default)"}, \
	{OTLP_OPT_TIMEOUT, "timeout", "DURATION", NULL, "time limit for each request (15s)"}, \
	{OTLP_OPT_RETRY_FOR, "retry-for", "DURATION", NULL, \
	 "how long to retry if the server is down or overloaded"}
/* clang-format on */

/* The values of OTLP_OPTIONS.  A zeroed struct means that no option was given. */
struct otlp_options {
	const char *header_file;
	bool has_protocol, has_compression, has_retry_for;
	enum otlp_encoding encoding;
	bool is_gzip;
	int64_t timeout_ms; /* Negative for no limit. */
	int64_t retry_for_ns;
};

/* Stores the current option, or returns false if `id` is not among OTLP_OPTIONS. */
bool otlp_config_option(struct otlp_options *options, const struct opts *o, int id);

/*
 * Initializes a sender with the URL from the operand or, without an operand, from the variables.
 * Exits if there is no valid URL.  Messages never show the URL or an operand, which may contain a
 * secret.
 */
void otlp_config_url(struct otlp_sender *s, const struct opts *o, enum otlp_signal signal);

/*
 * Applies the options, the header file and, if s->is_otlp is set, the other variables.  Exits with
 * status 78 if the header file cannot be used.
 */
void otlp_config_apply(struct otlp_sender *s, const struct otlp_options *options);

/* Returns true if a variable turns off the export of this signal. */
bool otlp_config_is_disabled(enum otlp_signal signal);

/* Returns true if a variable names the collector for this signal. */
bool otlp_config_has_endpoint(enum otlp_signal signal);

#endif
