/* why: the verb `why`, which shows what a cached result depends on, and the verb `forget`. */
#include <string.h>

#include "base/deadline.h"
#include "base/json/json_out.h"
#include "base/printable.h"
#include "cached.h"
#include "last_run.h"
#include "os/clock.h"
#include "tool/out.h"
#include "tool/report/table.h"

enum { OPT_JSON = OPT_CACHE_KEY_END, OPT_LIST_FILES, OPT_TAG, OPT_ALL };

const struct opt why_options[] = {
    CACHE_KEY_OPTIONS,
    {OPT_JSON, "json", NULL, NULL, "print a line of JSON"},
    {OPT_LIST_FILES, "list-files", NULL, NULL,
     "list the key with each file and variable, for diff"},
    {0},
};

const struct opt forget_options[] = {
    CACHE_KEY_OPTIONS,
    {OPT_TAG, "tag", "TAG", NULL, "remove all results with this tag; can be repeated"},
    {OPT_ALL, "all", NULL, NULL, "remove all results, but no values"},
    {0},
};

struct result_state {
	const char *name; /* "fresh", "old" or "none", as in the JSON output. */
	int64_t age_ns, left_ns;
};

/* Reads the result and classifies it as "fresh", "old" or "none", by the TTL of its writer. */
static struct result_state read_result_state(struct cache_run *r)
{
	struct run_event ev = {0};
	struct result_state s = {.name = "none"};
	enum run_event_kind kind = cached_read_result(r, &ev);

	if (kind == RUN_STORE_ERROR)
		tool_fail(&r->store_error);
	if (kind == RUN_FOUND) {
		s.age_ns = ev.age_ns;
		s.left_ns = run_jittered_ttl(r->cached.a.ttl_ns, ev.spread) - ev.age_ns;
		s.name = s.left_ns > 0 ? "fresh" : "old";
	}
	return s;
}

static void add_changed_sources_json(struct buf *line, const struct cache_key *k,
                                     const struct last_run *last)
{
	struct file_diff d = {.before = &last->files, .after = &k->sources};

	json_out_key(line, "files");
	buf_add_char(line, '[');
	for (size_t i = 0; last_run_next_change(last, &d); i++) {
		buf_add_str(line, i > 0 ? ",{" : "{");
		json_add_str(line, "name", d.name);
		json_add_str(line, "change", file_change_name(d.change));
		buf_add_char(line, '}');
	}
	buf_add_char(line, ']');
}

static void add_part_json(struct buf *line, const char *name, const char *value, bool differs)
{
	buf_add_str(line, line->len > 0 && line->data[line->len - 1] == '}' ? ",{" : "{");
	json_add_str(line, "name", name);
	json_add_str(line, "value", value);
	json_add_bool(line, "differs", differs);
	buf_add_char(line, '}');
}

static void print_why_json(const struct cache_run *r, const struct result_state *s,
                           const struct last_run *last)
{
	const struct cache_key *k = &r->cache_key;
	struct file_diff d = {.before = &last->parts, .after = &last->own_parts};
	struct buf line = {0};

	buf_add_char(&line, '{');
	json_add_str(&line, "answer", s->name);
	json_add_u64(&line, "age_ms", (uint64_t)(s->age_ns / CLOCK_NS_PER_MS));
	json_add_span(&line, "id",
	              *s->name == 'n' ? (struct span){k->id, CACHE_ID_LEN} : r->cached.a.id);
	if (*s->name == 'n' && r->output_mismatch.code != 0)
		json_add_str(&line, "output", r->output_mismatch.msg);
	json_add_str(&line, "last_miss", last->differences.data);
	add_changed_sources_json(&line, k, last);
	json_out_key(&line, "parts");
	buf_add_char(&line, '[');
	for (size_t i = 0; i < k->part_count; i++)
		add_part_json(&line, k->parts[i].name.data, k->parts[i].shown.data,
		              last_run_has_other_part(last, k, i));
	while (last_run_next_change(last, &d))
		if (d.change == FILE_REMOVED)
			add_part_json(&line, d.name, "", true);
	buf_add_str(&line, "]}");
	out_line(&line, '\n');
	buf_done(&line);
}

static void add_why_row(struct table *t, const char *name, const char *value, const char *change)
{
	table_add_str(t, name);
	table_add_str(t, value);
	table_add_str(t, change);
}

static bool has_key_changed(const struct cache_key *k, const struct last_run *last)
{
	struct file_diff parts = {.before = &last->parts, .after = &last->own_parts};
	struct file_diff files = {.before = &last->files, .after = &k->sources};

	return last_run_next_change(last, &parts) || last_run_next_change(last, &files);
}

