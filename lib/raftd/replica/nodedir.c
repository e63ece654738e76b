#include "raftd/replica/nodedir.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>

#include "base/text.h"
#include "os/file.h"
#include "raftd/replica/others.h"
#include "raftd/wal/wal.h"

#define IDENTITY     NODEDIR_IDENTITY
#define IDENTITY_MAX 4096

int nodedir_lock(const struct nodedir *d, struct err *e)
{
	return dir_lock(d->fd, d->path, "raftd", e);
}

int nodedir_write(const struct nodedir *d, struct err *e)
{
	struct buf b = {0};
	int r;

	buf_printf(&b, "raftd 1\ncluster %016" PRIx64 "\nnode %016" PRIx64 "\nstart %" PRIu64 "\n",
	           d->cluster, d->node, d->start);
	if (d->is_placed)
		buf_printf(&b, "place %" PRIu64 " %" PRIu64 " %" PRIu64 "\n", d->place.number,
		           d->place.device, d->place.birth_ns);
	r = buf_ok(&b, e);
	if (r == 0)
		r = file_replace(&io_os, d->fd, IDENTITY, b.data, b.len, 0600, e);
	buf_done(&b);
	return r;
}

/*
 * Parses the line "NAME VALUE\n" at *p and advances *p past it.  Returns the value, or NULL unless
 * the name matches and the value has exactly `width` characters.
 */
static const char *parse_fixed_width_line(const char **p, const char *name, size_t width)
{
	size_t n = strlen(name);
	const char *value = *p + n + 1;

	if (strncmp(*p, name, n) != 0 || (*p)[n] != ' ' || strcspn(value, "\n") != width ||
	    value[width] != '\n')
		return NULL;
	*p = value + width + 1;
	return value;
}

/* Parses up to `n` numbers from a line that starts with "NAME ".  Returns how many were found. */
static size_t parse_number_line(const char *line, const char *name, uint64_t *ret, size_t n)
{
	const char *p = line + strlen(name) + 1;
	struct err ignored;
	size_t got = 0;

	if (strncmp(line, name, strlen(name)) != 0 || p[-1] != ' ')
		return 0;
	while (got < n) {
		size_t len = strcspn(p, " \n");

		if (text_get_u64(p, len, 0, UINT64_MAX, &ret[got], &ignored) < 0)
			break;
		got++;
		if (p[len] != ' ')
			break;
		p += len + 1;
	}
	return got;
}

/*
 * Parses the optional lines `start` and `place`, which old directories lack.  Unknown lines are
 * ignored.
 */
static void parse_optional_identity_lines(struct nodedir *d, const char *p)
{
	uint64_t n[3];

	while (*p != '\0') {
		const char *nl = strchr(p, '\n');

		if (parse_number_line(p, "start", n, 1) == 1)
			d->start = n[0];
		if (parse_number_line(p, "place", n, 3) == 3) {
			d->is_placed = true;
			d->place = (struct inode_id){n[0], n[1], n[2]};
		}
		p = nl == NULL ? "" : nl + 1;
	}
}

static int parse_node_identity(struct nodedir *d, const char *text, struct err *e)
{
	const char *p = text;
	const char *version = parse_fixed_width_line(&p, "raftd", 1);
	const char *cluster = version == NULL ? NULL : parse_fixed_width_line(&p, "cluster", 16);
	const char *node = cluster == NULL ? NULL : parse_fixed_width_line(&p, "node", 16);

	/* chordd uses the same file name.  The advice for damage would destroy its data. */
	if (strncmp(text, "chordd ", strlen("chordd ")) == 0)
		return err_set(e, WAL_FOREIGN, "'%s' is a data directory of chordd, not of raftd",
		               d->path);
	if (version != NULL && *version != '1')
		return err_set(e, NODEDIR_NEWER,
		               "'%s/" IDENTITY
		               "' has an unsupported format version; expected version 1",
		               d->path);
	if (node == NULL || text_get_hex(cluster, 16, &d->cluster) < 0 ||
	    text_get_hex(node, 16, &d->node) < 0 || d->node == 0)
		return err_set(e, NODEDIR_NO_IDENTITY, "'%s/" IDENTITY "' is damaged", d->path);
	parse_optional_identity_lines(d, p);
	return 0;
}

