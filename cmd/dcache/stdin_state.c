#include "stdin_state.h"

#include <linux/magic.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "base/le.h"

#define CLOSE_WAIT_MS 50

/*
 * Hashes the identity, size and times of a file.  The hash also serves as the random jitter of the
 * result, so it includes the id.
 */
static uint32_t hash_stdin_identity(const struct cache_key *k, const struct stat *st)
{
	const uint64_t fields[] = {st->st_dev,
	                           st->st_ino,
	                           (uint64_t)st->st_size,
	                           (uint64_t)st->st_mtim.tv_sec,
	                           (uint64_t)st->st_mtim.tv_nsec,
	                           (uint64_t)st->st_ctim.tv_sec,
	                           (uint64_t)st->st_ctim.tv_nsec};
	unsigned char hash[HASH_BLAKE2B_LEN];
	struct hash_blake2b h;

	hash_blake2b_init(&h);
	hash_blake2b_update(&h, k->id, CACHE_ID_LEN);
	hash_blake2b_update(&h, fields, sizeof(fields));
	hash_blake2b_final(&h, hash);
	return le_get32(hash);
}

/* Files in /proc have contents although their size is 0. */
static bool is_stdin_in_proc(void)
{
	struct statfs fs;

	return fstatfs(STDIN_FILENO, &fs) == 0 && fs.f_type == PROC_SUPER_MAGIC;
}

static struct stdin_state examine_file(const struct cache_key *k, const struct stat *st)
{
	const off_t offset = lseek(STDIN_FILENO, 0, SEEK_CUR);

	if (offset >= st->st_size && !is_stdin_in_proc())
		return (struct stdin_state){.kind = STDIN_EMPTY};
	if (offset != 0 || cache_key_has_file(k, st))
		return (struct stdin_state){.kind = STDIN_HAS_DATA};
	return (struct stdin_state){.kind = STDIN_WHOLE_FILE,
	                            .file_hash = hash_stdin_identity(k, st)};
}

/*
 * Classifies a pipe or socket.  The writer is checked before the data, because it could write and
 * exit between the two checks.
 */
static enum stdin_kind examine_stream(int wait_ms)
{
	struct pollfd in = {.fd = STDIN_FILENO, .events = POLLIN | POLLRDHUP};
	const bool has_ended = poll(&in, 1, wait_ms) == 1 && (in.revents & (POLLHUP | POLLRDHUP));
	int bytes = 0;

	if (ioctl(STDIN_FILENO, FIONREAD, &bytes) == 0 && bytes > 0)
		return STDIN_HAS_DATA;
	return has_ended ? STDIN_EMPTY : STDIN_IDLE;
}

struct stdin_state stdin_examine(const struct cache_key *k)
{
	struct stat st;

	if (k->key != NULL || k->in != STDIN_FILENO || fstat(STDIN_FILENO, &st) < 0)
		return (struct stdin_state){.kind = STDIN_IGNORED};
	if (S_ISCHR(st.st_mode))
		return (struct stdin_state){.kind = STDIN_EMPTY};
	if (S_ISREG(st.st_mode))
		return examine_file(k, &st);
	return (struct stdin_state){.kind = S_ISFIFO(st.st_mode) || S_ISSOCK(st.st_mode)
	                                        ? examine_stream(0)
	                                        : STDIN_IGNORED};
}

bool stdin_matches_result(const struct cache_key *k, const struct cached_result *a,
                          bool *has_waited)
{
	struct stdin_state in;

	if (a->input == RESULT_INPUT_ANY)
		return true;
	in = stdin_examine(k);
	if (a->input == RESULT_INPUT_FILE)
		return in.kind == STDIN_WHOLE_FILE && in.file_hash == a->spread;
	/* cron, or the left side of `: |`, may not have closed its end of the pipe yet. */
	if (in.kind == STDIN_IDLE && !*has_waited) {
		*has_waited = true;
		in.kind = examine_stream(CLOSE_WAIT_MS);
	}
	return in.kind == STDIN_EMPTY || in.kind == STDIN_IGNORED;
}