/* The many variables of the environment are shown only if they differ. */
static void print_why_text(const struct cache_run *r, const struct result_state *s,
                           const struct last_run *last)
{
	const struct cache_key *k = &r->cache_key;
	struct file_diff parts = {.before = &last->parts, .after = &last->own_parts};
	struct file_diff files = {.before = &last->files, .after = &k->sources};
	struct table t = {.columns = 3};
	char age[AGE_TEXT_SIZE];
	char left[AGE_TEXT_SIZE];

	format_cache_age(age, s->age_ns);
	format_cache_age(left, s->left_ns > 0 ? s->left_ns : -s->left_ns);
	if (*s->name == 'n')
		tool_print("no result\n");
	else
		tool_printf("%s, %s old, %s %s\n", s->name, age,
		            s->left_ns > 0 ? "expires in" : "expired for", left);
	for (size_t i = 0; i < k->part_count; i++) {
		const bool differs = last_run_has_other_part(last, k, i);

		if (differs || !k->parts[i].is_implied)
			add_why_row(&t, k->parts[i].name.data, k->parts[i].shown.data,
			            differs          ? "was different"
			            : last->is_known ? "the same"
			                             : "new");
	}
	while (last_run_next_change(last, &parts))
		if (parts.change == FILE_REMOVED)
			add_why_row(&t, parts.name, "", "was removed");
	while (last_run_next_change(last, &files))
		add_why_row(&t, k->git_count > 0 ? "git file" : "named file", files.name,
		            file_change_name(files.change));
	if (*s->name == 'n' && r->output_mismatch.code != 0)
		add_why_row(&t, "output", "differs", r->output_mismatch.msg);
	else if (*s->name == 'n' && last->is_known && !has_key_changed(k, last))
		add_why_row(
		    &t, "last result", "missing",
		    "it is gone, was not stored, or serves only its own checkout or commit");
	if (last->differences.data[0] != '\0' && !has_key_changed(k, last))
		add_why_row(&t, "last run", "missed for", last->differences.data);
	table_print(&t);
}

static void print_key_line(struct buf *line, bool json, const char *name, const char *value)
{
	if (json) {
		buf_add_char(line, '{');
		json_add_str(line, "name", name);
		json_add_str(line, "value", value);
		buf_add_char(line, '}');
	} else {
		printable_escape(line, name, strlen(name), "");
		buf_add_str(line, ": ");
		printable_escape(line, value, strlen(value), "");
	}
	out_line(line, '\n');
}

/* Appends as much of a hash as a stranger may see. */
static void put_fingerprint(struct buf *to, const struct file_record *record)
{
	const size_t len = record->kind == SOURCE_FIXED ? 8 : SECRET_FINGERPRINT_BITS / 8;

	for (size_t i = 0; i < len; i++)
		buf_printf(to, "%02x", record->sum[i]);
	buf_add_char(to, '\0');
	out_check_memory(to);
}

/*
 * Lists the key without padding or anything that depends on the store, so that the lists of two
 * hosts can be compared.  The id is left out, since it is also a hash of the variables.
 */
static void print_key_list(const struct cache_key *k, bool json)
{
	struct buf line = {0}, value = {0};

	for (size_t i = 0; i < k->part_count; i++) {
		const struct file_record record = hash_key_part(&k->parts[i]);

		buf_clear(&value);
		buf_printf(&value, "%s, ", k->parts[i].shown.data);
		put_fingerprint(&value, &record);
		print_key_line(&line, json, k->parts[i].name.data, value.data);
	}
	for (size_t i = 0; i < k->sources.count; i++) {
		const struct file_record record = file_table_find(&k->sources, k->sources.names[i]);

		buf_clear(&value);
		put_fingerprint(&value, &record);
		print_key_line(&line, json, k->sources.names[i], value.data);
	}
	buf_done(&line);
	buf_done(&value);
}

struct why_flags {
	bool json, lists_files, is_all;
};

static struct why_flags parse_cache_key_options(struct opts *o, struct cache_run *r)
{
	struct why_flags flags = {0};

	for (int id; (id = opts_next(o)) != -1;)
		if (id == OPT_JSON)
			flags.json = true;
		else if (id == OPT_LIST_FILES)
			flags.lists_files = true;
		else if (id == OPT_ALL)
			flags.is_all = true;
		else if (id == OPT_TAG)
			cached_parse_tag_option(r, o);
		else
			(void)(parse_cache_store_option(o, id) ||
			       cache_key_parse_option(&r->cache_key, o, id));
	/* Accept the TTL of `run`, so that users need to change only the verb. */
	opts_need(o, 0, 1, NULL);
	if (o->operand_count > 0)
		(void)parse_ttl_operand(o->operands[0]);
	time_limit_whole_verb();
	return flags;
}

