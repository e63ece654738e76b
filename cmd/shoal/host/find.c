#include "host/find.h"

#include <fcntl.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/count.h"
#include "base/env_file.h"
#include "base/url/url.h"
#include "dlock/fence.h"
#include "host/candidate.h"
#include "tool/config_file.h"
#include "tool/control_chars.h"
#include "tool/out.h"
#include "tool/settings.h"
#include "tool/store_variable.h"
#include "tool/tool.h"
#include "vigil/notify/receiver_list.h"

#define USER_STATE   "/.local/state/shoal"
#define USER_CONFIG  "/.config/shoal"
#define SETTINGS_MAX 65536
#define NAMES_MAX    2000 /* Maximum number of entries read from a directory that lists stores. */

const char *find_named_dir(const char *variable, const char *value)
{
	struct url url = {0};
	const char *dir;
	struct err e;

	if (url_parse(&url, value, &e) < 0) {
		if (variable != NULL)
			tool_dief(TOOL_CONFIG, "%s: %s", variable, e.msg);
		return NULL;
	}
	dir = url.scheme == URL_FILE ? format_permanent("%s", url.path) : NULL;
	url_done(&url);
	return dir;
}

const char *find_default_dir(const char *tool)
{
	struct buf path = {0};
	struct err ignored;
	const char *dir = NULL;

	if (tool_state_dir(tool, &path, &ignored) == 0)
		dir = format_permanent("%s", path.data);
	buf_done(&path);
	if (dir != NULL && strcmp(tool, "dcache") == 0 && strcmp(strrchr(dir, '/'), "/dcache") != 0)
		return format_permanent("%s/dcache", dir);
	return dir;
}

/*
 * Lists up to NAMES_MAX entries of a directory, with the rights of the user whose stores are being
 * searched.
 */
static void list_dir_as_searched_user(const struct store_search *s, const char *path,
                                      struct buf *names)
{
	struct err ignored;
	size_t at = 0;
	int dir;

	account_enter(s->user);
	dir = file_open_dir(&io_os, AT_FDCWD, path, &ignored);
	if (dir >= 0)
		(void)file_list(&io_os, dir, names, &ignored);
	file_close(&io_os, dir);
	account_leave(s->user);
	for (size_t count = 0; at < names->len && count < NAMES_MAX; count++)
		at += strlen(names->data + at) + 1;
	names->len = at;
}

/* Returns the candidate for a path inside the directory of another candidate. */
static struct candidate child_candidate(struct candidate c, const char *subpath)
{
	c.path = format_permanent("%s%s", c.path, subpath);
	c.tail = format_permanent("%s%s", c.tail != NULL ? c.tail : "", subpath);
	return c;
}

/* ---- The directories of the tools. */

/*
 * Adds the directories in vigil's runs/.  Any user can create an entry there, so each entry is read
 * with the rights of the user whose uid is its name.
 */
static void add_vigil_run_dirs(const struct store_search *s, const struct candidate *runs)
{
	struct buf names = {0};

	list_dir_as_searched_user(s, runs->path, &names);
	for (const char *name = NULL; span_next_name(buf_span(&names), &name);) {
		struct candidate c = child_candidate(*runs, format_permanent("/%s", name));
		struct store_search inner = *s;
		char *end;
		const uid_t uid = (uid_t)strtoul(name, &end, 10);

		if (name[0] < '0' || name[0] > '9' ||
		    (*end != '\0' && strncmp(end, ".spare-", 7) != 0))
			continue;
		if (s->user == NULL && uid != geteuid()) {
			inner.user = account_if_other(account_by_uid(uid));
			inner.first_of_user = s->list->count;
			c.label = format_permanent("%s-collected", c.label);
			if (inner.user == NULL)
				continue;
		}
		if (*end != '\0')
			c.label = format_permanent("%s%s", c.label, candidate_label(name));
		c.is_named = false;
		candidate_add(&inner, &c);
	}
	buf_done(&names);
}

static void add_receiver_queues(struct store_search *s, const struct candidate *pending)
{
	struct buf names = {0};

	list_dir_as_searched_user(s, pending->path, &names);
	for (const char *name = NULL; span_next_name(buf_span(&names), &name);) {
		struct candidate c = child_candidate(*pending, format_permanent("/%s", name));

		c.label = format_permanent("%s%s", c.label, candidate_label(name));
		c.is_named = false;
		candidate_add(s, &c);
	}
	buf_done(&names);
}

/*
 * Adds the store of kind c.kind within the tool directory c.path.  Returns true if a store was
 * found.
 */
