/* row: prints results as a table or as JSON lines, and parses the options that the verbs share. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "chordd/ring/message.h"
#include "os/rand.h"
#include "sim.h"
#include "tool/out.h"

static void add_result_column(struct result_row *r, const char *name, const char *value)
{
	const int width = strlen(name) > 8 ? (int)strlen(name) : 8;
	const bool is_first = r->values.len == 0;

	buf_printf(&r->names, "%s%*s", is_first ? "" : "  ", width, name);
	if (r->json)
		buf_printf(&r->values, "%s\"%s\":%s", is_first ? "{" : ",", name, value);
	else
		buf_printf(&r->values, "%s%*s", is_first ? "" : "  ", width, value);
}

void row_u64(struct result_row *r, const char *name, uint64_t v)
{
	char text[24];

	snprintf(text, sizeof(text), "%ju", (uintmax_t)v);
	add_result_column(r, name, text);
}

void row_real(struct result_row *r, const char *name, double v, int digits)
{
	char text[40];

	snprintf(text, sizeof(text), "%.*f", digits, v);
	add_result_column(r, name, text);
}

void row_stats(struct result_row *r, const struct stats *s)
{
	row_real(r, "mean", stats_mean(s), 3);
	row_u64(r, "p1", stats_quantile(s, .01));
	row_u64(r, "p99", stats_quantile(s, .99));
}

void row_end(struct result_row *r)
{
	if (r->json)
		buf_add_char(&r->values, '}');
	else
		out_line(&r->names, '\n');
	out_line(&r->values, '\n');
	buf_done(&r->names);
	buf_done(&r->values);
}

uint64_t chordsim_random_seed(void)
{
	uint32_t seed;
	struct err e;

	if (rand_bytes(&seed, sizeof(seed), &e) < 0)
		tool_die(TOOL_OSERR, &e);
	return seed;
}

void chordsim_parse_option(struct sim *s, struct opts *o, int c, uint32_t max)
{
	if (c == OPT_N)
		s->n = (uint32_t)opts_u64(o, 1, max);
	else if (c == OPT_SEED)
		s->seed = opts_u64(o, 0, INT64_MAX);
	else if (c == OPT_JSON)
		s->row.json = true;
	else if (c == OPT_LOOKUPS)
		s->lookups = opts_u64(o, 1, UINT32_MAX);
	else if (c == OPT_SUCCESSORS)
		s->successors = (uint16_t)opts_u64(o, 1, CHORD_PEERS_MAX);
}

/* Returns true if `s` consists of digits with at most one decimal point. */
static bool is_plain_decimal(const char *s)
{
	size_t whole = strspn(s, "0123456789");
	size_t part = s[whole] == '.' ? strspn(s + whole + 1, "0123456789") : 0;

	return whole + part > 0 && s[whole + (s[whole] == '.') + part] == '\0';
}

double chordsim_parse_real(const struct opts *o, double max)
{
	double v = is_plain_decimal(o->arg) ? strtod(o->arg, NULL) : -1;

	if (v < 0 || v > max)
		opts_bad(o, "'%s' is not a number from 0 to %g", o->arg, max);
	return v;
}
