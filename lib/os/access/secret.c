#include "os/access/secret.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "base/count.h"
#include "base/le.h"
#include "base/text_file.h"
#include "os/file.h"

#define PASSWORD_MAX 4096

/*
 * An ACL as the kernel keeps it (linux/posix_acl_xattr.h): a version, then entries with a tag, the
 * rights, and the id of a user or a group.
 */
#define ACL_NAME     "system.posix_acl_access"
#define ACL_VERSION  2
#define ACL_HEAD     4
#define ACL_ENTRY    8
#define ACL_SIZE     (ACL_HEAD + 32 * ACL_ENTRY)
#define ACL_USER_OBJ 0x01 /* the owner */
#define ACL_USER     0x02
#define ACL_MASK     0x10 /* Grants nothing; it only limits the other entries. */

/* Returns true if the file has an ACL that grants access only to its owner, root and us. */
static bool has_acl_for_us(int fd)
{
	unsigned char acl[ACL_SIZE];
	ssize_t len = fgetxattr(fd, ACL_NAME, acl, sizeof(acl));

	if (len < ACL_HEAD || le_get32(acl) != ACL_VERSION)
		return false;
	for (ssize_t at = ACL_HEAD; at + ACL_ENTRY <= len; at += ACL_ENTRY) {
		unsigned tag = le_get16(acl + at);
		unsigned rights = le_get16(acl + at + 2);
		uid_t user = le_get32(acl + at + 4);

		if (rights == 0 || tag == ACL_USER_OBJ || tag == ACL_MASK)
			continue;
		if (tag != ACL_USER || (user != geteuid() && user != 0))
			return false;
	}
	return true;
}

bool secret_is_credential(const char *path)
{
	const char *given = getenv("CREDENTIALS_DIRECTORY");
	char *dir = given != NULL && given[0] == '/' ? realpath(given, NULL) : NULL;
	char *file = dir != NULL ? realpath(path, NULL) : NULL;
	size_t len = dir != NULL ? strlen(dir) : 0;
	bool is_below = file != NULL && len > 1 && strncmp(file, dir, len) == 0 && file[len] == '/';

	free(file);
	free(dir);
	return is_below;
}

static bool is_private_file(int fd, const char *path, const struct stat *st)
{
	if (st->st_uid == 0 && (st->st_mode & 037) == 0)
		return true;
	if (st->st_uid == geteuid() && (st->st_mode & 037) == 0 &&
	    ((st->st_mode & S_IRGRP) == 0 || has_acl_for_us(fd)))
		return true;
	/* Only we can enter the directory of credentials, so the modes of its files matter less. */
	return (st->st_mode & 022) == 0 && secret_is_credential(path);
}

static int check_owner(int fd, const char *path, struct err *e)
{
	struct stat st;

	if (fstat(fd, &st) < 0)
		return err_sys(e, "stat '%s'", path);
	if (!S_ISREG(st.st_mode))
		return err_set(e, EPERM, "'%s' is not a regular file", path);
	if (is_private_file(fd, path, &st))
		return 0;
	if (st.st_uid == 0 && geteuid() != 0)
		return err_set(
		    e, EPERM,
		    "'%s' belongs to another user and has mode %04o: root's secrets need "
		    "mode 0440 or 0640, and a group of yours",
		    path, st.st_mode & 07777);
	if (st.st_uid != geteuid())
		return err_set(e, EPERM, "'%s' belongs to another user", path);
	return err_set(
	    e, EPERM,
	    "'%s' has mode %04o, so others may have read it: create a new secret with mode 0600",
	    path, st.st_mode & 07777);
}

static int read_secret_bytes(int fd, const char *path, size_t max, struct buf *b, struct err *e)
{
	char *to = buf_reserve(b, max + 1);
	ssize_t n;

	if (to == NULL)
		return buf_ok(b, e);
	n = file_read_at(&io_os, fd, to, max + 1, 0, e);
	if (n < 0)
		return err_wrap(e, "read '%s'", path);
	if ((size_t)n > max) {
		explicit_bzero(to, max + 1);
		return err_set(e, EFBIG, "'%s' has more than %zu bytes", path, max);
	}
	b->len += (size_t)n;
	return 0;
}

