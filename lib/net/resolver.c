#include "net/resolver.h"

#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/url/host_port.h"
#include "os/wait.h"

/*
 * A name lookup, shared by the caller and the resolver thread.  Whichever releases it last frees
 * it.
 */
struct name_query {
	atomic_int owners;
	int done; /* An eventfd that becomes readable when the result is ready. */
	struct url url;
	char name[URL_HOST_LEN_MAX + 1];
	uint16_t port;
	int count;
	struct httpc_address found[HTTPC_ADDRESSES_MAX];
	struct err why;
};

static void release_name_query(struct name_query *j)
{
	if (atomic_fetch_sub(&j->owners, 1) > 1)
		return;
	close(j->done);
	free(j);
}

static void *run_name_query(void *arg)
{
	struct name_query *j = arg;

	j->count = httpc_resolve(&j->url, 0, j->port, j->found, &j->why);
	(void)eventfd_write(j->done, 1);
	release_name_query(j);
	return NULL;
}

static struct name_query *new_name_query(const struct url *url, size_t host, uint16_t port,
                                         struct err *e)
{
	struct name_query *j = calloc(1, sizeof(*j));

	if (j == NULL) {
		err_set(e, ENOMEM, "out of memory");
		return NULL;
	}
	j->done = eventfd(0, EFD_CLOEXEC);
	if (j->done < 0) {
		err_sys(e, "eventfd");
		free(j);
		return NULL;
	}
	memcpy(j->name, url->host[host].name, strlen(url->host[host].name) + 1);
	j->url = (struct url){
	    .scheme = url->scheme, .hosts = 1, .host = {{j->name, url->host[host].port}}};
	j->port = port;
	atomic_init(&j->owners, 2);
	return j;
}

/*
 * Starts the detached resolver thread with all signals blocked, so that it receives none of the
 * process's signals.
 */
static int start_resolver_thread(struct name_query *j, struct err *e)
{
	pthread_attr_t attr;
	pthread_t thread;
	sigset_t all, before;
	int r;

	sigfillset(&all);
	pthread_attr_init(&attr);
	pthread_attr_setdetachstate(&attr, PTHREAD_CREATE_DETACHED);
	pthread_sigmask(SIG_SETMASK, &all, &before);
	r = pthread_create(&thread, &attr, run_name_query, j);
	pthread_sigmask(SIG_SETMASK, &before, NULL);
	pthread_attr_destroy(&attr);
	return r == 0 ? 0 : err_set(e, r, "start a thread: %s", strerror(r));
}

int resolver_resolve(const struct url *url, size_t host, uint16_t port, int64_t deadline_ns,
                     struct httpc_address ret[HTTPC_ADDRESSES_MAX], struct err *e)
{
	struct name_query *j;
	int count;

	if (url->scheme == URL_UNIX || host_is_numeric(url->host[host].name))
		return httpc_resolve(url, host, port, ret, e);
	j = new_name_query(url, host, port, e);
	if (j == NULL)
		return -1;
	if (start_resolver_thread(j, e) < 0) {
		atomic_store(&j->owners, 1);
		release_name_query(j);
		return -1;
	}
	count = wait_readable(j->done, deadline_ns, e);
	if (count == 0)
		count = err_set(e, ETIMEDOUT, "the DNS lookup timed out");
	else if (count > 0 && j->count < 0)
		count = err_set(e, j->why.code, "%s", j->why.msg);
	else if (count > 0)
		count = j->count;
	if (count > 0)
		memcpy(ret, j->found, sizeof(j->found));
	release_name_query(j);
	return count;
}
