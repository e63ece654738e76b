#include "backup/contents.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/count.h"
#include "base/json/json_out.h"
#include "evlog/admin/backup_impl.h"
#include "host/tool_output.h"
#include "os/access/untrusted.h"
#include "tool/out.h"
#include "tool/report/json_row.h"
#include "tool/report/table.h"

#define CONTENTS_VERSION 1
#define CONTENTS_MAX     (64u << 20)

static const char *const state_names[] = {"found", "saved",   "left out", "failed",
                                          "gone",  "expired", NULL};
static const char *const place_names[] = {"variable", "setting", "home", "path", NULL};

void contents_put_text(struct buf *line, const char *key, const char *text)
{
	if (text != NULL)
		json_add_str(line, key, text);
}

void contents_put_number(struct buf *line, const char *key, uint64_t number)
{
	if (number != 0)
		json_add_u64_string(line, key, number);
}

void contents_put_ownership(struct buf *line, const char *key, const struct ownership *o)
{
	if (o->owner != NULL)
		contents_put_text(
		    line, key, format_permanent("%s:%s:%o", o->owner, o->group, (unsigned)o->mode));
}

const char *contents_get_text(const struct json_doc *d, const char *key)
{
	const struct json_value *v = json_find(d, key);
	const char *text = NULL;
	struct buf b = {0};
	struct err ignored;

	if (v == NULL || v->type != JSON_STRING)
		return NULL;
	if (json_unescape(&b, v->p + 1, v->len - 2, &ignored) == 0)
		text = keep_span(buf_span(&b));
	buf_done(&b);
	return text;
}

struct ownership contents_parse_ownership(const char *text)
{
	const char *group = text != NULL ? strchr(text, ':') : NULL;
	const char *mode = group != NULL ? strchr(group + 1, ':') : NULL;

	if (mode == NULL)
		return (struct ownership){0};
	return (struct ownership){format_permanent("%.*s", (int)(group - text), text),
	                          format_permanent("%.*s", (int)(mode - group - 1), group + 1),
	                          (mode_t)strtoul(mode + 1, NULL, 8) & 03777};
}

struct ownership contents_get_ownership(const struct json_doc *d, const char *key)
{
	return contents_parse_ownership(contents_get_text(d, key));
}

int contents_next_line(struct span *rest, struct json_doc *d, struct err *e)
{
	struct span line;

	if (rest->len == 0)
		return 0;
	line = span_cut(rest, '\n');
	if (rest->p == NULL)
		return err_set(e, EBADMSG, "its last line is incomplete");
	return json_scan(line.p, line.len, d, e) < 0 ? -1 : 1;
}

bool contents_is_file_name(const char *name)
{
	return name != NULL && name[0] != '\0' && strchr(name, '/') == NULL &&
	       strcmp(name, ".") != 0 && strcmp(name, "..") != 0;
}

static void put_contents_store_line(struct buf *b, const struct host_store *s)
{
	buf_add_char(b, '{');
	contents_put_text(b, "name", s->name);
	contents_put_text(b, "state", state_names[s->state]);
	contents_put_text(b, "why", s->why);
	contents_put_text(b, "kind", store_kinds[s->kind].name);
	contents_put_text(b, "path", s->path);
	contents_put_text(b, "file", s->file);
	contents_put_text(b, "place", place_names[s->place]);
	contents_put_text(b, "tail", s->tail);
	contents_put_text(b, "user", s->user);
	contents_put_text(b, "id", s->id);
	contents_put_number(b, "last", s->last);
	contents_put_number(b, "size", s->size);
	contents_put_ownership(b, "directory", &s->dir);
	contents_put_ownership(b, "files", &s->files);
	contents_put_text(b, "parents", s->parents);
	buf_add_str(b, "}\n");
}

int contents_write(const struct contents *c, int dir, struct err *e)
{
	struct buf b = {0};
	int done;

	buf_printf(&b, "{\"backup\":%d", CONTENTS_VERSION);
	contents_put_number(&b, "number", c->number);
	contents_put_text(&b, "host", c->host);
	contents_put_number(&b, "stores", c->stores.count);
	buf_add_str(&b, "}\n");
	for (size_t i = 0; i < c->stores.count; i++)
		put_contents_store_line(&b, &c->stores.at[i]);
	out_check_memory(&b);
	done = file_replace(&io_os, dir, CONTENTS_FILE, b.data, b.len, 0600, e);
	buf_done(&b);
	return done;
}

static int find_contents_name_index(const char *const *names, const char *name)
{
	for (int i = 0; name != NULL && names[i] != NULL; i++)
		if (strcmp(names[i], name) == 0)
			return i;
	return -1;
}

static int parse_contents_store_line(struct store_list *l, const struct json_doc *d, struct err *e)
{
	const int state = find_contents_name_index(state_names, contents_get_text(d, "state"));
	const int place = find_contents_name_index(place_names, contents_get_text(d, "place"));
	const char *kind = contents_get_text(d, "kind");
	struct host_store s = {.name = contents_get_text(d, "name"),
	                       .why = contents_get_text(d, "why"),
	                       .path = contents_get_text(d, "path"),
	                       .file = contents_get_text(d, "file"),
	                       .tail = contents_get_text(d, "tail"),
	                       .user = contents_get_text(d, "user"),
	                       .id = contents_get_text(d, "id"),
	                       .last = number_member_or_zero(d, "last"),
	                       .size = number_member_or_zero(d, "size"),
	                       .dir = contents_get_ownership(d, "directory"),
	                       .files = contents_get_ownership(d, "files"),
	                       .parents = contents_get_text(d, "parents")};

	while (kind != NULL && s.kind < KIND_COUNT && strcmp(store_kinds[s.kind].name, kind) != 0)
		s.kind++;
	if (kind == NULL || s.kind == KIND_COUNT || state < 0 || place < 0 ||
	    !contents_is_file_name(s.name) || (s.file != NULL && !contents_is_file_name(s.file)) ||
	    l->count == STORES_MAX)
		return err_set(e, EBADMSG, "line %zu does not describe a known store",
		               l->count + 2);
	s.state = (enum store_state)state;
	s.place = (enum store_place)place;
	store_list_add(l, &s);
	return 0;
}

