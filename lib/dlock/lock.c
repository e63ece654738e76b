#include "dlock/lock.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "base/json/json.h"
#include "base/json/json_out.h"
#include "base/text.h"
#include "dlock/store.h"
#include "os/clock.h"
#include "os/rand.h"
#include "os/wait.h"

int lock_check_name(const char *name, struct err *e)
{
	size_t len = strlen(name);

	if (len == 0)
		return err_set(e, EINVAL, "the name of a lock is empty");
	if (len > LOCK_NAME_MAX)
		return err_set(e, EINVAL, "the name of a lock has %zu bytes, more than %d", len,
		               LOCK_NAME_MAX);
	if (name[0] == '-')
		return err_set(e, EINVAL, "the name of a lock begins with '-'");
	if (strchr(name, ',') != NULL)
		return err_set(e, EINVAL, "'%s': the name of a lock cannot contain a comma", name);
	if (!text_is_utf8(name, len))
		return err_set(e, EINVAL, "the name of a lock is not UTF-8");
	for (size_t i = 0; i < len; i++)
		if ((unsigned char)name[i] < ' ' || name[i] == 0x7f)
			return err_set(e, EINVAL, "the name of a lock has a control character");
	return 0;
}

int lock_make_owner(char ret[ID_HEX_LEN + 1], struct err *e)
{
	unsigned char id[ID_LEN];

	if (rand_bytes(id, sizeof(id), e) < 0)
		return -1;
	id_put_hex(ret, id);
	ret[ID_HEX_LEN] = '\0';
	return 0;
}

bool lock_name_is_path(const char *name)
{
	return name[0] == '/' || strncmp(name, "./", 2) == 0;
}

static bool is_safe_as_file_name(const char *name)
{
	size_t len = strlen(name);

	for (size_t i = 0; i < len; i++)
		if (!((name[i] >= 'a' && name[i] <= 'z') || (name[i] >= 'A' && name[i] <= 'Z') ||
		      (name[i] >= '0' && name[i] <= '9') || strchr("._-", name[i]) != NULL))
			return false;
	return len < LOCK_STEM_SIZE && name[0] != '.';
}

void lock_name_stem(char to[LOCK_STEM_SIZE], const char *name)
{
	unsigned char hash[HASH_BLAKE2B_LEN];

	if (is_safe_as_file_name(name)) {
		memcpy(to, name, strlen(name) + 1);
		return;
	}
	hash_blake2b_256(name, strlen(name), hash);
	*to++ = '%';
	for (size_t i = 0; i < sizeof(hash); i++, to += 2)
		text_put_hex(to, hash[i], 2);
	*to = '\0';
}

int lock_error_unsupported(const char *lacks, struct err *e)
{
	return err_set(e, LOCK_UNSUPPORTED, "this store %s, but " LOCK_STORE_NAMES("and") " can",
	               lacks);
}

struct lock *lock_new(const struct lock_store *store, const struct url *url,
                      const struct lock_options *options, struct err *e)
{
	struct lock *l = calloc(1, store->size);

	if (l == NULL) {
		err_set(e, ENOMEM, "out of memory");
		return NULL;
	}
	*l = (struct lock){.store = store, .options = *options, .fd = -1, .path_fd = -1};
	if (store->renew != NULL)
		l->ttl_ns = options->ttl_ns / CLOCK_NS_PER_MS * CLOCK_NS_PER_MS;
	if (store->init(l, url, e) == 0)
		return l;
	lock_close(l);
	return NULL;
}

int64_t lock_reply_deadline(void)
{
	return wait_deadline_ms(LOCK_REPLY_MS);
}

void lock_close(struct lock *l)
{
	if (l != NULL)
		l->store->close(l);
	free(l);
}

int lock_try_acquire(struct lock *l, int64_t deadline_ns, struct err *e)
{
	return l->store->try_acquire(l, deadline_ns, e);
}

int lock_sync_token(struct lock *l, struct err *e)
{
	return l->store->sync_token != NULL ? l->store->sync_token(l, e) : 0;
}

int lock_renew(struct lock *l, int64_t deadline_ns, struct err *e)
{
	return l->store->renew != NULL ? l->store->renew(l, deadline_ns, e) : 1;
}

int lock_release(struct lock *l, int64_t deadline_ns, struct err *e)
{
	return l->store->release(l, deadline_ns, e);
}

int lock_wait(struct lock *l, int64_t deadline_ns, struct err *e)
{
	return l->store->wait(l, deadline_ns, e);
}

int lock_holders(struct lock *l, struct buf *ret, int64_t deadline_ns, struct err *e)
{
	return l->store->processes(l, LOCK_HOLDERS, ret, deadline_ns, e);
}

int lock_remove(struct lock *l, struct err *e)
{
	if (l->store->remove == NULL)
		return err_set(e, LOCK_UNSUPPORTED,
		               "only a directory or PostgreSQL can remove a lock");
	return l->store->remove(l, e);
}

const char *lock_store_id(const struct lock *l)
{
	return l->store->store_id != NULL ? l->store->store_id(l) : "";
}

int lock_read_text(struct lock *l, enum lock_text kind, struct buf *ret, int64_t deadline_ns,
                   struct err *e)
{
	if (l->store->read_text == NULL)
		return lock_error_unsupported("cannot record finished runs", e);
	return l->store->read_text(l, kind, ret, deadline_ns, e);
}

int lock_write_text(struct lock *l, enum lock_text kind, struct span text, int64_t deadline_ns,
                    struct err *e)
{
	return l->store->write_text(l, kind, text, deadline_ns, e);
}

/*
 * Another client may have stored arbitrary text as the description.  It is copied only if it is a
 * compact JSON object, so that the result is always one valid line.
 */
void lock_format_holder(struct buf *to, uint64_t token, int64_t left_ms, struct span holder)
{
	struct json_doc d;
	struct err ignored;

	buf_add_char(to, '{');
	if (token > 0)
		json_add_u64_string(to, "token", token);
	if (left_ms >= 0)
		json_add_u64(to, "left_ms", (uint64_t)left_ms);
	if (json_scan(holder.p, holder.len, &d, &ignored) == 0 && d.value.type == JSON_OBJECT &&
	    !d.value.spaced && d.members > 0) {
		if (token > 0 || left_ms >= 0)
			buf_add_char(to, ',');
		buf_add(to, d.value.p + 1, d.value.len - 2);
	}
	buf_add_str(to, "}\n");
}

const char *lock_mode_letter(const struct lock *l)
{
	if (l->options.seats > 0)
		return "n";
	return l->options.shared ? "s" : "x";
}

uint64_t lock_token(const struct lock *l)
{
	return l->token;
}

int lock_fd(const struct lock *l)
{
	return l->fd;
}

const char *lock_absolute_name(const struct lock *l)
{
	struct err ignored;

	if (l->real_path != NULL && l->options.name[0] != '/' &&
	    lock_check_name(l->real_path, &ignored) == 0)
		return l->real_path;
	return l->options.name;
}
