#include "net/client/httpc_cluster.h"

#include <errno.h>
#include <string.h>

#include "base/buf.h"
#include "os/clock.h"

struct span httpc_cluster_expected(const struct httpc_cluster *k)
{
	if (k->id[0] != '\0')
		return span_str(k->id);
	return k->wanted != NULL ? span_str(k->wanted) : (struct span){NULL, 0};
}

static bool is_wanted_cluster(const struct httpc_cluster *k,
                              const struct httpc_host_cluster *reported)
{
	return k->wanted == NULL || strcmp(k->wanted, reported->id) == 0 ||
	       strcmp(k->wanted, reported->name) == 0;
}

void httpc_cluster_record_other(struct httpc_cluster *k)
{
	k->last_other_ns = clock_mono_ns();
	if (k->first_other_ns == 0)
		k->first_other_ns = k->last_other_ns;
}

int httpc_cluster_check_reply(struct httpc_cluster *k, const struct http_in *reply, struct err *e)
{
	struct httpc_host_cluster reported;

	httpc_host_cluster_read(&reported, reply);
	if (reported.id[0] == '\0') {
		/*
		 * A node that has not joined a cluster yet sends "none".  Accept its reply, because
		 * such a node cannot execute anything.
		 */
		if (k->wanted == NULL || http_in_header(reply, "X-Raftd-Cluster").p != NULL)
			return 0;
		return err_set(e, EXDEV, "does not say which cluster it belongs to; expected '%s'",
		               k->wanted);
	}
	if (!is_wanted_cluster(k, &reported))
		return err_set(e, EXDEV, "belongs to cluster %s%s%s, not '%s'", reported.id,
		               reported.name[0] != '\0' ? " " : "", reported.name, k->wanted);
	if (k->id[0] == '\0')
		memcpy(k->id, reported.id, sizeof(k->id));
	if (strcmp(k->id, reported.id) != 0) {
		httpc_cluster_record_other(k);
		return err_set(e, EXDEV, "belongs to cluster %s, not %s, which replied first",
		               reported.id, k->id);
	}
	k->first_other_ns = k->last_other_ns = 0;
	return 0;
}

int httpc_cluster_compare(struct httpc_cluster *k, const char *host,
                          const struct httpc_host_cluster *reported, size_t count, struct err *e)
{
	struct buf text = {0};
	bool differ = false;

	if (k->id[0] != '\0')
		buf_printf(&text, "'%s' belongs to %s", host, k->id);
	for (size_t i = 0; i < count; i++) {
		/*
		 * After a failover, the host that replied is also among the probed hosts.  Skip
		 * that duplicate.
		 */
		if (reported[i].id[0] == '\0' || !is_wanted_cluster(k, &reported[i]) ||
		    (strcmp(reported[i].host, host) == 0 && strcmp(reported[i].id, k->id) == 0))
			continue;
		if (k->id[0] == '\0')
			memcpy(k->id, reported[i].id, sizeof(k->id));
		differ |= strcmp(k->id, reported[i].id) != 0;
		buf_printf(&text, "%s'%s' %s %s", text.len > 0 ? ", " : "", reported[i].host,
		           text.len > 0 ? "to" : "belongs to", reported[i].id);
	}
	if (differ) {
		k->id[0] = '\0';
		(void)err_set(e, EXDEV,
		              "two clusters replied, and one of them may have lost its data "
		              "directory: %.*s; see raftctl doctor",
		              (int)text.len, text.len > 0 ? text.data : "");
	}
	buf_done(&text);
	return differ ? -1 : 0;
}