/* Names the group that may read a file, after this user was denied access. */
static int explain_denied_secret(const char *path, struct err *e)
{
	struct group entry, *group = NULL;
	const struct err denied = *e;
	char strings[16384];
	struct stat st;

	if (e->code == EACCES && stat(path, &st) == 0 && st.st_gid != 0 &&
	    (st.st_mode & S_IRGRP) != 0 &&
	    getgrgid_r(st.st_gid, &entry, strings, sizeof(strings), &group) == 0 && group != NULL)
		return err_set(e, EACCES, "%s; add this user to the group '%s', and log in again",
		               denied.msg, group->gr_name);
	return -1;
}

int secret_read(const char *path, size_t max, struct buf *b, struct err *e)
{
	/* Without O_NONBLOCK, open() would wait for a writer if the file is a FIFO. */
	int fd = file_open(&io_os, AT_FDCWD, path, O_RDONLY | O_NONBLOCK, 0, e);
	int r;

	if (fd < 0)
		return explain_denied_secret(path, e);
	r = check_owner(fd, path, e);
	if (r == 0)
		r = read_secret_bytes(fd, path, max, b, e);
	file_close(&io_os, fd);
	return r;
}

/*
 * Appends the parts of a URL that choose the server and the user, so that a password is never sent
 * to another server.
 */
static void put_password_key(struct buf *to, const struct url *url)
{
	static const char *const names[] = {"host", "hostaddr", "port", "service", "user"};
	struct url key = *url;

	key.path = "";
	key.params = 0;
	for (size_t i = 0; i < COUNT(names); i++)
		if (url_param(url, names[i]) != NULL)
			key.param[key.params++] =
			    (struct url_param){names[i], url_param(url, names[i])};
	url_put(to, &key);
}

/* Each line of the variable is "SCHEME://USER@HOSTS PASSWORD", with the newest line first. */
static bool find_kept_password(const struct url *url, struct span *ret)
{
	const char *lines = getenv(SECRET_PASSWORDS);
	struct span rest = span_str(lines != NULL ? lines : "");
	struct buf server = {0};
	bool is_found = false;

	put_password_key(&server, url);
	while (!is_found && !server.failed && span_next_line(&rest, ret))
		is_found = span_is(span_cut(ret, ' '), buf_span(&server));
	buf_done(&server);
	return is_found;
}

int secret_keep_password(const struct url *url, struct span password, struct err *e)
{
	const char *older = getenv(SECRET_PASSWORDS);
	struct buf lines = {0};
	struct span kept;
	int r;

	if (find_kept_password(url, &kept) && span_is(kept, password))
		return 0;
	put_password_key(&lines, url);
	buf_printf(&lines, " %.*s\n%s%c", (int)password.len, password.p, older != NULL ? older : "",
	           '\0');
	r = buf_ok(&lines, e);
	if (r == 0 && setenv(SECRET_PASSWORDS, lines.data, 1) < 0)
		r = err_sys(e, "set " SECRET_PASSWORDS);
	secret_done(&lines);
	return r;
}

int secret_read_for_url(const struct url *url, struct buf *ret, struct err *e)
{
	const char *file = url_param(url, "password-file");
	struct span kept;
	struct stat st;

	if (file == NULL && !find_kept_password(url, &kept))
		return 0;
	if (file == NULL) {
		url_put_decoded(ret, kept);
		return buf_ok(ret, e) < 0 ? -1 : 1;
	}
	if (stat(file, &st) == 0 && (st.st_mode & S_IROTH) != 0 && !is_private_file(-1, file, &st))
		return err_set(e, EPERM, "everybody can read the password in '%s'; use chmod o-r",
		               file);
	if (file_read(AT_FDCWD, file, PASSWORD_MAX, ret, e) < 0)
		return err_wrap(e, "read the password");
	text_file_clean(ret);
	while (ret->len > 0 && ret->data[ret->len - 1] == '\n')
		ret->len--;
	return 1;
}

void secret_done(struct buf *b)
{
	if (b->data != NULL)
		explicit_bzero(b->data, b->cap);
	buf_done(b);
}
