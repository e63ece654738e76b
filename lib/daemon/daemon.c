#include "daemon/daemon.h"

#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/count.h"

bool daemon_is_local_address(const char *address)
{
	static const char *const prefixes[] = {"unix:", "127.", "[::1]:", "localhost:"};

	for (size_t i = 0; i < COUNT(prefixes); i++)
		if (strncmp(address, prefixes[i], strlen(prefixes[i])) == 0)
			return true;
	return false;
}

void daemon_notify(const char *name, const char *state)
{
	struct sockaddr_un to = {.sun_family = AF_UNIX};
	size_t n = name == NULL ? 0 : strlen(name);
	int fd;

	if (n == 0 || n >= sizeof(to.sun_path))
		return;
	memcpy(to.sun_path, name, n);
	if (name[0] == '@')
		to.sun_path[0] = '\0';
	fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return;
	(void)sendto(fd, state, strlen(state), MSG_NOSIGNAL | MSG_DONTWAIT,
	             (const struct sockaddr *)&to,
	             (socklen_t)(offsetof(struct sockaddr_un, sun_path) + n));
	close(fd);
}
