/* dir_file: writes the files of the store, and distinguishes them from other files. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "base/text.h"
#include "dcache/dir/dir_impl.h"
#include "os/clock.h"

#define TEMP_MARK ".tmp."
#define HEAD_MAX  (VALUE_HEAD_LEN + TEXT_U64_LEN + 1)

/* ---- Writing. */

struct file_position {
	int fd;
	off_t at;
};

static int append_file_piece(void *arg, struct span piece, struct err *e)
{
	struct file_position *to = arg;

	to->at += (off_t)piece.len;
	return file_write_all(&io_os, to->fd, piece.p, piece.len, to->at - (off_t)piece.len, e);
}

static int write_parts_and_expiry(int fd, const struct span *parts, size_t count,
                                  const struct cache_archive *archive, int64_t until_ns,
                                  struct err *e)
{
	const struct timespec times[2] = {
	    {.tv_nsec = UTIME_OMIT},
	    {.tv_sec = until_ns / CLOCK_NS_PER_SEC, .tv_nsec = until_ns % CLOCK_NS_PER_SEC}};
	struct file_position to = {.fd = fd};

	for (size_t i = 0; i < count; i++)
		if (append_file_piece(&to, parts[i], e) < 0)
			return -1;
	if (archive != NULL && cache_archive_each(archive, append_file_piece, &to, e) < 0)
		return -1;
	return futimens(fd, times) < 0 ? err_sys(e, "set the expiry time of the file") : 0;
}

int dir_write_temp(struct dir_cache *d, const char *name, const struct span *parts, size_t count,
                   const struct cache_archive *archive, int64_t until_ns,
                   char ret_temp[FILE_TEMP_MAX], struct err *e)
{
	int fd = -1;
	int r = -1;

	if (file_temp_name(ret_temp, name, e) == 0)
		fd = file_open_new(&io_os, d->dir, ret_temp, DIR_FILE_MODE, e);
	if (fd >= 0) {
		r = write_parts_and_expiry(fd, parts, count, archive, until_ns, e);
		file_close(&io_os, fd);
		if (r < 0)
			(void)io_os.unlinkat(d->dir, ret_temp);
	}
	return r < 0 ? err_wrap(e, "write to '%s'", d->path) : 0;
}

int dir_rename_temp(struct dir_cache *d, const char *temp, const char *name, struct err *e)
{
	return io_os.renameat(d->dir, temp, d->dir, name) < 0
	           ? err_sys(e, "rename '%s/%s'", d->path, temp)
	           : 0;
}

int dir_check_size(const struct dir_cache *d, uint64_t size, struct err *e)
{
	if (size + DIR_FILE_COST <= d->size_max)
		return 0;
	return err_set(
	    e, EMSGSIZE,
	    "the data is too large for the store '%s', which holds %ju bytes: raise ?size=",
	    d->path, (uintmax_t)d->size_max);
}

/* ---- Recognizing the files of the store. */

static bool is_digits(const char *text, size_t len)
{
	for (size_t i = 0; i < len; i++)
		if (text[i] < '0' || text[i] > '9')
			return false;
	return len > 0;
}

enum dir_file_kind dir_classify_name(const char *name, bool *ret_is_temp)
{
	const char *mark = strstr(name, TEMP_MARK);
	const char *pid = mark != NULL ? mark + strlen(TEMP_MARK) : "";
	size_t len;

	*ret_is_temp = is_digits(pid, strlen(pid));
	len = *ret_is_temp ? (size_t)(mark - name) : strlen(name);
	if (len < 3 || name[1] != '-')
		return DIR_FOREIGN;
	if (name[0] == 't')
		return DIR_TAG;
	if (len != 2 + CACHE_ID_LEN || strspn(name + 2, "0123456789abcdef") != CACHE_ID_LEN)
		return DIR_FOREIGN;
	return name[0] == 'a' ? DIR_RESULT : name[0] == 'v' ? DIR_VALUE : DIR_FOREIGN;
}

/*
 * Reads the first bytes of a file.  Returns their number, or -1 if it is not a readable regular
 * file.
 */
static ssize_t read_cache_file_head(int dir, const char *name, char head[HEAD_MAX], struct stat *st)
{
	const int fd = openat(dir, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
	ssize_t len = -1;

	if (fd < 0)
		return -1;
	if (fstat(fd, st) == 0 && S_ISREG(st->st_mode))
		len = read(fd, head, HEAD_MAX);
	close(fd);
	return len;
}

bool dir_is_own_file(int dir, const char *name)
{
	static const char zeros[HEAD_MAX];
	bool is_temp;
	const enum dir_file_kind kind = dir_classify_name(name, &is_temp);
	const char *magic = kind == DIR_RESULT ? RESULT_MAGIC : DIR_VALUE_MAGIC;
	char head[HEAD_MAX];
	struct stat st;
	const ssize_t len = kind != DIR_FOREIGN ? read_cache_file_head(dir, name, head, &st) : -1;

	if (len < 0)
		return false;
	/* A killed writer or a power failure leaves a file that is empty or filled with zeros. */
	if (memcmp(head, zeros, (size_t)len) == 0)
		return (kind != DIR_TAG || is_temp) && (st.st_mode & 07777) == DIR_FILE_MODE;
	if (kind == DIR_TAG)
		return len >= DIR_TAG_DIGITS_MIN && len <= TEXT_U64_LEN &&
		       is_digits(head, (size_t)len);
	return (size_t)len >= strlen(magic) && memcmp(head, magic, strlen(magic)) == 0;
}

bool dir_is_counter(int dir, const char *name)
{
	char head[HEAD_MAX];
	struct stat st;
	const ssize_t len = read_cache_file_head(dir, name, head, &st);

	return len > VALUE_HEAD_LEN && len < HEAD_MAX &&
	       is_digits(head + VALUE_HEAD_LEN, (size_t)len - VALUE_HEAD_LEN);
}
