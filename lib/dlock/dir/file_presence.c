#include "dlock/dir/file_presence.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/xattr.h>

#include "base/json/json_each.h"
#include "dlock/dir/file_impl.h"
#include "os/mount/tmpfiles.h"

/* An optional extended attribute of a list: the index of its newest page, plus one. */
#define HINT_NAME "user.shoal.next-page"

static const char *const suffixes[] = {".waits", ".shares"};

struct presence_page {
	uint64_t number;
	char bytes[SLOT_SIZE];
	struct span holder; /* The description of the process, which points into `bytes`. */
};

static off_t presence_lock_byte(enum presence_kind kind, int page)
{
	return PRESENCE_BYTE + (off_t)kind * PRESENCE_MAX + page;
}

static int open_presence_file(enum presence_kind kind, const struct dir_lock *f, int flags,
                              struct err *e)
{
	const struct side_name name = dir_lock_side_name(f, "", suffixes[kind]);

	/* Without O_EXCL, the umask could keep the other users of a shared lock out. */
	if ((flags & O_CREAT) != 0 && f->lock.options.mode != 0)
		file_close(f->io, file_open(f->io, f->dir, name.text, O_RDWR | O_CREAT | O_EXCL,
		                            f->lock.options.mode, e));
	return file_open(f->io, f->dir, name.text, flags | O_NOFOLLOW, FILE_MODE, e);
}

/*
 * Returns true if the file is empty or looks like a presence list, and then protects it from
 * systemd-tmpfiles.  The user may have an unrelated file of this name in the directory, which must
 * not be overwritten.
 */
static bool claim_presence_file(const struct dir_lock *f, int fd)
{
	char head[SLOT_HEAD];
	struct err ignored;
	struct stat st;
	ssize_t n = file_read_at(f->io, fd, head, sizeof(head), 0, &ignored);

	if (n < 0 || !slot_may_be_torn((struct span){head, (size_t)n}))
		return false;
	if (f->lock.options.restores_file && fstat(fd, &st) == 0)
		tmpfiles_keep_file(fd, &st);
	return true;
}

static bool try_lock_page(enum presence_kind kind, int lock_fd, int page)
{
	const off_t byte = presence_lock_byte(kind, page);
	struct err ignored;

	return file_try_lock(lock_fd, byte, FILE_LOCK_EXCLUSIVE, &ignored) == 1;
}

/* Bisects for a free page that follows a used page.  Returns PRESENCE_MAX if it finds none. */
static int find_free_page(enum presence_kind kind, int lock_fd)
{
	int used = 0;
	int unused = 1;

	while (unused < PRESENCE_MAX && file_is_locked(lock_fd, presence_lock_byte(kind, unused))) {
		used = unused;
		unused *= 2;
	}
	while (unused - used > 1) {
		const int middle = (used + unused) / 2;

		if (file_is_locked(lock_fd, presence_lock_byte(kind, middle)))
			used = middle;
		else
			unused = middle;
	}
	return unused;
}

/*
 * Locks a free page of the list `fd` and returns its index, or -1 if all pages are in use.  Each
 * attempt makes the kernel walk through all locks of the file, so trying the pages in turn is the
 * last resort.  The hint is ignored if the middle of the list is free, to keep the file short.
 */
static int lock_free_page(enum presence_kind kind, int lock_fd, int fd)
{
	uint16_t hint;
	int first;

	if (try_lock_page(kind, lock_fd, 0))
		return 0;
	if (fgetxattr(fd, HINT_NAME, &hint, sizeof(hint)) == sizeof(hint) && hint < PRESENCE_MAX &&
	    file_is_locked(lock_fd, presence_lock_byte(kind, hint / 2)) &&
	    try_lock_page(kind, lock_fd, hint))
		return hint;
	first = find_free_page(kind, lock_fd);
	for (int i = first; i < first + PRESENCE_MAX; i++)
		if (try_lock_page(kind, lock_fd, i % PRESENCE_MAX))
			return i % PRESENCE_MAX;
	return -1;
}

void file_presence_add(struct file_presence *c, const struct dir_lock *f, uint64_t number)
{
	char bytes[SLOT_SIZE];
	struct err ignored;
	int fd;

	if (c->page >= 0)
		return;
	slot_encode(bytes, number, f->lock.options.holder);
	fd = open_presence_file(c->kind, f, O_RDWR | O_CREAT, &ignored);
	if (fd >= 0 && claim_presence_file(f, fd))
		c->page = lock_free_page(c->kind, f->lock.fd, fd);
	if (c->page >= 0 &&
	    file_write_all(f->io, fd, bytes, SLOT_SIZE, (off_t)c->page * SLOT_SIZE, &ignored) < 0)
		file_presence_remove(c, f->lock.fd);
	if (c->page > 0) {
		const uint16_t hint = (uint16_t)(c->page + 1);

		(void)fsetxattr(fd, HINT_NAME, &hint, sizeof(hint), 0);
	}
	file_close(f->io, fd);
}

