#include "daemon/serve.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>

#include "base/count.h"
#include "daemon/daemon.h"
#include "daemon/keychange.h"
#include "os/access/secret.h"
#include "os/clock.h"
#include "os/limit.h"
#include "os/proc/sig.h"

/*
 * Number of file descriptors reserved for uses other than clients: links to other nodes, logs,
 * snapshots and refused connections.
 */
#define FILES_RESERVED  128
#define CONNECTIONS_MAX 20000

/*
 * Default time limit for a graceful stop, and the interval at which is_server_drained() is polled.
 */
#define DRAIN_MS       5000
#define DRAIN_EVERY_MS 10

/* Interval at which an idle daemon checks the token file, to end the streams of removed tokens. */
#define TOKEN_POLL_MS 250

static const int handled_signals[] = {SIGTERM, SIGINT, SIGHUP};

/* ---- Cluster key and access tokens */

/*
 * Fails if TLS clients on other machines could reach this address but would have no way to
 * authenticate, by access token or certificate.
 */
static int check_tls_client_auth(const struct serve *s, const char *address, struct err *e)
{
	const struct serve_config *cfg = &s->cfg;

	if (cfg->tls.cert == NULL || cfg->token_file != NULL || cfg->tls.client_ca != NULL ||
	    cfg->has_own_tokens || daemon_is_local_address(address))
		return 0;
	return err_set(e, EPERM,
	               "TLS clients of '%s' must authenticate with a token or a certificate: use "
	               "--token-file or --tls-client-ca",
	               address);
}

/*
 * Checks that the TLS files can be loaded.  The HTTP server loads them again for its own use.  An
 * expired certificate is not an error, because peers and clients with the cluster key still work.
 */
static int check_tls_files(struct serve *s, struct err *e)
{
	struct tls *tls = tls_open(&s->cfg.tls, e);

	if (tls == NULL)
		return -1;
	s->cert_expiry_s = tls_expiry_s(tls);
	tls_close(tls);
	if (s->cert_expiry_s > 0 && s->cert_expiry_s < clock_wall_ns() / CLOCK_NS_PER_SEC)
		log_event(&s->log, LOG_WARN,
		          "the certificate has expired: renew it, and send SIGHUP",
		          (const struct log_field[]){{.name = "file", .text = s->cfg.tls.cert}}, 1);
	return 0;
}

static struct stat token_file_status(const struct serve *s)
{
	struct stat st;

	return stat(s->cfg.token_file, &st) == 0 ? st : (struct stat){0};
}

static int load_tokens(struct serve *s, struct tokens *ret, struct err *e)
{
	s->token_file_status = token_file_status(s);
	if (tokens_load(ret, s->cfg.token_file, e) < 0)
		return -1;
	ret->is_public = (s->token_file_status.st_mode & S_IROTH) != 0;
	return 0;
}

int serve_open(struct serve *s, struct err *e)
{
	/* This protects the secrets from core dumps and from debuggers of the same user. */
	if (s->cfg.key_file != NULL || s->cfg.token_file != NULL || s->cfg.tls.key != NULL)
		(void)prctl(PR_SET_DUMPABLE, 0, 0, 0, 0);
	s->access = (struct access_control){.allows_plain = s->cfg.allows_plain,
	                                    .has_tls = s->cfg.tls.cert != NULL,
	                                    .has_token_file = s->cfg.token_file != NULL,
	                                    .key_gives_no_rights = s->cfg.key_gives_no_rights,
	                                    .origin = s->cfg.origin,
	                                    .log = &s->log};
	for (size_t i = 0; i < s->cfg.host_count; i++)
		s->access.hosts[s->access.host_count++] = s->cfg.hosts[i];
	if (s->cfg.advertise != NULL)
		s->access.hosts[s->access.host_count++] = s->cfg.advertise;
	if (access_open(&s->access, s->cfg.key_file, e) < 0)
		return -1;
	for (size_t i = 0; i < s->cfg.listen_count; i++)
		if (access_check_listen_address(&s->access, s->cfg.listen[i], e) < 0 ||
		    check_tls_client_auth(s, s->cfg.listen[i], e) < 0)
			return -1;
	if ((s->cfg.tls.cert != NULL && check_tls_files(s, e) < 0) ||
	    (s->cfg.token_file != NULL && load_tokens(s, &s->tokens, e) < 0))
		return -1;
	/*
	 * Peers prove access tokens only if there is no cluster key, since the key already
	 * authenticates them.
	 */
	peer_auth_open(&s->peer_auth,
	               s->cfg.key_file == NULL && s->cfg.token_file != NULL ? &s->tokens : NULL,
	               &s->log);
	return 0;
}

void serve_close(struct serve *s)
{
	tokens_done(&s->tokens);
	access_close(&s->access);
}

/*
 * Logs a failed reload.  The daemon keeps its old key, tokens or certificate, which is better than
 * having none.
 */
