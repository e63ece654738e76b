#include "host/candidate.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>

#include "base/hash.h"
#include "base/patterns.h"
#include "dlock/dir/file_floor.h"
#include "host/tree.h"
#include "os/access/untrusted.h"
#include "os/file.h"
#include "os/mount/inode.h"

#define USER_STORES_MAX 500
#define ID_MAX          64
#define NAME_CHARS      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

static const char *dir_id_file_name(enum kind_id kind)
{
	return format_permanent(".%s-id", store_kinds[kind].name);
}

const char *candidate_label(const char *path)
{
	const char *slash = strrchr(path, '/'), *base = slash != NULL ? slash + 1 : path;
	const size_t len = strspn(base, NAME_CHARS);
	unsigned char h[HASH_BLAKE2B_LEN];

	hash_blake2b_256(path, strlen(path), h);
	return format_permanent("-%.*s-%02x%02x%02x%02x%02x", (int)(len < 40 ? len : 40), base,
	                        h[0], h[1], h[2], h[3], h[4]);
}

int candidate_keep_dir_id(int dir, const struct host_store *s, struct err *e)
{
	if (!store_kinds[s->kind].has_dir_identity || s->id == NULL)
		return 0;
	return file_replace(&io_os, dir, dir_id_file_name(s->kind), s->id, strlen(s->id), 0644, e);
}

const char *candidate_dir_id(int dir, enum kind_id kind)
{
	struct buf kept = {0};
	const char *text = NULL;
	struct inode_id id;
	struct err ignored;

	if (store_kinds[kind].has_dir_identity &&
	    untrusted_read(dir, dir_id_file_name(kind), ID_MAX, &kept, &ignored) == 0 &&
	    kept.len > 0)
		text = format_permanent("%.*s", (int)kept.len, kept.data);
	else if (inode_get(dir, &id, &ignored) == 0)
		text = format_permanent("%" PRIx64 "-%" PRIx64, id.number, id.birth_ns);
	buf_done(&kept);
	return text;
}

static const char *candidate_store_name(const struct store_search *s, const struct candidate *c)
{
	const char *user = s->user != NULL ? s->user->name : "";

	if (user[strspn(user, NAME_CHARS)] != '\0')
		user = candidate_label(user) + 1;
	return format_permanent("%s%s%s%s", store_kinds[c->kind].name, c->label,
	                        s->user != NULL ? "@" : "", user);
}

static struct host_store candidate_to_store(const struct store_search *s, const struct candidate *c)
{
	return (struct host_store){.kind = c->kind,
	                           .place = c->place,
	                           .name = candidate_store_name(s, c),
	                           .path = c->path,
	                           .file = c->file,
	                           .tail = c->tail,
	                           .user = s->user != NULL ? s->user->name : NULL};
}

static void add_store_within_limits(struct store_search *s, struct host_store *found)
{
	const size_t of_user = s->user != NULL ? s->list->count - s->first_of_user : 0;

	if (of_user > USER_STORES_MAX || s->list->count > STORES_MAX - 100 ||
	    store_list_find(s->list, found->name) != NULL)
		return;
	if (of_user == USER_STORES_MAX || s->list->count == STORES_MAX - 100) {
		found->state = STORE_FAILED;
		found->why =
		    "there are too many stores, so this one and all further ones are not saved";
	}
	store_list_add(s->list, found);
}

void candidate_reject(struct store_search *s, const struct candidate *c, enum store_state state,
                      const char *why)
{
	struct host_store found = candidate_to_store(s, c);

	found.state = state;
	found.why = why;
	add_store_within_limits(s, &found);
}

/* ---- Recognizing a store. */

static int stop_at_store_file(int dir, const char *name, void *arg, struct err *e)
{
	const struct candidate *c = arg;
	bool is_wanted;

	if (store_kinds[c->kind].form == FORM_EVENTS)
		is_wanted = strcmp(name, "lost+found") != 0;
	else if (c->kind == KIND_DLOCK)
		is_wanted = patterns_match("*.lock " FILE_FLOOR_NAME, span_str(name));
	else
		is_wanted = store_kind_has_file(c->kind, dir, name);
	return is_wanted ? err_set(e, EEXIST, "found") : 0;
}

static bool may_have_dir_entry(int dir, const char *name)
{
	struct stat st;

	return fstatat(dir, name, &st, 0) == 0 || errno != ENOENT;
}

