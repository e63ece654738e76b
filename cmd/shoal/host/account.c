#include "host/account.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <stdint.h>
#include <string.h>
#include <unistd.h>

#include "base/text.h"
#include "host/store.h"
#include "os/file.h"
#include "tool/tool.h"

#define GROUPS_MAX 1024
#define NO_GROUP   65534

struct known_account {
	struct account account;
	gid_t groups[GROUPS_MAX];
	struct known_account *next;
};

static struct known_account *known;
static gid_t own_groups[GROUPS_MAX], own_group;
static int own_group_count = -1;

const struct account *account_by_uid(uid_t uid)
{
	const struct passwd *entry;
	struct known_account *k;
	int count = GROUPS_MAX;

	for (k = known; k != NULL; k = k->next)
		if (k->account.user.uid == uid)
			return &k->account;
	k = tool_alloc(1, sizeof(*k));
	k->next = known;
	known = k;
	k->account.user = (struct proc_user){.uid = uid, .gid = NO_GROUP, .groups = k->groups};
	entry = getpwuid(uid);
	if (entry == NULL) {
		k->account.name = format_permanent("%ju", (uintmax_t)uid);
		return &k->account;
	}
	k->account.name = format_permanent("%s", entry->pw_name);
	k->account.home = format_permanent("%s", entry->pw_dir);
	k->account.user.gid = entry->pw_gid;
	if (getgrouplist(k->account.name, k->account.user.gid, k->groups, &count) >= 0)
		k->account.user.group_count = (size_t)count;
	return &k->account;
}

const char *account_group_name(gid_t gid)
{
	static const char *last_name;
	static gid_t last_gid;
	const struct group *entry;

	if (last_name != NULL && gid == last_gid)
		return last_name;
	entry = getgrgid(gid);
	last_gid = gid;
	last_name = entry != NULL ? format_permanent("%s", entry->gr_name)
	                          : format_permanent("%ju", (uintmax_t)gid);
	return last_name;
}

static bool parse_numeric_account_id(const char *text, uint64_t *ret)
{
	struct err ignored;

	return text_u64(text, 0, UINT32_MAX - 1, ret, &ignored) == 0;
}

const struct account *account_by_name(const char *name)
{
	const struct passwd *entry = getpwnam(name);
	uint64_t uid;

	if (entry != NULL)
		return account_by_uid(entry->pw_uid);
	return parse_numeric_account_id(name, &uid) ? account_by_uid((uid_t)uid) : NULL;
}

bool account_find_group(const char *name, gid_t *ret)
{
	const struct group *entry = getgrnam(name);
	uint64_t gid = 0;

	if (entry == NULL && !parse_numeric_account_id(name, &gid))
		return false;
	*ret = entry != NULL ? entry->gr_gid : (gid_t)gid;
	return true;
}

static bool return_to_root(void)
{
	return seteuid(0) == 0 && setegid(own_group) == 0 &&
	       setgroups((size_t)own_group_count, own_groups) == 0;
}

static bool switch_to_account(const struct account *a)
{
	if (own_group_count < 0) {
		own_group = getegid();
		own_group_count = getgroups(GROUPS_MAX, own_groups);
	}
	return own_group_count >= 0 && setgroups(a->user.group_count, a->user.groups) == 0 &&
	       setegid(a->user.gid) == 0 && seteuid(a->user.uid) == 0;
}

/*
 * The switch is tried once, because in a user namespace root may be unable to become another user.
 */
const struct account *account_if_other(const struct account *a)
{
	bool works;

	if (a == NULL || geteuid() != 0 || a->user.uid == 0)
		return NULL;
	works = switch_to_account(a);
	if (!return_to_root() && works)
		tool_dief(TOOL_OSERR, "become root again: %s", strerror(errno));
	return works ? a : NULL;
}

const struct account *account_of_file_owner(const char *path)
{
	struct stat st;

	return stat(path, &st) == 0 ? account_if_other(account_by_uid(st.st_uid)) : NULL;
}

void account_enter(const struct account *a)
{
	if (a != NULL && !switch_to_account(a))
		tool_dief(TOOL_OSERR, "become user '%s': %s", a->name, strerror(errno));
}

void account_leave(const struct account *a)
{
	const int saved = errno;

	if (a != NULL && !return_to_root())
		tool_dief(TOOL_OSERR, "become root again: %s", strerror(errno));
	errno = saved;
}

bool account_can_access(const struct account *a, const char *path, int mode)
{
	bool can;

	account_enter(a);
	can = faccessat(AT_FDCWD, path, mode, AT_EACCESS) == 0;
	account_leave(a);
	return can;
}

int account_open(const struct account *a, int dir, const char *name, int flags, struct err *e)
{
	int fd;

	account_enter(a);
	fd = file_open(&io_os, dir, name, O_RDONLY | O_NONBLOCK | O_NOCTTY | flags, 0, e);
	account_leave(a);
	return fd;
}