static bool add_store_of_kind(struct store_search *s, struct candidate c)
{
	if (store_kinds[c.kind].subpath != NULL)
		c = child_candidate(c, store_kinds[c.kind].subpath);
	if (c.kind == KIND_VIGIL_RUNS)
		add_vigil_run_dirs(s, &c);
	else if (c.kind == KIND_SERVER_QUEUE)
		add_receiver_queues(s, &c);
	else
		return candidate_add(s, &c);
	return false;
}

static bool add_stores_of_all_kinds(struct store_search *s, struct candidate c)
{
	bool has_store = false;

	for (c.kind = 0; c.kind < KIND_COUNT; c.kind++)
		if (store_kinds[c.kind].tool != NULL)
			has_store |= add_store_of_kind(s, c);
	return has_store;
}

/*
 * Adds the caller's stores of one kind.  The variable may differ between cron and a terminal, so
 * three places are examined: the variable, the settings file and the default directory.
 */
static void add_callers_stores_of_kind(struct store_search *s, enum kind_id id)
{
	const struct store_kind *kind = &store_kinds[id];
	const char *named = location_env(kind->variable), *set = settings_get(kind->variable);
	const char *usual = find_default_dir(kind->tool);
	struct candidate c = {id, PLACE_VARIABLE, "", .path = usual};

	if (named != NULL) {
		c.place = getenv(kind->variable) != NULL ? PLACE_VARIABLE : PLACE_SETTING;
		c.path = find_named_dir(kind->variable, named);
		c.is_named = id == KIND_EVLOG || id == KIND_SAGARUN || id == KIND_VIGIL;
	}
	if (c.path != NULL)
		add_store_of_kind(s, c);
	else if (named != NULL && strcmp(kind->name, kind->tool) == 0)
		candidate_reject(s, &c, STORE_LEFT_OUT,
		                 url_is_postgresql(named) ? FIND_IN_POSTGRESQL
		                                          : "it is on a server");
	if (set != NULL && (set = find_named_dir(NULL, set)) != NULL)
		add_store_of_kind(s, (struct candidate){id, PLACE_PATH, "-setting", .path = set});
	if (named != NULL && usual != NULL && getenv("STATE_DIRECTORY") == NULL)
		add_store_of_kind(s, (struct candidate){id, PLACE_PATH, "-default", .path = usual});
}

/* ---- Single files, and lists of stores. */

static bool add_single_file_store(struct store_search *s, enum kind_id kind, const char *path)
{
	const char *slash = strrchr(path, '/');
	struct candidate c = {kind, PLACE_PATH, candidate_label(path), ".", .file = path};

	if (slash != NULL) {
		c.path = format_permanent("%.*s/", (int)(slash - path), path);
		c.file = slash + 1;
	}
	return c.file[0] != '\0' && candidate_add(s, &c);
}

/*
 * In a StateDirectory, the stores of these tools can be in subdirectories.  They get the same names
 * in a backup as if they were listed themselves.
 */
static bool add_stores_of_state_dir(struct store_search *s, struct candidate c)
{
	static const char *const tools[] = {"evlog", "sagarun", "dcache"};
	const char *dir = c.path;
	bool has_store = add_stores_of_all_kinds(s, c);

	for (size_t i = 0; i < COUNT(tools); i++) {
		c.path = format_permanent("%s/%s", dir, tools[i]);
		c.label = candidate_label(c.path);
		has_store |= add_stores_of_all_kinds(s, c);
	}
	return has_store;
}

static void add_stores_from_path_list(struct store_search *s, const char *list)
{
	while (list != NULL && *list != '\0') {
		const size_t len = strcspn(list, ":");
		const char *path = format_permanent("%.*s", (int)len, list);
		const struct candidate c = {KIND_EVLOG, PLACE_PATH, candidate_label(path),
		                            .path = path};

		list += len + (list[len] == ':');
		if (len > 0 && !add_stores_of_state_dir(s, c) &&
		    !add_single_file_store(s, KIND_FENCE, path))
			candidate_reject(s, &c, STORE_FAILED,
			                 FIND_VARIABLE " names it, but there is no store that "
			                               "can be read; correct or remove that entry");
	}
}

static void add_fences(struct store_search *s, const char *list_dir)
{
	struct buf names = {0};

	list_dir_as_searched_user(s, list_dir, &names);
	for (const char *name = NULL; span_next_name(buf_span(&names), &name);) {
		char target[PATH_MAX];
		ssize_t len;

		account_enter(s->user);
		len = readlink(format_permanent("%s/%s", list_dir, name), target, sizeof(target));
		account_leave(s->user);
		if (len > 0 && target[0] == '/')
			add_single_file_store(s, KIND_FENCE,
			                      format_permanent("%.*s", (int)len, target));
	}
	buf_done(&names);
}