int nodedir_read(struct nodedir *d, struct err *e)
{
	struct buf b = {0};
	int r = file_read(d->fd, IDENTITY, IDENTITY_MAX, &b, e);

	if (r == 0) {
		buf_add_char(&b, '\0');
		r = buf_ok(&b, e);
	}
	if (r == 0)
		r = parse_node_identity(d, b.data, e);
	buf_done(&b);
	return r;
}

/* ---- Checking the identity against the log */

/*
 * Returns 1 if the log has a vote, a snapshot or more than one entry, 0 if not, or -1 on error.  An
 * interrupted bootstrap leaves at most one entry, the first configuration.
 */
static int log_is_past_bootstrap(const struct nodedir *d, int log, struct err *e)
{
	struct wal_config cfg = {.io = &io_os, .dir = log};
	const struct snapfile_place snapshots = {.io = &io_os, .dir = log};
	struct raft_point newest;
	struct wal_report found;
	int r = wal_read_owner(&cfg, &cfg.cluster, &cfg.node, e);

	if (r < 0)
		return -1;
	if (r == 0)
		return (int)snapfile_list(&snapshots, &newest, 1, e);
	if (cfg.node != d->node)
		return err_set(e, WAL_FOREIGN,
		               "the log in '%s' belongs to node %016" PRIx64
		               ", but the identity file names node %016" PRIx64,
		               d->path, cfg.node, d->node);
	if (wal_check(&cfg, &found, NULL, e) < 0)
		return -1;
	return found.last.index > 1 || found.vote != 0 || found.snapshot.index > 0;
}

static int check_log_without_cluster(const struct nodedir *d, int log, struct err *e)
{
	int r = log_is_past_bootstrap(d, log, e);

	if (r <= 0)
		return r;
	return err_set(e, WAL_DAMAGED, "'%s/" IDENTITY "' is older than the log beside it",
	               d->path);
}

/*
 * Checks a directory that has neither identity nor log.  Fails if it has the file `others`, which
 * shows that a node has used it.
 */
static int check_dir_is_unused(const struct nodedir *d, struct err *e)
{
	int fd = file_open(&io_os, d->fd, OTHERS_NAME, O_RDONLY, 0, e);

	if (fd < 0)
		return e->code == ENOENT ? 0 : -1;
	file_close(&io_os, fd);
	return err_set(e, NODEDIR_NO_IDENTITY,
	               "'%s' was used by a node, but has neither '" IDENTITY "' nor a log",
	               d->path);
}

int nodedir_check(struct nodedir *d, struct err *e)
{
	bool is_new = false;
	int log;
	int r = 1;

	*d = (struct nodedir){.fd = d->fd, .path = d->path};
	if (nodedir_read(d, e) < 0) {
		if (e->code != ENOENT)
			return -1;
		is_new = true;
	}
	log = file_open_dir(&io_os, d->fd, NODEDIR_LOG, e);
	if (log < 0 && e->code != ENOENT)
		return -1;
	if (log < 0 && d->cluster != 0)
		return err_set(
		    e, WAL_DAMAGED,
		    "'%s/" NODEDIR_LOG
		    "' is missing, so this node's vote and acknowledged entries are lost",
		    d->path);
	if (log < 0)
		return is_new ? check_dir_is_unused(d, e) : 0;
	if (is_new)
		r = err_set(e, NODEDIR_NO_IDENTITY,
		            "'%s' has a log, but no '" IDENTITY "' file that names its node",
		            d->path);
	else if (d->cluster == 0)
		r = check_log_without_cluster(d, log, e);
	file_close(&io_os, log);
	return r;
}

/*
 * The names of segments and snapshots start with 16 hex digits.  Any other file except the lock is
 * foreign.
 */
bool nodedir_log_has_foreign_files(int dir)
{
	struct buf names = {0};
	struct err ignored;
	int log = file_open_dir(&io_os, dir, NODEDIR_LOG, &ignored);
	bool found = false;
	uint64_t number;

	if (log >= 0)
		(void)file_list(&io_os, log, &names, &ignored);
	for (const char *name = NULL; span_next_name(buf_span(&names), &name);) {
		found |= strcmp(name, "lock") != 0 &&
		         (strlen(name) <= 16 || text_get_hex(name, 16, &number) < 0);
	}
	file_close(&io_os, log);
	buf_done(&names);
	return found;
}