static void compute_key_from_operands(const struct opts *o, struct cache_run *r)
{
	struct err e;

	if (r->cache_key.key == NULL)
		opts_need_command(o);
	if (cache_key_compute(&r->cache_key, o->command, &e) < 0)
		tool_dief(TOOL_NOINPUT, "%s", e.msg);
}

int dcache_why(struct opts *o)
{
	static struct cache_run r = {.budget_ns = STORE_TIMEOUT_NS,
	                             .due_ns = DEADLINE_NEVER,
	                             .state.rules.ttl_ns = RESULT_TIME_MAX_NS};
	const struct why_flags flags = parse_cache_key_options(o, &r);
	struct result_state s;
	struct last_run last;

	compute_key_from_operands(o, &r);
	if (flags.lists_files) {
		print_key_list(&r.cache_key, flags.json);
		return TOOL_OK;
	}
	load_signing_keys(&r.signing);
	/* Accept any exit status, since the --ok option of `run` is not known here. */
	memset(r.is_ok, true, sizeof(r.is_ok));
	s = read_result_state(&r);
	last_run_load(&r, STORE_TIMEOUT_NS, &last);
	if (flags.json)
		print_why_json(&r, &s, &last);
	else
		print_why_text(&r, &s, &last);
	last_run_done(&last);
	cache_close(r.cache);
	return *s.name == 'n' ? TOOL_NO : TOOL_OK;
}

/* The prefix is hashed into the id of a result, so the results of one prefix cannot be found. */
static int forget_all_results(void)
{
	struct buf list = {0};
	struct cache *c;
	struct err e;

	if (key_prefix().len > 0)
		tool_usage("--all removes the results of every prefix; if that is intended, add "
		           "--prefix ''");
	c = list_cached_results(&list);
	for (size_t at = 0; at < list.len; at += sizeof(struct cache_listed))
		if (c->store->remove(c, list.data + at + offsetof(struct cache_listed, id),
		                     clock_mono_ns() + STORE_TIMEOUT_NS, &e) < 0)
			tool_fail(&e);
	cache_close(c);
	buf_done(&list);
	return TOOL_OK;
}

/*
 * The caller of `forget`, such as a deployment, rarely has the variables of the job that has stored
 * the result.  Removing too many results only costs misses.
 */
static int forget_command_results(struct cache_run *r, struct err *e)
{
	struct last_run last = {0};
	int n = cached_remove_results(r, e);

	if (n >= 0 && r->cache_key.key == NULL)
		last_run_load(r, STORE_TIMEOUT_NS, &last);
	for (size_t at = 0; n >= 0 && at < last.ids.len; at += CACHE_ID_LEN) {
		const int removed = r->cache->store->remove(r->cache, last.ids.data + at,
		                                            clock_mono_ns() + STORE_TIMEOUT_NS, e);

		n = removed != 0 ? removed : n;
	}
	last_run_done(&last);
	return n;
}

static bool has_key_options(const struct cache_key *k)
{
	return k->has_stdin || k->env_count + k->ignored_env_count + k->file_count +
	                               k->mtime_count + k->git_count + k->outputs.count >
	                           0;
}

int dcache_forget(struct opts *o)
{
	static struct cache_run r = {.budget_ns = STORE_TIMEOUT_NS};
	const bool is_all = parse_cache_key_options(o, &r).is_all;
	struct err e;
	int n = 1;

	if (is_all && (o->command != NULL || r.cache_key.key != NULL || r.tag_count > 0 ||
	               has_key_options(&r.cache_key)))
		tool_usage("give either --all, or a tag or command");
	if (is_all)
		return forget_all_results();
	if (r.tag_count > 0 && (o->command != NULL || r.cache_key.key != NULL))
		tool_usage("give either a tag or a command, not both");
	if (r.tag_count == 0)
		compute_key_from_operands(o, &r);
	r.cache = open_cache_or_exit(r.tag_count > 0 ? CACHE_NEEDS_TAGS : CACHE_NEEDS_RESULTS);
	for (size_t i = 0; i < r.tag_count; i++)
		if (r.cache->store->invalidate_tag(r.cache, r.tags[i],
		                                   clock_mono_ns() + STORE_TIMEOUT_NS, &e) < 0)
			tool_fail(&e);
	if (r.tag_count == 0)
		n = forget_command_results(&r, &e);
	if (n < 0)
		tool_fail(&e);
	cache_close(r.cache);
	return n > 0 ? TOOL_OK : TOOL_NO;
}