/*
 * Adds sagarun's keys for shared stores, which each have a subdirectory.  Signing keys come and go
 * with their sagas, but the encryption key must not change, so it is saved like any other key.
 */
static void add_saga_keys(struct store_search *s, struct candidate keys)
{
	struct buf names = {0};

	list_dir_as_searched_user(s, keys.path, &names);
	for (const char *name = NULL; span_next_name(buf_span(&names), &name);) {
		struct candidate c = child_candidate(keys, format_permanent("/%s", name));

		c.label = candidate_label(name);
		candidate_add(s, &c);
		c = child_candidate(c, SAGA_SECRET_DIR);
		c.kind = KIND_KEYS;
		candidate_add(s, &c);
	}
	buf_done(&names);
}

static void add_settings_dir(struct store_search *s, struct candidate c)
{
	c.kind = KIND_KEYS;
	candidate_add(s, &c);
	c.kind = KIND_SETTINGS;
	c.file = "env";
	candidate_add(s, &c);
}

/* ---- The caller's own stores. */

/* Unless a variable moves the file, it is in a directory whose keys are saved anyway. */
static void add_named_receivers_file(struct store_search *s)
{
	char found[PATH_MAX];
	const char *path = config_file_find(RECEIVERS_VARIABLE, RECEIVERS_FILE, found);

	if (path != NULL && (path != found || tool_env("SHOAL_ENV") != NULL))
		add_single_file_store(s, KIND_KEYS, format_permanent("%s", path));
}

static void add_callers_settings(struct store_search *s)
{
	static const char *const key_variables[] = {"SHOAL_KEY_FILE", "SHOAL_TOKEN_FILE",
	                                            "SHOAL_CA_FILE", "DCACHE_SIGN"};
	const char *named = getenv("SHOAL_ENV"), *config = getenv("XDG_CONFIG_HOME");
	const char *home = getenv("HOME");
	struct candidate c = {.place = PLACE_PATH, .label = "-home"};

	if (named != NULL && *named != '\0')
		add_single_file_store(s, KIND_SETTINGS, named);
	add_named_receivers_file(s);
	if (config != NULL && *config == '/')
		c.path = format_permanent("%s/shoal", config);
	else if (home != NULL && *home == '/')
		c.path = format_permanent("%s" USER_CONFIG, home);
	if (c.path != NULL)
		add_settings_dir(s, c);
	for (size_t i = 0; i < COUNT(key_variables); i++)
		if ((named = tool_env(key_variables[i])) != NULL)
			add_single_file_store(s, KIND_KEYS, named);
}

static void add_callers_stores(struct store_search *s)
{
	const char *fences = find_default_dir(FENCE_LIST_DIR), *keys = tool_env("SAGARUN_KEYS");

	add_callers_settings(s);
	for (enum kind_id id = 0; id < KIND_COUNT; id++)
		if (store_kinds[id].tool != NULL)
			add_callers_stores_of_kind(s, id);
	add_stores_from_path_list(s, tool_env(FIND_VARIABLE));
	if (getenv("STATE_DIRECTORY") == NULL && fences != NULL)
		add_fences(s, fences);
	if (getenv("STATE_DIRECTORY") == NULL && keys == NULL)
		keys = find_default_dir("sagarun-keys");
	if (keys != NULL)
		add_saga_keys(s, (struct candidate){KIND_SAGA_KEYS, PLACE_PATH, .path = keys});
}

/* ---- The host and its other users. */

const char *find_setting(struct span rest, const char *name)
{
	struct env_file_line line = {0};
	struct err ignored;
	int got;

	while ((got = env_file_next(&rest, &line, &ignored)) != 0)
		if (got > 0 && span_is(line.name, span_str(name)) && line.value.len > 0)
			return keep_span(line.value);
	return NULL;
}

static struct span read_users_settings(const struct account *user)
{
	struct buf text = {0};
	const char *path = format_permanent("%s" USER_CONFIG "/env", user->home);
	struct err ignored;
	struct stat st;
	const int fd = account_open(user, AT_FDCWD, path, 0, &ignored);

	if (fd >= 0 && fstat(fd, &st) == 0 && S_ISREG(st.st_mode) && st.st_uid == user->user.uid)
		(void)file_read_fd(fd, path, SETTINGS_MAX, &text, &ignored);
	file_close(&io_os, fd);
	return span_str(keep_text(&text));
}

const char *find_users_dir(const struct account *user, const char *tool, const char *variable,
                           bool *ret_named)
{
	const char *named = find_setting(read_users_settings(user), variable);

	*ret_named = named != NULL;
	return named != NULL ? find_named_dir(NULL, named)
	                     : format_permanent("%s" USER_STATE "/%s", user->home, tool);
}

