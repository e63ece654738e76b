/*
 * http_bare: a baseline for raftd. It has the same event loop and HTTP layer, and batches writes
 * into one fdatasync in another thread, but has no consensus and no state machine.
 *
 *	http_bare FILE PORT-FILE
 *
 * A PUT appends its body to FILE, a preallocated ring buffer, and gets the reply "true" once the
 * body is durable. A GET immediately gets 350 bytes, about the size of raftd's reply for a value of
 * 256 bytes. The server runs until it is killed.
 */
#include <stdio.h>
#include <uv.h>

#include "bench.h"
#include "net/server/http_server.h"
#include "os/outfile.h"

#define FILE_SIZE (64u << 20)

struct waiting {
	struct http_call *call; /* NULL if the client has disconnected */
	struct waiting *next;
};

struct bare {
	uv_loop_t loop;
	uv_check_t check;
	uv_work_t work;
	int fd;
	off_t at;
	bool busy;
	struct buf next, now; /* bodies of the next and of the current write */
	struct waiting *wait_next, *wait_now;
	char entry[350];
};

static void on_request(void *ctx, struct http_call *c)
{
	struct bare *b = ctx;
	const struct http_in *in = http_call_request(c);
	struct span body = http_in_body(in);
	struct waiting *w;

	if (http_in_method(in).p[0] == 'G') {
		http_call_reply(c, &(struct http_server_reply){
				       .status = 200, .body = {b->entry, sizeof(b->entry)}});
		return;
	}
	w = allocate(1, sizeof(*w));
	*w = (struct waiting){c, b->wait_next};
	b->wait_next = w;
	buf_add(&b->next, body.p, body.len);
	http_call_set_user(c, w);
}

static void on_gone(void *ctx, struct http_call *c)
{
	struct waiting *w = http_call_user(c);

	(void)ctx;
	if (w != NULL)
		w->call = NULL;
}

static void write_now(uv_work_t *work)
{
	struct bare *b = work->data;
	ssize_t n = pwrite(b->fd, b->now.data, b->now.len, b->at);

	if (n != (ssize_t)b->now.len || fdatasync(b->fd) < 0)
		die_errno("write");
}

static void on_durable(uv_work_t *work, int status)
{
	struct bare *b = work->data;
	struct waiting *next;

	(void)status;
	for (struct waiting *w = b->wait_now; w != NULL; w = next) {
		next = w->next;
		if (w->call != NULL) {
			http_call_set_user(w->call, NULL);
			http_call_reply(w->call, &(struct http_server_reply){.status = 200,
			                                                     .body = {"true", 4}});
		}
		free(w);
	}
	b->at += (off_t)b->now.len;
	b->busy = false;
}

static void on_check(uv_check_t *check)
{
	struct bare *b = check->data;
	struct buf was = b->now;

	if (b->busy || b->next.len == 0)
		return;
	b->busy = true;
	b->now = b->next;
	b->next = was;
	buf_clear(&b->next);
	b->wait_now = b->wait_next;
	b->wait_next = NULL;
	if ((size_t)b->at + b->now.len > FILE_SIZE)
		b->at = 0;
	if (uv_queue_work(&b->loop, &b->work, write_now, on_durable) != 0)
		die("no thread");
}

static void make_file(struct bare *b, const char *path)
{
	char *zeros = allocate(1, FILE_SIZE);

	b->fd = open(path, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	if (b->fd < 0)
		die_errno(path);
	write_all(b->fd, zeros, FILE_SIZE);
	free(zeros);
	if (fsync(b->fd) < 0)
		die_errno(path);
}

static int write_port(const char *path, uint16_t port, struct err *e)
{
	char text[8];

	snprintf(text, sizeof(text), "%u\n", port);
	return outfile_put(path, span_str(text), 0644, e);
}

int main(int argc, char **argv)
{
	static struct bare b;
	struct http_server_config config = {
	    .loop = &b.loop, .request = on_request, .gone = on_gone, .ctx = &b};
	struct http_server *server;
	uint16_t port;
	struct err e;

	if (argc != 3)
		die("usage: http_bare FILE PORT-FILE");
	make_file(&b, argv[1]);
	memset(b.entry, 'v', sizeof(b.entry));
	if (uv_loop_init(&b.loop) != 0 || uv_check_init(&b.loop, &b.check) != 0)
		die("no loop");
	b.check.data = b.work.data = &b;
	uv_check_start(&b.check, on_check);
	server = http_server_new(&config, &e);
	if (server == NULL || http_server_listen(server, "127.0.0.1:0", &port, &e) < 0 ||
	    write_port(argv[2], port, &e) < 0)
		die("%s", e.msg);
	return uv_run(&b.loop, UV_RUN_DEFAULT);
}
