/* rescue: converts the log of a lost cluster into the log of a new cluster, or refuses to. */
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "os/file.h"
#include "raftd/replica/nodedir.h"
#include "raftd/replica/rescue.h"
#include "tmp_dir.h"

#define NODE    7
#define CLUSTER 11

struct rescue_place {
	char *path;
	int dir;
};

static void begin(struct rescue_place *p)
{
	struct err e;

	p->path = tmp_dir_new();
	p->dir = file_open_dir(&io_os, AT_FDCWD, p->path, &e);
	assert_true(p->dir >= 0);
}

static void end(struct rescue_place *p)
{
	close(p->dir);
	tmp_dir_free(p->path);
}

static struct wal_config config(const struct rescue_place *p, uint64_t cluster)
{
	return (struct wal_config){.io = &io_os,
	                           .dir = p->dir,
	                           .cluster = cluster,
	                           .node = NODE,
	                           .segment_size = WAL_SEGMENT_MIN,
	                           .mode = 0600,
	                           .salt = 5};
}

/* Writes a log with a term, a vote and three members, which may include `self`. */
static void write_log(const struct rescue_place *p, uint64_t self)
{
	struct raft_conf conf = {.count = 3};
	struct wal_config cfg = config(p, CLUSTER);
	struct wal_recovered was;
	struct buf bytes = {0};
	struct raft_entry entry;
	struct wal *w;
	struct err e;
	uint64_t n;

	for (uint32_t i = 0; i < 3; i++)
		conf.member[i] =
		    (struct raft_member){.id = self + i, .voter = true, .was_voter = true};
	conf_put(&bytes, &conf);
	entry = (struct raft_entry){.index = 1,
	                            .term = 1,
	                            .clock_ns = 100,
	                            .type = RAFT_ENTRY_CONF,
	                            .version = RAFT_ENTRY_VERSION,
	                            .data = {bytes.data, bytes.len}};
	w = wal_open(&cfg, &was, NULL, &e);
	assert_non_null(w);
	wal_recovered_done(&was);
	wal_set_hard_state(w, 3, NODE);
	wal_append(w, &entry, 1);
	assert_int_equal(wal_write(w, &n, &e), 0);
	assert_int_equal(wal_sync(w, &n, &e), 0);
	wal_close(w);
	buf_done(&bytes);
}

static void recovered_cluster_has_one_voter_and_keeps_the_last_log_index(void **state)
{
	struct rescue_place from, to;
	struct rescue r;
	struct wal_recovered was;
	struct raft_conf conf;
	struct wal_config cfg;
	struct wal *w;
	struct err e;

	(void)state;
	begin(&from);
	begin(&to);
	write_log(&from, NODE);
	r = (struct rescue){.from = config(&from, CLUSTER), .to = config(&to, CLUSTER + 1)};
	if (rescue_run(&r, NULL, &e) < 0)
		fail_msg("%s", e.msg);
	assert_int_equal(r.conf.count, 3);
	assert_int_equal(r.last.index, 1);
	assert_int_equal(r.keys, 0);

	cfg = config(&to, CLUSTER + 1);
	w = wal_open(&cfg, &was, NULL, &e);
	assert_non_null(w);
	assert_int_equal(was.snapshot.at.index, 1);
	assert_int_equal(was.count, 0);
	assert_int_equal(was.term, 3);
	/* The vote belonged to the old cluster. */
	assert_int_equal(was.vote, 0);
	assert_int_equal(conf_get(was.snapshot.conf, &conf, &e), 0);
	assert_int_equal(conf.count, 1);
	assert_int_equal(conf.member[0].id, NODE);
	assert_true(conf.member[0].voter);
	wal_recovered_done(&was);
	wal_close(w);
	end(&from);
	end(&to);
}

static void recovery_fails_for_a_node_that_is_not_a_member_in_its_own_log(void **state)
{
	struct rescue_place from, to;
	struct rescue r;
	struct err e;

	(void)state;
	begin(&from);
	begin(&to);
	r = (struct rescue){.from = config(&from, CLUSTER), .to = config(&to, CLUSTER + 1)};
	assert_int_equal(rescue_run(&r, NULL, &e), -1);
	assert_int_equal(e.code, EINVAL);
	end(&from);
	begin(&from);
	write_log(&from, NODE + 1);
	r.from = config(&from, CLUSTER);
	assert_int_equal(rescue_run(&r, NULL, &e), -1);
	assert_int_equal(e.code, EINVAL);
	end(&from);
	end(&to);
}

static void checking_a_log_changes_nothing(void **state)
{
	struct wal_config cfg;
	struct wal_report found;
	struct buf before = {0};
	struct buf after = {0};
	struct rescue_place p;
	struct err e;

	(void)state;
	begin(&p);
	cfg = config(&p, CLUSTER);
	assert_int_equal(wal_check(&cfg, &found, NULL, &e), 0);
	assert_true(found.fresh);
	assert_int_equal(file_list(&io_os, p.dir, &before, &e), 0);
	assert_int_equal(before.len, 0);
	write_log(&p, NODE);
	assert_int_equal(file_list(&io_os, p.dir, &before, &e), 0);
	assert_int_equal(wal_check(&cfg, &found, NULL, &e), 0);
	assert_false(found.fresh);
	assert_int_equal(found.last.index, 1);
	assert_int_equal(found.term, 3);
	assert_int_equal(found.vote, NODE);
	assert_int_equal(file_list(&io_os, p.dir, &after, &e), 0);
	assert_int_equal(after.len, before.len);
	assert_memory_equal(after.data, before.data, before.len);
	cfg.cluster++;
	assert_int_equal(wal_check(&cfg, &found, NULL, &e), -1);
	assert_int_equal(e.code, WAL_FOREIGN);
	buf_done(&before);
	buf_done(&after);
	end(&p);
}

static void node_identity_file_is_read_back_as_written(void **state)
{
	struct nodedir d = {.cluster = CLUSTER, .node = NODE};
	struct nodedir r = {.node = 0};
	struct rescue_place p;
	struct err e;
	int lock;

	(void)state;
	begin(&p);
	d.fd = r.fd = p.dir;
	d.path = r.path = p.path;
	assert_int_equal(nodedir_read(&r, &e), -1);
	assert_int_equal(e.code, ENOENT);
	assert_int_equal(nodedir_write(&d, &e), 0);
	assert_int_equal(nodedir_read(&r, &e), 0);
	assert_int_equal(r.cluster, CLUSTER);
	assert_int_equal(r.node, NODE);
	assert_int_equal(file_replace(&io_os, p.dir, "identity", "raftd 2\n", 8, 0600, &e), 0);
	assert_int_equal(nodedir_read(&r, &e), -1);
	assert_int_equal(e.code, NODEDIR_NEWER);
	lock = nodedir_lock(&d, &e);
	assert_true(lock >= 0);
	assert_int_equal(nodedir_lock(&d, &e), -1);
	assert_int_equal(e.code, NODEDIR_BUSY);
	close(lock);
	end(&p);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(recovered_cluster_has_one_voter_and_keeps_the_last_log_index),
	    cmocka_unit_test(recovery_fails_for_a_node_that_is_not_a_member_in_its_own_log),
	    cmocka_unit_test(checking_a_log_changes_nothing),
	    cmocka_unit_test(node_identity_file_is_read_back_as_written),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
