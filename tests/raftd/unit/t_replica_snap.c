/* replica: when snapshots are taken, and what happens to an abandoned snapshot transfer. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include <fcntl.h>
#include <unistd.h>

#include "os/file.h"
#include "raftd/kv/command.h"
#include "raftd/replica/replica.h"
#include "tmp_dir.h"

#define CLUSTER 9
#define SELF    1
#define LEADER  2

static const struct raft_conf two = {.count = 2,
                                     .member = {{.id = SELF, .voter = true, .was_voter = true},
                                                {.id = LEADER, .voter = true, .was_voter = true}}};

struct box {
	char *path;
	int dir;
	struct replica *replica;
	uint64_t now;
	bool is_disk_hung;
	struct err e;
};

static uint64_t replied_offset;

static void record_send(void *ctx, const struct raft_message *m, struct span bytes)
{
	(void)ctx;
	(void)bytes;
	if (m->type == RAFT_SNAPSHOT_REPLY)
		replied_offset = m->offset;
}

static void ignore_applied(void *ctx, const struct raft_entry *entry, const struct kv_output *out)
{
	(void)ctx;
	(void)entry;
	(void)out;
}

/* The queue that is running, and the number of log segments that each queue has removed. */
static int working_queue;
static unsigned removed_by[REPLICA_QUEUES];

static int count_unlinkat(int dir, const char *name)
{
	if (strstr(name, ".wal") != NULL)
		removed_by[working_queue]++;
	return io_os.unlinkat(dir, name);
}