static int parse_contents(struct contents *c, struct span rest, struct err *e)
{
	struct json_doc d;
	uint64_t count;
	int got = contents_next_line(&rest, &d, e);

	if (got <= 0 || number_member_or_zero(&d, "backup") != CONTENTS_VERSION)
		return err_set(e, EBADMSG, "it is damaged, or was written by a later version");
	c->number = number_member_or_zero(&d, "number");
	c->host = contents_get_text(&d, "host");
	count = number_member_or_zero(&d, "stores");
	while ((got = contents_next_line(&rest, &d, e)) > 0)
		if (parse_contents_store_line(&c->stores, &d, e) < 0)
			return -1;
	if (got == 0 && c->stores.count != count)
		return err_set(e, EBADMSG, "some of its lines are missing");
	return got;
}

int contents_read_manifest(struct host_store *s, int backup, struct err *e)
{
	struct buf manifest = {0};
	char uuid[33];
	int dir = untrusted_open_dir(&io_os, backup, s->name, e);
	int done = dir < 0 ? -1 : untrusted_read(dir, MANIFEST, MANIFEST_MAX, &manifest, e);

	if (done == 0)
		done = backup_parse_manifest(&manifest, uuid, &s->last, e);
	if (done == 0)
		s->id = format_permanent("%s", uuid);
	file_close(&io_os, dir);
	buf_done(&manifest);
	return done;
}

/*
 * Finds the stores of a backup from version 0.1.0, which has no CONTENTS file.  An event store must
 * have a manifest, because a directory named after a tool could also hold the backups of a host
 * with that name.
 */
static void find_unlisted_stores(struct contents *c, int dir)
{
	static const enum kind_id kinds[] = {KIND_EVLOG, KIND_SAGARUN, KIND_VIGIL, KIND_RAFTD,
	                                     KIND_CHORDD};

	for (size_t i = 0; i < COUNT(kinds); i++) {
		const struct store_kind *k = &store_kinds[kinds[i]];
		struct host_store s = {kinds[i], STORE_SAVED, PLACE_VARIABLE, k->name,
		                       .tail = k->subpath};
		const char *marker =
		    k->form == FORM_EVENTS ? format_permanent("%s/" MANIFEST, k->name) : k->name;
		struct err ignored;
		struct stat st;

		if (fstatat(dir, marker, &st, 0) < 0 || !S_ISREG(st.st_mode))
			continue;
		if (k->form == FORM_EVENTS)
			(void)contents_read_manifest(&s, dir, &ignored);
		else if (kinds[i] == KIND_CHORDD)
			s.last = st.st_size > 0;
		store_list_add(&c->stores, &s);
	}
}

int contents_read(struct contents *c, int dir, struct err *e)
{
	struct buf text = {0};
	int done = untrusted_read(dir, CONTENTS_FILE, CONTENTS_MAX, &text, e);

	*c = (struct contents){0};
	if (done < 0 && e->code == ENOENT) {
		find_unlisted_stores(c, dir);
		return 0;
	}
	if (done == 0 && parse_contents(c, buf_span(&text), e) < 0) {
		store_list_done(&c->stores);
		done = err_wrap(e, CONTENTS_FILE);
	}
	buf_done(&text);
	return done;
}

void contents_print_json(const struct contents *c)
{
	for (const struct host_store *s = c->stores.at; s != store_list_end(&c->stores); s++) {
		const char *owner = s->files.owner != NULL ? s->files.owner : s->dir.owner;
		struct buf row = {0};

		json_row_str(&row, "store", s->name);
		contents_put_text(&row, "owner", owner);
		contents_put_text(&row, "path", s->path);
		contents_put_text(&row, "file", s->file);
		json_row_str(&row, "state", state_names[s->state]);
		contents_put_text(&row, "why", s->why);
		json_row_print(&row);
	}
}

void contents_print(const struct contents *c)
{
	static const char *const heads[] = {"STORE", "OWNER", "PATH", "STATE"};
	struct table t = {.columns = 4};

	for (size_t i = 0; i < 4; i++)
		table_add_str(&t, heads[i]);
	for (const struct host_store *s = c->stores.at; s != store_list_end(&c->stores); s++) {
		const char *owner = s->files.owner != NULL ? s->files.owner : s->dir.owner;
		const char *path = s->path != NULL ? s->path : "";

		table_add_str(&t, s->name);
		table_add_str(&t, owner != NULL ? owner : "");
		table_add_str(&t,
		              s->file != NULL ? format_permanent("%s/%s", path, s->file) : path);
		table_add_str(&t, s->why != NULL
		                      ? format_permanent("%s: %s", state_names[s->state], s->why)
		                      : state_names[s->state]);
	}
	table_print(&t);
}
