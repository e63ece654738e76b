/*
 * jobs_node: makes the problems of a raftd member or ring node part of the incident of its host.
 *
 * Other hosts find such a problem minutes before the node's host counts as gone, and still list it
 * for minutes after that host has returned.  All times here are by our own clock.
 */
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "vigil/table/jobs_impl.h"

static struct span strip_node_port(struct span word)
{
	if (!span_has_prefix(word, span_str("[")))
		return span_cut(&word, ':');
	(void)span_take(&word, 1);
	return span_cut(&word, ']');
}

static bool host_has_address(const struct host_entry *host, struct span address)
{
	for (struct span rest = span_str(host->addresses); rest.len > 0;)
		if (span_is(span_cut(&rest, ' '), address))
			return true;
	return false;
}

/* Either name may lack its domain. */
static bool host_has_name(const struct host_entry *host, struct span name)
{
	struct span own = span_str(host->name), other = name;

	return span_is(own, name) || span_is(span_cut(&other, '.'), own) ||
	       span_is(span_cut(&own, '.'), name);
}

/* An address may have passed to a new host, so the host that reported last is chosen. */
static const struct host_entry *find_node_host(const struct jobs *j, const char *node,
                                               bool (*matches)(const struct host_entry *,
                                                               struct span))
{
	const struct host_entry *found = NULL;
	int64_t newest_ns = INT64_MIN;

	for (struct span rest = span_str(node); rest.len > 0;) {
		const struct span word = strip_node_port(span_cut(&rest, ' '));

		for (size_t i = 0; i < j->host_count; i++)
			if (matches(j->hosts[i], word) && j->hosts[i]->received_ns > newest_ns) {
				found = j->hosts[i];
				newest_ns = found->received_ns;
			}
	}
	return found;
}

const struct host_entry *jobs_host_of_node(const struct jobs *j, const char *node)
{
	const struct host_entry *host = find_node_host(j, node, host_has_address);

	return host != NULL ? host : find_node_host(j, node, host_has_name);
}

/* record_make_server_name() has replaced the colons of an IPv6 address with hyphens. */
const struct host_entry *jobs_host_of_peer(const struct jobs *j, struct span name)
{
	char words[2 * RECORD_HOST_MAX + 4];

	snprintf(words, sizeof(words), "%.*s [%.*s]", (int)name.len, name.p, (int)name.len, name.p);
	for (char *p = strchr(words, '['); (p = strchr(p, '-')) != NULL;)
		*p = ':';
	return jobs_host_of_node(j, words);
}

const struct host_entry *incident_node_host(const struct incident_ref *ref)
{
	const struct jobs *j = ref->host->table;

	return ref->problem == NULL || j->is_local ? NULL
	                                           : jobs_host_of_node(j, ref->problem->node);
}

static int64_t to_own_clock(const struct host_entry *host, int64_t time_ns)
{
	return time_ns + host->received_ns - host->time_ns;
}

/* Returns when the host's last mute or absence ends. */
static int64_t host_excused_until(const struct host_entry *host)
{
	return incident_is_open(&host->gone) ? JOBS_TIME_MAX
	                                     : MAX(host_muted_until(host), host->returned_ns);
}

static int64_t last_listed_ns(const struct incident_ref *ref)
{
	return to_own_clock(ref->host, ref->job->end_ns - ref->job->took_ns);
}

static int64_t node_margin_ns(const struct jobs *j)
{
	return j->silence_ns != 0 ? MIN(j->silence_ns, JOBS_MINUTE) : JOBS_MINUTE;
}

/* `shoal fleet retire` removes a host from the table shortly before it removes the host's nodes. */
static int64_t retired_until(const struct jobs *j)
{
	return j->removed_ns != 0 ? j->removed_ns + node_margin_ns(j) : 0;
}

bool incident_may_be_stale(const struct incident_ref *ref)
{
	const struct jobs *j = ref->host->table;
	const struct job_problem *p = ref->problem;

	if (p == NULL || j->is_local || (*p->node == '\0' && *p->scope == '\0'))
		return false;
	return last_listed_ns(ref) < MAX(j->up_since_ns, ref->host->returned_ns) ||
	       (*p->node != '\0' && last_listed_ns(ref) < retired_until(j));
}

bool incident_was_part_of_host(const struct incident_ref *ref)
{
	const struct jobs *j = ref->host->table;
	const struct host_entry *host = incident_node_host(ref);
	const int64_t since_ns = to_own_clock(ref->host, ref->incident->since_ns);

	if (ref->problem == NULL || *ref->problem->node == '\0' || j->is_local)
		return false;
	return since_ns < MAX(j->up_since_ns, retired_until(j)) ||
	       (host != NULL && since_ns < host_excused_until(host));
}

bool incident_waits_for_host(const struct incident_ref *ref, const struct host_entry *host)
{
	const struct jobs *j = host->table;
	const int64_t silence_ns = j->silence_ns != 0 ? j->silence_ns : JOBS_GONE_NS;
	/* A host that shuts down may report once more after its daemons have stopped. */
	const int64_t margin_ns = node_margin_ns(j);
	const int64_t excused_ns = host_excused_until(host);
	int64_t from_ns = to_own_clock(ref->host, ref->incident->since_ns);

	if (last_listed_ns(ref) < excused_ns + margin_ns)
		return true;
	from_ns = MAX(from_ns, j->up_since_ns) + margin_ns;
	return host->received_ns <= from_ns && j->tick_ns <= from_ns + silence_ns;
}
