#include "node/dir.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>

#include "base/text.h"
#include "chordd/address.h"
#include "os/file.h"
#include "os/lock/dir_lock.h"
#include "os/rand.h"

#define IDENTITY   "identity"
#define RECORDS    "records"
#define PEERS      "peers"
#define LOSSES     "lost"
#define FORGOTTEN  "forgotten"
#define HISTORY    "ring-history"
#define ROSTER     "ring-roster"
#define SUCCESSORS "successors"
#define FILE_MAX   65536

/* The last line of the PEERS file.  If it is missing, the HISTORY file is outdated. */
#define KEEPS_HISTORY "#history\n"

#define SEGMENT_HEAD 32 /* Size of a segment that has no records; see chordd/store/store.h. */

/* ---- Identity. */

static int write_node_identity(const struct dir *d, struct err *e)
{
	struct buf b = {0};
	int r;

	/* Avoid a reallocation, which would leave a copy of the secret that is not wiped. */
	buf_reserve(&b, 256);
	buf_printf(&b, "chordd 1\nring %016" PRIx64 "\nsecret ", d->ring);
	for (size_t i = 0; i < sizeof(d->secret); i++)
		buf_printf(&b, "%02x", d->secret[i]);
	buf_add_char(&b, '\n');
	r = buf_ok(&b, e);
	if (r == 0)
		r = file_replace(&io_os, d->dir.fd, IDENTITY, b.data, b.len, 0600, e);
	crypt_wipe(b.data, b.cap);
	buf_done(&b);
	return r;
}

static bool parse_chordd_identity(struct dir *d, struct span text)
{
	if (text.len != strlen("chordd 1\nring \nsecret \n") + 16 + 2 * sizeof(d->secret) ||
	    !span_take_prefix(&text, "chordd 1\nring ") ||
	    text_get_hex(span_take(&text, 16).p, 16, &d->ring) < 0 ||
	    !span_take_prefix(&text, "\nsecret "))
		return false;
	for (size_t i = 0; i < sizeof(d->secret); i++) {
		uint64_t byte;

		if (text_get_hex(span_take(&text, 2).p, 2, &byte) < 0)
			return false;
		d->secret[i] = (unsigned char)byte;
	}
	return span_is(text, span_str("\n"));
}

static int create_node_identity(struct dir *d, bool joins, struct err *e)
{
	if (d->found == HAS_RECORDS && joins)
		return err_set(e, DIR_MIXED,
		               "'%s/" IDENTITY
		               "' is missing, so the ring that the records belong to is unknown: "
		               "restore the file, or remove '" RECORDS
		               "' as well and join as a new node (the other nodes have copies)",
		               d->dir.path.data);
	if (d->found == HAS_RECORDS)
		d->warning = "the identity file was missing: serving the records in a new ring";
	if (rand_bytes(d->secret, sizeof(d->secret), e) < 0)
		return -1;
	return write_node_identity(d, e);
}

static int load_node_identity(struct dir *d, bool joins, struct err *e)
{
	struct buf b = {0};
	int r = file_read(d->dir.fd, IDENTITY, FILE_MAX, &b, e);

	if (r < 0 && e->code == ENOENT) {
		r = create_node_identity(d, joins, e);
	} else if (r == 0 && !parse_chordd_identity(d, buf_span(&b))) {
		r = err_set(e, DIR_NEWER,
		            "'%s/" IDENTITY "' is not a valid identity file of version 1",
		            d->dir.path.data);
	}
	if (b.data != NULL)
		crypt_wipe(b.data, b.cap);
	buf_done(&b);
	return r;
}

struct chord_id dir_id_of_secret(const unsigned char secret[CRYPT_KEY_LEN])
{
	unsigned char key[CRYPT_KEY_LEN];

	crypt_identity(key, secret);
	return chord_id_of_node(key, 0);
}

int dir_set_secret(struct dir *d, const unsigned char secret[CRYPT_KEY_LEN], struct err *e)
{
	memcpy(d->secret, secret, sizeof(d->secret));
	return write_node_identity(d, e);
}

