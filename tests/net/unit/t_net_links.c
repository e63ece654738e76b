/* t_net_links: tests when the connection to a Redis server that does not reply is replaced. */
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "net/redis/redis_links.h"
#include "os/clock.h"
#include "os/wait.h"

/* Sends a request, after pretending that the previous request was sent a minute ago. */
static void send_a_minute_later(struct redis_links *l)
{
	if (l->all.servers[0].silent_since_ns != 0)
		l->all.servers[0].silent_since_ns -= 60 * CLOCK_NS_PER_SEC;
	redis_links_clear(l);
	redis_links_add(l, 0, (struct span[]){span_str("PING")}, 1);
	redis_links_send(l, 0);
	while (!links_has_sent_request(&l->all, 0))
		assert_true(redis_links_poll(l, wait_deadline_ms(60000)));
}

static void a_connection_is_replaced_only_if_it_stays_silent(void **state)
{
	struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	const int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	struct url url = {.scheme = URL_REDIS, .path = "", .hosts = 1};
	struct redis_links l = {0};
	socklen_t len = sizeof(at);
	struct err e;
	int server;

	(void)state;
	assert_int_equal(bind(listener, (struct sockaddr *)&at, len), 0);
	assert_int_equal(listen(listener, 4), 0);
	assert_int_equal(getsockname(listener, (struct sockaddr *)&at, &len), 0);
	url.host[0] = (struct url_host){"127.0.0.1", ntohs(at.sin_port)};
	assert_int_equal(redis_links_open(&l, &url, &e), 0);
	send_a_minute_later(&l);
	server = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
	assert_int_equal(write(server, "+PONG\r\n", 7), 7);
	assert_int_equal(wait_readable(l.all.servers[0].fd, wait_deadline_ms(60000), &e), 1);
	send_a_minute_later(&l);
	assert_true(l.all.servers[0].is_reused);
	send_a_minute_later(&l);
	assert_false(l.all.servers[0].is_reused);
	redis_links_close(&l);
	close(server);
	close(listener);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(a_connection_is_replaced_only_if_it_stays_silent),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