static void log_failed_reload(struct serve *s, const char *what, const struct err *why)
{
	log_event(&s->log, LOG_ERROR, what,
	          (const struct log_field[]){{.name = "error", .text = why->msg}}, 1);
}

static void reload_key(struct serve *s)
{
	struct err e;

	if (keychange_reload(s, &e) < 0)
		log_failed_reload(s, "reload failed; keeping the old cluster key", &e);
	else if (secret_is_credential(s->cfg.key_file))
		log_event(&s->log, LOG_WARN,
		          "the cluster key was read from a copy that systemd made; restart the "
		          "unit if the original file has changed",
		          NULL, 0);
	else
		log_event(&s->log, LOG_INFO, "cluster key reloaded", NULL, 0);
}

struct token_change {
	const struct tokens *old, *new;
};

static bool is_token_unchanged(void *ctx, uint64_t id)
{
	const struct token_change *change = ctx;
	const struct tokens_line *before = tokens_find_id(change->old, id);
	const struct tokens_line *after = tokens_find_id(change->new, id);

	/* A token that the old list lacks belongs to another list of the daemon. */
	return before == NULL || (after != NULL && after->grant.right >= before->grant.right &&
	                          span_is(before->grant.prefixes, after->grant.prefixes));
}

void serve_replace_tokens(struct serve *s, struct tokens *current, struct tokens *new,
                          const char *message)
{
	if (s->server != NULL && !s->is_closed)
		http_server_revoke_tokens(s->server, is_token_unchanged,
		                          &(struct token_change){current, new});
	tokens_done(current);
	*current = *new;
	*new = (struct tokens){0};
	log_event(&s->log, LOG_INFO, message,
	          (const struct log_field[]){{.name = "count", .number = (int64_t)current->count}},
	          1);
}

static void reload_tokens(struct serve *s)
{
	struct tokens tokens;
	struct err e;

	if (load_tokens(s, &tokens, &e) < 0)
		log_failed_reload(s, "reload failed; keeping the old tokens", &e);
	else
		serve_replace_tokens(s, &s->tokens, &tokens, "tokens reloaded");
}

const struct tokens *serve_tokens(struct serve *s)
{
	const struct stat *old = &s->token_file_status;
	struct stat now;

	if (s->cfg.token_file == NULL)
		return NULL;
	/* Checking only once a millisecond keeps the system call out of the cost of a request. */
	if (s->tokens_checked_ms == uv_now(&s->loop))
		return &s->tokens;
	s->tokens_checked_ms = uv_now(&s->loop);
	now = token_file_status(s);
	if (now.st_ino != old->st_ino || now.st_size != old->st_size ||
	    now.st_ctim.tv_sec != old->st_ctim.tv_sec ||
	    now.st_ctim.tv_nsec != old->st_ctim.tv_nsec)
		reload_tokens(s);
	return &s->tokens;
}

static void on_token_poll_timer(uv_timer_t *timer)
{
	(void)serve_tokens(timer->data);
}

static void reload_tls(struct serve *s)
{
	struct err e;

	if (check_tls_files(s, &e) < 0 || http_server_set_tls(s->server, &s->cfg.tls, &e) < 0)
		log_failed_reload(s, "reload failed; keeping the old certificate", &e);
	else
		log_event(&s->log, LOG_INFO, "certificate reloaded", NULL, 0);
}

/* ---- Signals */

void serve_notify(const struct serve *s, const char *state)
{
	daemon_notify(s->cfg.notify, state);
}

static void on_keepalive_timer(uv_timer_t *timer)
{
	serve_notify(timer->data, "WATCHDOG=1");
}

/* Initializes a timer, and starts it unless every_ms is 0. */
static void open_timer(struct serve *s, uv_timer_t *timer, uv_timer_cb fire, uint64_t every_ms)
{
	(void)uv_timer_init(&s->loop, timer);
	timer->data = s;
	if (every_ms > 0)
		uv_timer_start(timer, fire, every_ms, every_ms);
}

static void on_daemon_signal(uv_signal_t *signal, int number)
{
	struct serve *s = signal->data;

	if (number == SIGHUP) {
		if (s->cfg.key_file != NULL)
			reload_key(s);
		if (s->cfg.token_file != NULL)
			reload_tokens(s);
		if (s->cfg.tls.cert != NULL && s->server != NULL)
			reload_tls(s);
		return;
	}
	log_event(&s->log, LOG_INFO, "stopping",
	          (const struct log_field[]){{.name = "signal", .text = sig_name(number)}}, 1);
	serve_notify(s, "STOPPING=1");
	if (s->calls->stop != NULL)
		s->calls->stop(s->ctx);
	else
		serve_drain(s, false);
}