int dir_set_ring(struct dir *d, uint64_t ring, struct err *e)
{
	d->ring = ring;
	return write_node_identity(d, e);
}

/* ---- Saved peers. */

/* Replaces a file without which the node can start, and frees `text`. */
static void save_optional_file(const struct dir *d, const char *name, struct buf *text)
{
	struct err ignored;

	if (!text->failed)
		(void)file_replace_unsynced(&io_os, d->dir.fd, name, text->data, text->len, 0600,
		                            &ignored);
	buf_done(text);
}

void dir_save_peers(const struct dir *d, const struct chord_peer *peers, size_t count)
{
	struct buf b = {0};

	for (size_t i = 0; i < count; i++)
		buf_printf(&b, "%s\n", chord_address_format(&peers[i]).text);
	buf_add_str(&b, KEEPS_HISTORY);
	save_optional_file(d, PEERS, &b);
}

/* Loads the saved peer addresses into d->peers.  Returns false if the file lacks KEEPS_HISTORY. */
static bool load_saved_peers(struct dir *d)
{
	struct err ignored;
	bool is_marked;

	if (file_read(d->dir.fd, PEERS, FILE_MAX, &d->peers, &ignored) < 0)
		return true;
	is_marked = span_has_suffix(buf_span(&d->peers), span_str(KEEPS_HISTORY));
	if (is_marked)
		d->peers.len -= strlen(KEEPS_HISTORY);
	for (size_t i = 0; i < d->peers.len; i++)
		if (d->peers.data[i] == '\n') {
			d->peers.data[i] = '\0';
			d->peer_count++;
		}
	buf_add_char(&d->peers, '\0');
	return is_marked;
}

/* ---- History. */

void dir_save_history(const struct dir *d, const struct chord_history *h,
                      const struct chord_roster *r)
{
	struct buf history = {0}, roster = {0};

	chord_roster_encode(&roster, r);
	save_optional_file(d, ROSTER, &roster);
	chord_history_encode(&history, h);
	save_optional_file(d, HISTORY, &history);
}

void dir_save_successors(const struct dir *d, const struct chord_roster *r)
{
	struct buf b = {0};

	chord_roster_encode(&b, r);
	save_optional_file(d, SUCCESSORS, &b);
}

/*
 * Loads the history.  The history is reset if it is outdated or if the records were moved away.  A
 * node that merely held no records keeps its history, because it may copy old records from another
 * node that was away with it.
 */
static void load_ring_history(struct dir *d, bool is_current)
{
	struct buf b = {0};
	struct err ignored;

	if (file_read(d->dir.fd, HISTORY, FILE_MAX, &b, &ignored) == 0 && is_current &&
	    d->found != HAS_NOTHING)
		chord_history_decode(&d->history, buf_span(&b));
	else if (b.len > 0)
		dir_save_history(d, &d->history, &d->roster);
	buf_clear(&b);
	if (d->peer_count > 0 && file_read(d->dir.fd, ROSTER, FILE_MAX, &b, &ignored) == 0)
		chord_roster_decode(&d->roster, buf_span(&b), &d->history);
	buf_clear(&b);
	/* This list may be much older than the history.  It is valid if the roster is valid. */
	if (d->roster.count > 0 && file_read(d->dir.fd, SUCCESSORS, FILE_MAX, &b, &ignored) == 0)
		chord_roster_decode(&d->successors, buf_span(&b),
		                    &(struct chord_history){.runs = 1});
	buf_done(&b);
}

/* ---- Lost arcs. */

/* Durably replaces a file, and frees `text`. */
static int save_durable_file(const struct dir *d, const char *name, struct buf *text, struct err *e)
{
	int r = buf_ok(text, e);

	if (r == 0)
		r = file_replace(&io_os, d->dir.fd, name, text->data, text->len, 0600, e);
	buf_done(text);
	return r;
}

int dir_set_losses(const struct dir *d, const struct chord_losses *losses, struct err *e)
{
	struct buf b = {0};

	chord_losses_encode(&b, losses);
	return save_durable_file(d, LOSSES, &b, e);
}