/* Lists a store that another user's settings put into PostgreSQL. */
static void add_users_postgresql_store(struct store_search *s, enum kind_id id,
                                       struct span settings)
{
	const struct store_kind *kind = &store_kinds[id];
	const char *named = find_setting(settings, kind->variable);

	if (!variable_follows_shoal_store(kind->variable) || strcmp(kind->name, kind->tool) != 0)
		return;
	if (named == NULL)
		named = find_setting(settings, "SHOAL_STORE");
	if (named != NULL && url_is_postgresql(named))
		candidate_reject(s, &(struct candidate){id, PLACE_PATH, .label = "-setting"},
		                 STORE_LEFT_OUT, FIND_IN_POSTGRESQL);
}

static void add_stores_of_user(void *search, const struct account *user)
{
	struct store_search s = *(struct store_search *)search;
	const struct candidate home = {.place = PLACE_HOME, .label = "", .path = user->home};
	struct candidate c = child_candidate(home, USER_STATE "/sagarun-keys");
	const struct span settings = read_users_settings(user);

	s.user = user;
	s.first_of_user = s.list->count;
	add_settings_dir(&s, child_candidate(home, USER_CONFIG));
	c.kind = KIND_SAGA_KEYS;
	add_saga_keys(&s, c);
	for (enum kind_id id = 0; id < KIND_COUNT; id++) {
		const char *named;

		if (store_kinds[id].tool == NULL)
			continue;
		c = child_candidate(home, format_permanent(USER_STATE "/%s", store_kinds[id].tool));
		c.kind = id;
		add_store_of_kind(&s, c);
		add_users_postgresql_store(&s, id, settings);
		named = find_setting(settings, store_kinds[id].variable);
		if (named != NULL && (named = find_named_dir(NULL, named)) != NULL && *named == '/')
			add_store_of_kind(
			    &s, (struct candidate){id, PLACE_PATH, "-setting", .path = named});
	}
	add_stores_from_path_list(&s, find_setting(settings, FIND_VARIABLE));
	add_fences(&s, format_permanent("%s" USER_STATE "/" FENCE_LIST_DIR, user->home));
}

static bool uses_shoal(const struct account *user)
{
	return user != NULL && user->home != NULL && user->home[0] == '/' &&
	       (account_can_access(user, format_permanent("%s" USER_STATE, user->home), F_OK) ||
	        account_can_access(user, format_permanent("%s" USER_CONFIG, user->home), F_OK));
}

void find_other_users(void (*visit)(void *arg, const struct account *user), void *arg)
{
	struct buf uids = {0};
	const struct passwd *entry;

	/*
	 * Collect the uids first, because looking up a user would disturb the getpwent() iteration.
	 */
	setpwent();
	while ((entry = getpwent()) != NULL)
		buf_add(&uids, &entry->pw_uid, sizeof(uid_t));
	endpwent();
	out_check_memory(&uids);
	for (size_t at = 0; at < uids.len; at += sizeof(uid_t)) {
		const struct account *user;
		uid_t uid;

		memcpy(&uid, uids.data + at, sizeof(uid));
		user = account_if_other(account_by_uid(uid));
		if (uses_shoal(user))
			visit(arg, user);
	}
	buf_done(&uids);
}

static void add_system_wide_stores(struct store_search *s)
{
	struct candidate c = {KIND_DAEMON_SETTINGS, PLACE_PATH, "", .path = "/etc/default"};

	candidate_add(s, &c);
	c.path = "/etc/shoal";
	add_settings_dir(s, c);
	/* Save the cron file of `vigil join` with the keys, since it is useless without its key. */
	add_single_file_store(s, KIND_KEYS, "/etc/cron.d/vigil");
	add_stores_of_all_kinds(s, (struct candidate){.place = PLACE_PATH,
	                                              .label = "-service",
	                                              .path = VIGIL_SERVICE_DIR});
}

void find_stores(struct store_list *ret, bool with_keys)
{
	const bool is_whole_host = geteuid() == 0 && getenv("STATE_DIRECTORY") == NULL;
	struct store_search s = {.list = ret, .with_keys = with_keys};

	if (is_whole_host)
		add_system_wide_stores(&s);
	add_callers_stores(&s);
	if (is_whole_host)
		find_other_users(add_stores_of_user, &s);
	for (enum kind_id kind = KIND_RAFTD; kind <= KIND_CHORDD; kind++)
		if (location_env(store_kinds[kind].variable) != NULL)
			candidate_reject(&s, &(struct candidate){kind, PLACE_VARIABLE, .label = ""},
			                 STORE_FOUND, NULL);
}
