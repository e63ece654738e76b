#include "peer_history.h"

#include <stdlib.h>

#include "os/file.h"

struct peer_history_write {
	uv_work_t work;
	/* The history that is being saved, or NULL if it was closed during the write. */
	struct peer_history *history;
	int dir;
	struct buf bytes;
	bool failed;
};

void peer_history_open(struct peer_history *history, uv_loop_t *loop, int dir)
{
	struct buf b = {0};
	struct err ignored;

	*history = (struct peer_history){.loop = loop, .dir = dir};
	if (file_read(dir, OTHERS_NAME, OTHERS_BYTES_MAX, &b, &ignored) == 0)
		(void)others_parse(&history->others, buf_span(&b));
	buf_done(&b);
}

void peer_history_record(struct peer_history *history, uint64_t node, struct seen seen)
{
	if (others_record_seen(&history->others, node, seen))
		history->is_dirty = true;
}

/* Writes the history file.  If that fails, the next peer_history_save() tries again. */
static void write_history_file(uv_work_t *work)
{
	struct peer_history_write *w = work->data;
	struct err ignored;

	w->failed = file_replace(&io_os, w->dir, OTHERS_NAME, w->bytes.data, w->bytes.len, 0600,
	                         &ignored) < 0;
}

static void free_history_write(struct peer_history_write *w)
{
	file_close(&io_os, w->dir);
	buf_done(&w->bytes);
	free(w);
}

static void on_history_written(uv_work_t *work, int)
{
	struct peer_history_write *w = work->data;
	struct peer_history *history = w->history;
	bool failed = w->failed;

	free_history_write(w);
	if (history == NULL)
		return;
	history->write = NULL;
	if (failed)
		history->is_dirty = true;
	else
		peer_history_save(history);
}

static struct peer_history_write *prepare_history_write(struct peer_history *history)
{
	struct peer_history_write *w = calloc(1, sizeof(*w));
	struct err ignored;

	if (w == NULL)
		return NULL;
	w->work.data = w;
	w->history = history;
	others_put(&w->bytes, &history->others);
	w->dir = file_open_dir(&io_os, history->dir, ".", &ignored);
	if (w->dir >= 0 && !w->bytes.failed)
		return w;
	free_history_write(w);
	return NULL;
}

void peer_history_save(struct peer_history *history)
{
	struct peer_history_write *w;

	if (!history->is_dirty || history->write != NULL)
		return;
	w = prepare_history_write(history);
	if (w == NULL)
		return;
	if (uv_queue_work(history->loop, &w->work, write_history_file, on_history_written) != 0) {
		free_history_write(w);
		return;
	}
	history->write = w;
	history->is_dirty = false;
}

void peer_history_close(struct peer_history *history)
{
	struct peer_history_write *w;

	if (history->write != NULL) {
		history->write->history = NULL;
		return;
	}
	w = history->is_dirty ? prepare_history_write(history) : NULL;
	if (w != NULL) {
		write_history_file(&w->work);
		free_history_write(w);
	}
}