/* Opens a replica that takes a snapshot every snapshot_entries entries; 0 means the default. */
static void begin(struct box *b, uint64_t snapshot_entries)
{
	static struct io io;

	io = io_os;
	io.unlinkat = count_unlinkat;
	memset(removed_by, 0, sizeof(removed_by));
	*b = (struct box){.path = tmp_dir_new(), .now = 1};
	b->dir = open(b->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	struct replica_config c = {
	    .raft = {.cluster = CLUSTER, .self = SELF, .seed = 1, .trailing = 1},
	    .wal =
		{.io = &io, .dir = b->dir, .mode = 0600, .pid = 1, .segment_size = WAL_SEGMENT_MIN},
	    .boot = &two,
	    .snapshot_entries = snapshot_entries,
	    .hooks = {.send = record_send, .applied = ignore_applied},
	};

	b->replica = replica_open(&c, b->now, NULL, &b->e);
	assert_non_null(b->replica);
}

static void end(struct box *b)
{
	replica_close(b->replica);
	close(b->dir);
	tmp_dir_free(b->path);
}

/* Runs both work queues until they are empty. */
static void work(struct box *b)
{
	for (int queue = 0; queue < REPLICA_QUEUES; queue++)
		while (replica_work_begin(b->replica, queue)) {
			working_queue = queue;
			assert_int_equal(replica_work_write(b->replica, queue, &b->e), 0);
			assert_int_equal(replica_work_sync(b->replica, queue, &b->e), 0);
			assert_int_equal(replica_work_end(b->replica, queue, ++b->now, &b->e), 0);
			queue = 0;
		}
}

static void receive(struct box *b, struct raft_message m)
{
	struct replica_result a;
	struct buf bytes = {0};

	m.cluster = CLUSTER;
	m.from = LEADER;
	m.to = SELF;
	m.term = 2;
	raft_message_put(&bytes, &m);
	assert_false(bytes.failed);
	assert_int_equal(
	    replica_receive(b->replica, ++b->now, (struct span){bytes.data, bytes.len}, &a, &b->e),
	    0);
	assert_int_equal(a.drop, RAFT_NOT_DROPPED);
	buf_done(&bytes);
	if (!b->is_disk_hung)
		work(b);
}

/* Delivers the leader's entries 2 to `last`, all of them committed. */
static void receive_entries(struct box *b, uint64_t last)
{
	struct raft_entry entries[20];
	size_t n = 0;

	for (uint64_t i = 2; i <= last; i++)
		entries[n++] = (struct raft_entry){
		    .index = i, .term = 2, .type = RAFT_ENTRY_NOOP, .version = RAFT_ENTRY_VERSION};
	receive(b, (struct raft_message){.type = RAFT_APPEND,
	                                 .prev = {1, 1},
	                                 .entries = entries,
	                                 .count = n,
	                                 .commit = last});
}

static uint64_t snapshot_of(const struct box *b)
{
	struct raft_view v;

	raft_get_view(replica_raft(b->replica), &v);
	return v.snapshot.index;
}

/* A file system may take as long to free a segment as many writes take. */
static void old_segments_are_removed_by_the_snapshot_worker_not_the_log_writer(void **state)
{
	static const char data[1000];
	struct raft_entry entry = {.term = 2,
	                           .type = RAFT_ENTRY_NOOP,
	                           .version = RAFT_ENTRY_VERSION,
	                           .data = {data, sizeof(data)}};
	struct box b;

	(void)state;
	begin(&b, 5);
	for (entry.index = 2; entry.index < 40; entry.index++)
		receive(&b,
		        (struct raft_message){.type = RAFT_APPEND,
		                              .prev = {entry.index - 1, entry.index == 2 ? 1 : 2},
		                              .entries = &entry,
		                              .count = 1,
		                              .commit = entry.index});
	assert_int_equal(removed_by[REPLICA_LOG], 0);
	assert_true(removed_by[REPLICA_SNAPSHOT] > 0);
	end(&b);
}

/*
 * The leader dies after sending the first chunk, and the next leader sends entries instead.  The
 * node must still take its own snapshots, or its log would grow forever and it would have no
 * snapshot to send as a leader.
 */
static void abandoned_transfer_does_not_block_snapshots(void **state)
{
	struct box b;

	(void)state;
	begin(&b, 5);
	receive(&b, (struct raft_message){.type = RAFT_SNAPSHOT,
	                                  .prev = {5, 2},
	                                  .conf = &two,
	                                  .size = 100,
	                                  .sum = 7,
	                                  .data = {"0123456789", 10}});
	assert_int_equal(snapshot_of(&b), 0);
	receive_entries(&b, 10);
	assert_int_equal(snapshot_of(&b), 10);
	end(&b);
}

static void node_takes_no_snapshot_while_it_is_receiving_a_snapshot(void **state)
{
	struct box b;

	(void)state;
	begin(&b, 5);
	receive(&b, (struct raft_message){.type = RAFT_SNAPSHOT,
	                                  .prev = {15, 2},
	                                  .conf = &two,
	                                  .size = 100,
	                                  .sum = 7,
	                                  .data = {"0123456789", 10}});
	receive_entries(&b, 10);
	assert_int_equal(snapshot_of(&b), 0);
	end(&b);
}

static void receive_chunk(struct box *b, uint64_t index, uint64_t offset)
{
	receive(b, (struct raft_message){.type = RAFT_SNAPSHOT,
	                                 .prev = {index, 2},
	                                 .conf = &two,
	                                 .size = 1000,
	                                 .sum = 7,
	                                 .offset = offset,
	                                 .data = {"0123456789", 10}});
}

/* The core counts 20 bytes as stored, but the other snapshot's chunk has discarded them. */
static void snapshot_transfer_continues_after_a_stray_chunk_of_another_snapshot(void **state)
{
	struct box b;

	(void)state;
	begin(&b, 5);
	b.is_disk_hung = true;
	receive_chunk(&b, 15, 0);
	receive_chunk(&b, 15, 10);
	receive_chunk(&b, 14, 0);
	b.is_disk_hung = false;
	receive_chunk(&b, 15, 0);
	for (int i = 0; i < 10; i++)
		receive_chunk(&b, 15, replied_offset);
	assert_true(replied_offset >= 50);
	end(&b);
}

/*
 * The log is kept in memory, so a large log with a small state is compacted before 100000 entries.
 */
static void snapshot_is_taken_early_when_the_log_is_much_larger_than_the_state(void **state)
{
	static char value[KV_VALUE_MAX];
	static struct kv_command c = {
	    .type = KV_ONE,
	    .op_count = 1,
	    .ops = {{.verb = KV_SET, .key = {"k", 1}, .value = {value, sizeof(value)}}}};
	struct raft_entry entry = {
	    .term = 2, .type = RAFT_ENTRY_COMMAND, .version = RAFT_ENTRY_VERSION};
	struct raft_point prev = {1, 1};
	struct buf bytes = {0};
	struct box b;

	(void)state;
	begin(&b, 0);
	/* Eight entries make 4 MiB. */
	for (uint64_t i = 2; i < 20; i++) {
		memset(value, (int)i, sizeof(value));
		buf_clear(&bytes);
		assert_int_equal(kv_command_put(&bytes, &c, &b.e), 0);
		entry.index = i;
		entry.data = (struct span){bytes.data, bytes.len};
		receive(&b, (struct raft_message){.type = RAFT_APPEND,
		                                  .prev = prev,
		                                  .entries = &entry,
		                                  .count = 1,
		                                  .commit = i});
		prev = (struct raft_point){i, 2};
		assert_int_equal(snapshot_of(&b), i < 9 ? 0 : 9 + (i - 9) / 8 * 8);
	}
	buf_done(&bytes);
	end(&b);
}

static bool always(void *ctx)
{
	(void)ctx;
	return true;
}

static void step_replica(struct box *b, struct raft_event event)
{
	struct replica_result a;

	event.now = b->now;
	assert_int_equal(replica_step(b->replica, &event, &a, &b->e), 0);
	assert_int_equal(a.status, RAFT_OK);
	work(b);
}

/*
 * Clients may read from a sole voter at once, even with stale reads, so it must have its old state.
 */
static void sole_voter_applies_all_entries_at_startup(void **state)
{
	static const struct raft_conf one = {
	    .count = 1, .member = {{.id = SELF, .voter = true, .was_voter = true}}};
	struct box b = {.path = tmp_dir_new(), .now = 1};
	struct span ticks[100] = {{NULL, 0}};
	struct replica_config c = {
	    .raft = {.cluster = CLUSTER, .self = SELF, .seed = 1},
	    .wal = {.io = &io_os, .mode = 0600, .pid = 1},
	    .boot = &one,
	    .hooks = {.send = record_send, .applied = ignore_applied, .pause = always},
	};

	(void)state;
	b.dir = c.wal.dir = open(b.path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	for (int start = 0; start < 2; start++) {
		struct raft_view v;

		b.replica = replica_open(&c, b.now, NULL, &b.e);
		assert_non_null(b.replica);
		do {
			b.now = replica_deadline(b.replica);
			step_replica(&b, (struct raft_event){.type = RAFT_TICK});
			raft_get_view(replica_raft(b.replica), &v);
		} while (v.leader != SELF);
		assert_int_equal(v.commit, start == 0 ? 2 : 103);
		assert_int_equal(kv_applied_index(replica_kv(b.replica)), v.commit);
		step_replica(
		    &b, (struct raft_event){.type = RAFT_PROPOSE, .data = ticks, .count = 100});
		/* After startup, entries are applied in batches, so that other work can run. */
		assert_true(replica_has_backlog(b.replica));
		replica_close(b.replica);
		c.boot = NULL;
		c.wal.must_exist = true;
	}
	close(b.dir);
	tmp_dir_free(b.path);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(abandoned_transfer_does_not_block_snapshots),
	    cmocka_unit_test(node_takes_no_snapshot_while_it_is_receiving_a_snapshot),
	    cmocka_unit_test(snapshot_transfer_continues_after_a_stray_chunk_of_another_snapshot),
	    cmocka_unit_test(old_segments_are_removed_by_the_snapshot_worker_not_the_log_writer),
	    cmocka_unit_test(snapshot_is_taken_early_when_the_log_is_much_larger_than_the_state),
	    cmocka_unit_test(sole_voter_applies_all_entries_at_startup),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
