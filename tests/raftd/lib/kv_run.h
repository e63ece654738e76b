/*
 * kv_run: a kv with its own log, for tests: each call encodes a command, applies it at the next
 * index, checks the invariants and returns the result code.
 *
 * Keys, values and sessions are short texts: session 's' has the id of sixteen bytes 's'; '\0'
 * means no session.  For other commands, fill in a struct kv_command.
 */
#ifndef SHOAL_TESTS_LIB_KV_RUN_H
#define SHOAL_TESTS_LIB_KV_RUN_H

#include <stdint.h>

#include "raftd/kv/kv.h"

struct kv_run {
	struct kv *kv;
	struct kv_output out;
	uint64_t index, clock_ns;
	struct kv_result result; /* the last command's result, which points into `out` */
	bool unchecked;          /* skips kv_check(), which is slow on a large state */
};

void kv_run_begin(struct kv_run *r);
void kv_run_end(struct kv_run *r);

/* Declares a cmocka test that begins with an empty store in *r. */
#define KV_RUN_TEST(f, r) \
	cmocka_unit_test_prestate_setup_teardown(f, kv_run_setup, kv_run_teardown, r)
int kv_run_setup(void **state);
int kv_run_teardown(void **state);

/* Returns the encoded command, which the caller frees with buf_done(). */
struct buf kv_run_encode(const struct kv_command *c);
/* Applies a command at index + 1 and at r->clock_ns.  A fatal error fails the test. */
uint8_t kv_run_bytes(struct kv_run *r, struct span command);
uint8_t kv_run_command(struct kv_run *r, const struct kv_command *c);
/* Each of these functions applies a command with a single operation. */
uint8_t kv_run_op(struct kv_run *r, const struct kv_op *op);

uint8_t kv_run_set(struct kv_run *r, const char *key, const char *value);
uint8_t kv_run_cas(struct kv_run *r, const char *key, const char *value, uint64_t index);
uint8_t kv_run_delete(struct kv_run *r, const char *key);
uint8_t kv_run_delete_tree(struct kv_run *r, const char *prefix);
uint8_t kv_run_lock(struct kv_run *r, const char *key, const char *value, char session);
uint8_t kv_run_unlock(struct kv_run *r, const char *key, const char *value, char session);
/* Creates an unnamed session that releases its locks when it ends. */
uint8_t kv_run_session(struct kv_run *r, char session, uint64_t ttl_ns, uint64_t lock_delay_ns);
uint8_t kv_run_destroy(struct kv_run *r, char session);
uint8_t kv_run_renew(struct kv_run *r, char session);
/* Applies an entry that only advances the clock by ns. */
void kv_run_tick(struct kv_run *r, uint64_t ns);

/* Returns true if the last apply woke the watch with this cookie. */
bool kv_run_woke(const struct kv_run *r, uint64_t cookie);

/* Returns the entry.  Fails the test if the key does not exist. */
struct kv_entry kv_run_get(const struct kv_run *r, const char *key);
bool kv_run_has(const struct kv_run *r, const char *key);
/* Reads a whole snapshot, `piece` bytes at a time.  The caller frees it with buf_done(). */
struct buf kv_run_snapshot(struct kv *kv, size_t piece);

static inline struct span text_span(const char *s)
{
	return (struct span){s, __builtin_strlen(s)};
}

#endif
