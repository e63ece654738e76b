/* Tests that a connection counts as this user's only while there is no doubt about it. */
#include "os/access/socket_owner.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <arpa/inet.h>
#include <cmocka.h>
#include <sys/fsuid.h>
#include <sys/socket.h>
#include <unistd.h>

#define OTHER_UID 4321

struct connection {
	int client, server;
};

/* A socket belongs to the file system uid of its creator. */
static struct connection connect_as(uid_t uid)
{
	struct sockaddr_in a = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
	const int listener = socket(AF_INET, SOCK_STREAM, 0);
	struct connection c;

	assert_int_equal(bind(listener, (struct sockaddr *)&a, sizeof(a)), 0);
	assert_int_equal(listen(listener, 1), 0);
	assert_int_equal(getsockname(listener, (struct sockaddr *)&a, &(socklen_t){sizeof(a)}), 0);
	setfsuid(uid);
	c.client = socket(AF_INET, SOCK_STREAM, 0);
	setfsuid(geteuid());
	assert_int_equal(connect(c.client, (struct sockaddr *)&a, sizeof(a)), 0);
	c.server = accept(listener, NULL, NULL);
	close(listener);
	return c;
}

static void own_client_is_recognized_until_it_closes_its_socket(void **state)
{
	const struct connection c = connect_as(geteuid());

	(void)state;
	assert_true(socket_peer_is_own_user(c.server));
	assert_int_equal(shutdown(c.client, SHUT_WR), 0);
	assert_true(socket_peer_is_own_user(c.server));
	close(c.client);
	assert_false(socket_peer_is_own_user(c.server));
	close(c.server);
}

static void another_user_is_refused_also_after_closing(void **state)
{
	struct connection c;

	(void)state;
	if (geteuid() != 0) {
		print_message("by design: only root can act as another user\n");
		skip();
	}
	c = connect_as(OTHER_UID);
	assert_false(socket_peer_is_own_user(c.server));
	close(c.client);
	assert_false(socket_peer_is_own_user(c.server));
	close(c.server);
}

static void unix_socket_is_recognized_and_other_descriptors_are_not(void **state)
{
	int pair[2];

	(void)state;
	assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, pair), 0);
	assert_true(socket_peer_is_own_user(pair[0]));
	close(pair[0]);
	close(pair[1]);
	assert_false(socket_peer_is_own_user(pair[0]));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(own_client_is_recognized_until_it_closes_its_socket),
	    cmocka_unit_test(another_user_is_refused_also_after_closing),
	    cmocka_unit_test(unix_socket_is_recognized_and_other_descriptors_are_not),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