int dir_set_forgotten(const struct dir *d, const struct chord_forgotten *f, struct err *e)
{
	struct buf b = {0};

	chord_forgotten_encode(&b, f);
	return save_durable_file(d, FORGOTTEN, &b, e);
}

/*
 * Loads the list of lost arcs.  A damaged file does not stop the node, but causes a warning so that
 * it is not mistaken for an empty list.
 */
static void load_lost_arcs(struct dir *d)
{
	struct buf b = {0};
	struct err e;
	int r = file_read(d->dir.fd, LOSSES, FILE_MAX, &b, &e);

	if (r == 0)
		r = chord_losses_decode(&d->losses, buf_span(&b), &e);
	if (r < 0 && e.code != ENOENT)
		d->warning = "cannot read the list of lost arcs: records may have been lost";
	buf_clear(&b);
	if (file_read(d->dir.fd, FORGOTTEN, FILE_MAX, &b, &e) == 0 &&
	    chord_forgotten_decode(&d->forgotten, buf_span(&b), &e) < 0 && d->warning == NULL)
		d->warning = "cannot read the list of forgotten arcs: 'import --lost' skips them";
	buf_done(&b);
}

/* ---- The directory. */

/* Sets d->found according to the contents of the records directory, which may be missing. */
static void inspect_records_dir(struct dir *d)
{
	struct buf names = {0};
	struct stat st;
	struct err ignored;
	int dir = file_open_dir(&io_os, d->dir.fd, RECORDS, &ignored);

	if (dir >= 0)
		(void)file_list(&io_os, dir, &names, &ignored);
	for (const char *name = NULL; span_next_name(buf_span(&names), &name);) {

		if (!span_has_suffix(span_str(name), span_str(".records")))
			continue;
		if (d->found == HAS_NOTHING)
			d->found = HAS_SEGMENTS;
		if (fstatat(dir, name, &st, 0) == 0 && st.st_size > SEGMENT_HEAD)
			d->found = HAS_RECORDS;
	}
	file_close(&io_os, dir);
	buf_done(&names);
}

/*
 * Detects that the records have disappeared.  A node joins a ring only after its first segment is
 * on disk, so a node with a ring id must have a segment.
 */
static int check_records_present(struct dir *d, bool joins, struct err *e)
{
	if (d->ring == 0 || d->found != HAS_NOTHING)
		return 0;
	if (!joins)
		return err_set(
		    e, DIR_LOST,
		    "'%s/" RECORDS
		    "' is missing, and no other node with copies is known: restore it, name "
		    "another node with --join, or remove the data directory to start empty",
		    d->dir.path.data);
	d->warning = "the records directory was missing: fetching the records from the other nodes";
	return 0;
}

static int open_records_dir(struct dir *d, struct err *e)
{
	if (io_os.mkdirat(d->dir.fd, RECORDS, 0700) < 0 && errno != EEXIST)
		return err_sys(e, "create directory '%s/" RECORDS "'", d->dir.path.data);
	if (file_sync_dir(&io_os, d->dir.fd, e) < 0)
		return -1;
	d->records = file_open_dir(&io_os, d->dir.fd, RECORDS, e);
	return d->records < 0 ? -1 : 0;
}

int dir_open(struct dir *d, const char *path, bool joins, struct err *e)
{
	*d = (struct dir){.lock = -1, .records = -1};
	if (workdir_open(&d->dir, "chordd", path, e) < 0)
		return -1;
	d->lock = dir_lock(d->dir.fd, d->dir.path.data, "chordd", e);
	if (d->lock < 0)
		return -1;
	load_lost_arcs(d);
	inspect_records_dir(d);
	load_ring_history(d, load_saved_peers(d));
	joins = joins || d->peers.len > 1;
	if (load_node_identity(d, joins, e) < 0 || check_records_present(d, joins, e) < 0)
		return -1;
	return open_records_dir(d, e);
}

void dir_close(struct dir *d)
{
	file_close(&io_os, d->records);
	if (d->dir.temporary)
		workdir_remove(d->dir.fd, RECORDS);
	file_close(&io_os, d->lock);
	workdir_close(&d->dir);
	crypt_wipe(d->secret, sizeof(d->secret));
	buf_done(&d->peers);
}
