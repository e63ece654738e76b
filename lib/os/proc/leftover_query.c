#include "os/proc/leftover_query.h"

#include <sys/socket.h>
#include <unistd.h>

#include "os/file.h"
#include "os/linux.h"
#include "os/proc/proc_stat.h"
#include "os/wait.h"

#define REPLY_MS 2000 /* A holder that is suspended does not reply. */

static int open_socket(const char owner[ID_HEX_LEN], bool listens)
{
	struct sockaddr_un at;
	const socklen_t size = linux_abstract_address(&at, "shoal-left-%.*s", ID_HEX_LEN, owner);
	const struct sockaddr *address = (struct sockaddr *)&at;
	int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	if (fd >= 0 && (listens ? bind(fd, address, size) < 0 || listen(fd, SOMAXCONN) < 0
	                        : connect(fd, address, size) < 0))
		file_close_and_clear(&fd);
	return fd;
}

int leftover_listen(const char owner[ID_HEX_LEN])
{
	return open_socket(owner, true);
}

void leftover_reply(int listener, const struct leftover_list *list)
{
	const int fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);

	if (fd >= 0)
		(void)send(fd, list, sizeof(*list), MSG_NOSIGNAL);
	file_close(&io_os, fd);
}

bool leftover_query(const char owner[ID_HEX_LEN], struct leftover_list *ret)
{
	const int fd = open_socket(owner, false);
	struct err ignored;
	const bool has_reply = fd >= 0 &&
	                       wait_readable(fd, wait_deadline_ms(REPLY_MS), &ignored) > 0 &&
	                       wait_read(fd, ret, sizeof(*ret)) == (ssize_t)sizeof(*ret);

	file_close(&io_os, fd);
	return has_reply && ret->count > 0 && ret->count <= LEFTOVER_LIST_MAX;
}

void leftover_put_labels(struct buf *to, const struct leftover_list *list)
{
	char label[PROC_LABEL_SIZE];

	for (unsigned i = 0; i < list->count; i++)
		buf_printf(to, "%s%s", to->len > 0 ? ", " : "",
		           proc_stat_label(list->pid[i], label));
}
