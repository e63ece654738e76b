/* nodedir: which combinations of identity file and log are accepted, and which are refused. */
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "os/file.h"
#include "raftd/replica/nodedir.h"
#include "raftd/wal/wal.h"
#include "tmp_dir.h"

#define NODE    7
#define CLUSTER 11

struct nodedir_place {
	char *path;
	struct nodedir d;
};

static void begin(struct nodedir_place *p)
{
	struct err e;

	p->path = tmp_dir_new();
	p->d = (struct nodedir){.path = p->path};
	p->d.fd = file_open_dir(&io_os, AT_FDCWD, p->path, &e);
	assert_true(p->d.fd >= 0);
}

static void end(struct nodedir_place *p)
{
	close(p->d.fd);
	tmp_dir_free(p->path);
}

static void write_identity(const struct nodedir_place *p, uint64_t cluster)
{
	struct nodedir d = p->d;
	struct err e;

	d.cluster = cluster;
	d.node = NODE;
	assert_int_equal(nodedir_write(&d, &e), 0);
}

/* Writes a node's log with the given number of entries, and a vote unless `vote` is 0. */
static void write_log(const struct nodedir_place *p, uint64_t node, uint64_t entries, uint64_t vote)
{
	struct wal_config cfg = {.io = &io_os,
	                         .cluster = CLUSTER,
	                         .node = node,
	                         .segment_size = WAL_SEGMENT_MIN,
	                         .mode = 0600,
	                         .salt = 5};
	struct wal_recovered was;
	struct wal *w;
	struct err e;
	uint64_t n;

	assert_int_equal(mkdirat(p->d.fd, NODEDIR_LOG, 0700), 0);
	cfg.dir = file_open_dir(&io_os, p->d.fd, NODEDIR_LOG, &e);
	w = wal_open(&cfg, &was, NULL, &e);
	assert_non_null(w);
	wal_recovered_done(&was);
	if (entries > 0 || vote != 0)
		wal_set_hard_state(w, 1, vote);
	for (uint64_t i = 1; i <= entries; i++) {
		const struct raft_entry entry = {
		    .index = i, .term = 1, .type = RAFT_ENTRY_NOOP, .version = 1};

		wal_append(w, &entry, 1);
	}
	assert_int_equal(wal_write(w, &n, &e), 0);
	assert_int_equal(wal_sync(w, &n, &e), 0);
	wal_close(w);
	close(cfg.dir);
}

/* Checks the result of nodedir_check() and its error code. */
static void judges(struct nodedir_place *p, int want, int code)
{
	struct err e = {0};

	assert_int_equal(nodedir_check(&p->d, &e), want);
	assert_int_equal(want < 0 ? e.code : 0, code);
}

static void new_directory_belongs_to_no_cluster(void **state)
{
	struct nodedir_place p;

	(void)state;
	begin(&p);
	judges(&p, 0, 0);
	assert_int_equal(p.d.node, 0);
	write_identity(&p, 0);
	judges(&p, 0, 0);
	assert_int_equal(p.d.node, NODE);
	end(&p);
}

static void complete_directory_belongs_to_its_cluster(void **state)
{
	struct nodedir_place p;

	(void)state;
	begin(&p);
	write_identity(&p, CLUSTER);
	write_log(&p, NODE, 5, NODE);
	judges(&p, 1, 0);
	assert_int_equal(p.d.cluster, CLUSTER);
	assert_int_equal(p.d.node, NODE);
	end(&p);
}

/* The log is created first, so it holds at most the first configuration, and no vote. */
static void interrupted_bootstrap_starts_over(void **state)
{
	struct nodedir_place p;

	(void)state;
	for (uint64_t entries = 0; entries < 2; entries++) {
		begin(&p);
		write_identity(&p, 0);
		write_log(&p, NODE, entries, 0);
		judges(&p, 0, 0);
		end(&p);
	}
	/*
	 * An empty log directory: a crash before the first write, or while removing the leftovers.
	 */
	begin(&p);
	write_identity(&p, 0);
	assert_int_equal(mkdirat(p.d.fd, NODEDIR_LOG, 0700), 0);
	judges(&p, 0, 0);
	end(&p);
}

static void identity_file_older_than_the_log_is_reported_as_damage(void **state)
{
	struct nodedir_place p;

	(void)state;
	begin(&p);
	write_identity(&p, 0);
	write_log(&p, NODE, 2, 0);
	judges(&p, -1, WAL_DAMAGED);
	end(&p);
	begin(&p);
	write_identity(&p, 0);
	write_log(&p, NODE, 1, 3);
	judges(&p, -1, WAL_DAMAGED);
	end(&p);
	begin(&p);
	write_identity(&p, 0);
	write_log(&p, NODE + 1, 2, 0);
	judges(&p, -1, WAL_FOREIGN);
	end(&p);
}

static void a_log_without_its_identity_is_refused(void **state)
{
	struct nodedir_place p;
	struct err e;

	(void)state;
	begin(&p);
	write_log(&p, NODE, 2, 0);
	judges(&p, -1, NODEDIR_NO_IDENTITY);
	assert_int_equal(file_replace(&io_os, p.d.fd, "identity", "", 0, 0600, &e), 0);
	judges(&p, -1, NODEDIR_NO_IDENTITY);
	end(&p);
	/* All files are gone, but the log directory shows that a node has used this directory. */
	begin(&p);
	assert_int_equal(mkdirat(p.d.fd, NODEDIR_LOG, 0700), 0);
	judges(&p, -1, NODEDIR_NO_IDENTITY);
	end(&p);
	begin(&p);
	assert_int_equal(file_replace(&io_os, p.d.fd, "others", "", 0, 0600, &e), 0);
	judges(&p, -1, NODEDIR_NO_IDENTITY);
	end(&p);
}

static void identity_file_without_its_log_is_reported_as_damage(void **state)
{
	struct wal_config cfg = {
	    .io = &io_os, .cluster = CLUSTER, .node = NODE, .mode = 0600, .must_exist = true};
	struct wal_recovered was;
	struct wal_report found;
	struct nodedir_place p;
	struct err e;

	(void)state;
	begin(&p);
	write_identity(&p, CLUSTER);
	judges(&p, -1, WAL_DAMAGED);
	/* An empty log directory passes this check; the log code reports the damage. */
	assert_int_equal(mkdirat(p.d.fd, NODEDIR_LOG, 0700), 0);
	judges(&p, 1, 0);
	cfg.dir = file_open_dir(&io_os, p.d.fd, NODEDIR_LOG, &e);
	assert_int_equal(wal_check(&cfg, &found, NULL, &e), -1);
	assert_int_equal(e.code, WAL_DAMAGED);
	assert_null(wal_open(&cfg, &was, NULL, &e));
	assert_int_equal(e.code, WAL_DAMAGED);
	close(cfg.dir);
	end(&p);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(new_directory_belongs_to_no_cluster),
	    cmocka_unit_test(complete_directory_belongs_to_its_cluster),
	    cmocka_unit_test(interrupted_bootstrap_starts_over),
	    cmocka_unit_test(identity_file_older_than_the_log_is_reported_as_damage),
	    cmocka_unit_test(a_log_without_its_identity_is_refused),
	    cmocka_unit_test(identity_file_without_its_log_is_reported_as_damage),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