void file_presence_remove(struct file_presence *c, int lock_fd)
{
	if (c->page >= 0)
		file_unlock(lock_fd, presence_lock_byte(c->kind, c->page));
	c->page = -1;
}

bool file_presence_may_reach(enum presence_kind kind, int lock_fd, uint32_t count)
{
	if (count == 0 || count > PRESENCE_MAX)
		return count == 0;
	return file_find_locked(lock_fd, presence_lock_byte(kind, (int)count - 1),
	                        presence_lock_byte(kind, PRESENCE_MAX)) >= 0;
}

static bool read_presence_page(const struct dir_lock *f, int fd, int page, struct presence_page *p)
{
	struct err ignored;
	const off_t at = (off_t)page * SLOT_SIZE;

	return file_read_at(f->io, fd, p->bytes, SLOT_SIZE, at, &ignored) == SLOT_SIZE &&
	       slot_decode(p->bytes, &p->number, &p->holder);
}

static pid_t pid_of_presence_page(const struct presence_page *p)
{
	struct json_doc d;
	struct err ignored;
	uint64_t pid;

	if (json_scan(p->holder.p, p->holder.len, &d, &ignored) < 0)
		return 0;
	pid = json_each_u64(&d.value, "pid", 0);
	return pid <= INT32_MAX ? (pid_t)pid : 0;
}

/* The search runs backwards from our page or the newest page, so it usually reads one page. */
pid_t file_presence_find_waiter(const struct dir_lock *f, uint64_t number)
{
	struct presence_page p;
	struct err ignored;
	const int fd = open_presence_file(PRESENCE_WAITS, f, O_RDONLY, &ignored);
	uint16_t start = 0;
	pid_t pid = 0;
	int pages = 0;
	off_t size;

	if (fd < 0)
		return 0;
	if (f->io->size(fd, &size) == 0)
		pages = size / SLOT_SIZE < PRESENCE_MAX ? (int)(size / SLOT_SIZE) : PRESENCE_MAX;
	if (f->waiter_entry.page >= 0)
		start = (uint16_t)f->waiter_entry.page;
	else
		(void)fgetxattr(fd, HINT_NAME, &start, sizeof(start));
	for (int i = pages - 1; i >= 0 && pid == 0; i--)
		if (read_presence_page(f, fd, (start + i) % pages, &p) && p.number == number)
			pid = pid_of_presence_page(&p);
	file_close(f->io, fd);
	return pid;
}

static int compare_presence_pages(const void *a, const void *b)
{
	const struct presence_page *x = *(struct presence_page *const *)a;
	const struct presence_page *y = *(struct presence_page *const *)b;

	return x->number < y->number ? -1 : x->number > y->number;
}

/*
 * Reads the pages of live processes into ret, sorted by their numbers.  Returns how many there are,
 * or -1 on error.  The caller frees each page.
 */
static int read_presence_pages(enum presence_kind kind, const struct dir_lock *f, int fd,
                               struct presence_page *ret[PRESENCE_MAX], struct err *e)
{
	struct presence_page *p = NULL;
	int count = 0;
	off_t size = 0;

	if (f->io->size(fd, &size) < 0)
		return err_sys(e, "size of '%s'", suffixes[kind]);
	for (int page = 0; page < PRESENCE_MAX && (off_t)page * SLOT_SIZE < size; page++) {
		if (!file_is_locked(f->lock.fd, presence_lock_byte(kind, page)))
			continue;
		if (p == NULL && (p = calloc(1, sizeof(*p))) == NULL)
			break;
		if (!read_presence_page(f, fd, page, p))
			continue;
		ret[count++] = p;
		p = NULL;
	}
	free(p);
	qsort(ret, (size_t)count, sizeof(struct presence_page *), compare_presence_pages);
	return count;
}

int file_presence_list(enum presence_kind kind, const struct dir_lock *f, struct buf *ret,
                       struct err *e)
{
	struct presence_page *pages[PRESENCE_MAX];
	int fd = open_presence_file(kind, f, O_RDONLY, e);
	int count;

	if (fd < 0)
		return e->code == ENOENT ? 0 : -1;
	count = read_presence_pages(kind, f, fd, pages, e);
	file_close(f->io, fd);
	for (int i = 0; i < count; i++) {
		struct presence_page *p = pages[kind == PRESENCE_WAITS ? i : count - 1 - i];

		lock_format_holder(ret, kind == PRESENCE_WAITS ? 0 : p->number, -1, p->holder);
		free(p);
	}
	return count < 0 || buf_ok(ret, e) < 0 ? -1 : count;
}