int serve_start(struct serve *s, const struct serve_calls *calls, void *ctx, struct err *e)
{
	int r = uv_loop_init(&s->loop);

	if (r != 0)
		return err_set(e, -r, "create an event loop: %s", uv_strerror(r));
	s->calls = calls;
	s->ctx = ctx;
	s->started_ns = clock_wall_ns();
	/* A write to a disconnected client, or beyond the file size limit, must only fail. */
	signal(SIGPIPE, SIG_IGN);
	sig_survive_file_limit();
	loop_turn_open(&s->turn, &s->loop);
	open_timer(s, &s->drain, NULL, 0);
	open_timer(s, &s->keepalive, on_keepalive_timer, s->cfg.watchdog_us / 3000);
	open_timer(s, &s->token_poll, on_token_poll_timer,
	           s->cfg.token_file != NULL ? TOKEN_POLL_MS : 0);
	for (size_t i = 0; i < COUNT(handled_signals); i++) {
		(void)uv_signal_init(&s->loop, &s->signals[i]);
		s->signals[i].data = s;
		uv_signal_start(&s->signals[i], on_daemon_signal, handled_signals[i]);
	}
	return 0;
}

/* ---- Addresses */

/*
 * Sets s->address to the address by which other nodes reach us.  Port 0 is replaced by the actual
 * port.
 */
static void set_advertised_address(struct serve *s, const char *on)
{
	const char *colon = strrchr(on, ':');
	int len = colon != NULL ? (int)(colon - on) : 0;

	/* Another process might resolve "localhost" to ::1, where we do not listen. */
	if (len == 9 && memcmp(on, "localhost", 9) == 0)
		on = "127.0.0.1";
	if (s->cfg.advertise != NULL)
		snprintf(s->address, sizeof(s->address), "%s", s->cfg.advertise);
	else if (s->port == 0)
		snprintf(s->address, sizeof(s->address), "%s", on);
	else
		snprintf(s->address, sizeof(s->address), "%.*s:%u", len, on, s->port);
}

static uint32_t client_connection_limit(void)
{
	uint32_t files = limit_raise_files();

	if (files < 2 * FILES_RESERVED)
		return files / 2;
	return files - FILES_RESERVED < CONNECTIONS_MAX ? files - FILES_RESERVED : CONNECTIONS_MAX;
}

int serve_listen(struct serve *s, struct http_server_config *config, struct err *e)
{
	config->connections_max = client_connection_limit();
	config->loop = &s->loop;
	config->key = access_cluster_key(&s->access);
	config->other_key = access_other_key(&s->access);
	s->server = http_server_new(config, e);
	if (s->server == NULL ||
	    (s->cfg.tls.cert != NULL && http_server_set_tls(s->server, &s->cfg.tls, e) < 0))
		return -1;
	for (size_t i = 0; i < s->cfg.listen_count; i++) {
		uint16_t port;

		if (http_server_listen(s->server, s->cfg.listen[i], &port, e) < 0)
			return -1;
		if (i == 0)
			s->port = port;
	}
	set_advertised_address(s, s->cfg.listen[0]);
	return 0;
}

void serve_run(struct serve *s)
{
	loop_turn_begin(&s->turn);
	uv_run(&s->loop, UV_RUN_DEFAULT);
	uv_loop_close(&s->loop);
}

/* ---- Shutdown */

static void close_daemon_server(struct serve *s)
{
	if (s->is_closed)
		return;
	s->is_closed = true;
	http_server_close(s->server, NULL);
	for (size_t i = 0; i < COUNT(handled_signals); i++)
		uv_close((uv_handle_t *)&s->signals[i], NULL);
	if (s->calls->close != NULL)
		s->calls->close(s->ctx);
	loop_turn_close(&s->turn);
	uv_close((uv_handle_t *)&s->drain, NULL);
	uv_close((uv_handle_t *)&s->keepalive, NULL);
	uv_close((uv_handle_t *)&s->token_poll, NULL);
}

static bool is_server_drained(const struct serve *s)
{
	struct http_server_stat stat;

	if (uv_now(&s->loop) >= s->drain_until)
		return true;
	if (s->calls->is_drained != NULL)
		return s->calls->is_drained(s->ctx) && !http_server_is_sending(s->server);
	http_server_get_stat(s->server, &stat);
	return stat.connections == 0;
}

static void on_drain_timer(uv_timer_t *timer)
{
	struct serve *s = timer->data;

	if (is_server_drained(s))
		close_daemon_server(s);
}

/*
 * The server is closed from a timer, because the caller may be running inside one of the objects
 * that get closed.
 */
void serve_drain(struct serve *s, bool at_once)
{
	uint32_t ms = s->calls->drain_ms != 0 ? s->calls->drain_ms : DRAIN_MS;

	if (s->is_closed || (s->is_draining && !at_once))
		return;
	s->is_draining = true;
	s->drain_until = at_once ? 0 : uv_now(&s->loop) + ms;
	http_server_drain(s->server);
	uv_timer_start(&s->drain, on_drain_timer, 0, DRAIN_EVERY_MS);
}