static bool candidate_holds_store(int dir, struct candidate c)
{
	struct err e;
	struct stat st;

	if (c.file != NULL)
		return fstatat(dir, c.file, &st, 0) == 0 && S_ISREG(st.st_mode);
	if (store_kinds[c.kind].form == FORM_EVENTS && may_have_dir_entry(dir, "FORMAT"))
		return true;
	/*
	 * A default directory without FORMAT is not an event store: with $STATE_DIRECTORY, all
	 * tools share the same default directory.
	 */
	if (store_kinds[c.kind].form == FORM_EVENTS && !c.is_named)
		return false;
	if (c.kind == KIND_VIGIL_TABLE || c.kind == KIND_SERVER_TABLE)
		return may_have_dir_entry(dir, "events/FORMAT");
	return c.kind == KIND_VIGIL_RUNS || tree_each(dir, stop_at_store_file, &c, &e) < 0;
}

/* ---- Recording the properties of a store. */

static const char *format_parent_ownerships(const char *path)
{
	struct buf text = {0};

	for (size_t len = strlen(path); len-- > 1;) {
		struct ownership o;
		struct stat st;

		if (path[len] != '/')
			continue;
		if (stat(format_permanent("%.*s", (int)len, path), &st) < 0)
			break;
		o = ownership_of(&st);
		buf_printf(&text, "%s:%s:%o/", o.owner, o.group, (unsigned)o.mode);
	}
	return keep_text(&text);
}

static bool is_store_already_listed(const struct store_list *l, const struct host_store *s)
{
	for (const struct host_store *other = l->at; other != store_list_end(l); other++) {
		const bool is_same_kind =
		    other->kind == s->kind ||
		    (store_form(s) == FORM_EVENTS && store_form(other) == FORM_EVENTS);

		if (is_same_kind && other->inode == s->inode && other->device == s->device &&
		    (other->file == NULL || (s->file != NULL && strcmp(other->file, s->file) == 0)))
			return true;
	}
	return false;
}

/*
 * Records the path, identity and ownership of a store.  Returns the uid of its owner, or -1 if the
 * store has just disappeared.
 */
static int64_t record_store_properties(struct host_store *found, int dir)
{
	const char *sample = found->file != NULL ? found->file : "FORMAT";
	struct stat st, file;

	if (fstat(dir, &st) < 0)
		return -1;
	found->path = tree_real_path(dir);
	found->inode = st.st_ino;
	found->device = st.st_dev;
	found->dir = ownership_of(&st);
	found->parents = format_parent_ownerships(found->path);
	if (store_form(found) != FORM_EVENTS)
		found->id = candidate_dir_id(dir, found->kind);
	if (store_form(found) == FORM_FILES)
		return st.st_uid;
	if (fstatat(dir, sample, &file, 0) < 0)
		return found->file != NULL ? -1 : (int64_t)st.st_uid;
	found->files = ownership_of(&file);
	if (found->file != NULL)
		return file.st_uid;
	found->files.owner = found->dir.owner;
	return st.st_uid;
}

/* Returns true for the directory that the caller's own tool would use. */
static bool is_own_store(const struct store_search *s, const struct candidate *c)
{
	return s->user == NULL && c->place == PLACE_VARIABLE;
}

bool candidate_add(struct store_search *s, const struct candidate *c)
{
	const struct store_kind *kind = &store_kinds[c->kind];
	struct host_store found = candidate_to_store(s, c);
	struct err e;
	int64_t owner = -1;
	int dir;

	account_enter(s->user);
	dir = file_open_dir(&io_os, AT_FDCWD, c->path, &e);
	if (dir >= 0 && candidate_holds_store(dir, *c))
		owner = record_store_properties(&found, dir);
	file_close(&io_os, dir);
	account_leave(s->user);
	if (dir < 0 && (c->is_named ? e.code != ENOENT : is_own_store(s, c) && e.code == EACCES))
		candidate_reject(s, c, STORE_FAILED, format_permanent("%s", e.msg));
	if (owner < 0)
		return false;
	if (!store_is_primary(&found) && is_store_already_listed(s->list, &found))
		return true;
	/*
	 * Skip a store that this user does not own, or a restore would give the user another user's
	 * data.
	 */
	if (s->user != NULL && owner != s->user->user.uid)
		return true;
	if (kind->why_left_out != NULL || (kind->is_secret && !s->with_keys)) {
		found.state = STORE_LEFT_OUT;
		found.why =
		    kind->is_secret ? "keys are saved only with --keys" : kind->why_left_out;
	} else if (!store_is_utf8(found.path) || (c->file != NULL && !store_is_utf8(c->file))) {
		found.state = STORE_FAILED;
		found.why = "its path is not UTF-8; rename it";
	}
	add_store_within_limits(s, &found);
	return true;
}
