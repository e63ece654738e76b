/* jobs_host: applies the heartbeats of hosts, and detects hosts that are silent. */
#include <string.h>
#include <sys/param.h>

#include "base/hash.h"
#include "base/printable.h"
#include "vigil/table/jobs_impl.h"

/* ---- Two machines with the same name */

#define CLASH_PROBLEM "name"
/*
 * This many identity changes within CHANGES_NS indicate a name clash.  A machine that keeps
 * rebooting changes less often.
 */
#define CLASH_CHANGES 4
/* Identity changes within this time are counted together. */
#define CHANGES_NS    (3 * JOBS_MINUTE)
/* A name clash ends after only one machine has reported for this long. */
#define CLASH_NS      (10 * JOBS_MINUTE)

static uint64_t hash_host_identity(const unsigned char boot_id[16], uint64_t source)
{
	return hash_sip(boot_id, &source, sizeof(source));
}

/*
 * Detects that two machines report under the same host name.  A reboot changes the boot id and a
 * new store changes the source, but on a single machine neither ever changes back.  Both values are
 * needed: copies of a disk image differ only in the boot id, and containers only in the source.
 * Two users of the same machine may each report their own store, which is not a clash.
 */
static void detect_name_clash(struct host_entry *host, const struct heartbeat *hb)
{
	const bool is_same_boot = memcmp(host->boot_id, hb->boot_id, sizeof(hb->boot_id)) == 0;

	if (hb->source == 0 || host->source == 0 ||
	    (is_same_boot && (hb->source == host->source || hb->uid != host->uid)))
		return;
	if (hb->received_ns - host->changed_ns > CHANGES_NS) {
		host->changes = 0;
		host->changed_ns = hb->received_ns;
	}
	if (++host->changes >= CLASH_CHANGES ||
	    hash_host_identity(hb->boot_id, hb->source) == host->previous)
		host->clash_ns = hb->received_ns;
	host->previous = hash_host_identity(host->boot_id, host->source);
}

static bool has_name_clash(const struct host_entry *host)
{
	const int64_t age_ns = host->received_ns - host->clash_ns;

	return host->clash_ns != 0 && age_ns >= 0 && age_ns < CLASH_NS;
}

/* ---- Heartbeats */

struct host_problem *host_find_problem(struct host_entry *host, struct span name)
{
	for (uint32_t i = 0; host != NULL && i < host->problem_count; i++)
		if (span_is(span_str(host->problems[i].name), name))
			return &host->problems[i];
	return NULL;
}

struct host_problem *host_find_open_problem(struct host_entry *host, struct span name)
{
	struct host_problem *problem = host_find_problem(host, name);

	return problem != NULL && incident_is_open(&problem->incident) ? problem : NULL;
}

struct host_problem *host_find_or_add_problem(struct host_entry *host, struct span name)
{
	struct host_problem *problem = host_find_problem(host, name);

	if (problem != NULL || host->problem_count == JOBS_HOST_PROBLEMS_MAX)
		return problem;
	problem = &host->problems[host->problem_count++];
	*problem = (struct host_problem){0};
	jobs_copy_text(problem->name, sizeof(problem->name), name);
	return problem;
}

/*
 * Replaces the characters in a problem's name that JSON would escape.  Records are read without
 * unescaping, so the RECORD_NOTIFIED for such a name would never match, and the alert would be
 * repeated.
 */
static void sanitize_problem_name(char *name)
{
	name[printable_replace(name, strlen(name), '?')] = '\0';
	for (char *p = name; *p != '\0'; p++)
		if (*p == '"' || *p == '\\')
			*p = '?';
}

static void replace_host_problems(struct host_entry *host, const struct heartbeat *hb,
                                  bool may_be_at_limit)
{
	for (uint32_t i = 0; i < host->problem_count; i++) {
		struct host_problem *problem = &host->problems[i];
		size_t k = 0;

		while (k < hb->problem_count && strcmp(hb->problems[k].name, problem->name) != 0)
			k++;
		/*
		 * Resolve a problem that the heartbeat no longer lists, but not during a name
		 * clash, when the problem may belong to the other machine.
		 */
		if (k == hb->problem_count && !has_name_clash(host) &&
		    !(may_be_at_limit && strcmp(problem->name, LIMIT_PROBLEM) == 0))
			incident_resolve(&problem->incident, hb->time_ns,
			                 hb->time_ns < host_muted_until(host));
	}
	for (size_t i = 0; i < hb->problem_count; i++) {
		struct host_problem *problem =
		    host_find_or_add_problem(host, span_str(hb->problems[i].name));

		if (problem == NULL)
			return;
		jobs_copy_text(problem->text, sizeof(problem->text),
		               span_str(hb->problems[i].text));
		incident_open(&problem->incident, INCIDENT_LISTED, hb->time_ns, "");
	}
}

static void apply_heartbeat_problems(struct host_entry *host, const struct heartbeat *hb,
                                     bool may_be_at_limit)
{
	struct host_problem problems[JOBS_HOST_PROBLEMS_MAX];
	struct heartbeat plain = *hb;

	plain.problems = problems;
	plain.problem_count = 0;
	if (has_name_clash(host))
		problems[plain.problem_count++] = (struct host_problem){
		    .name = CLASH_PROBLEM,
		    .text = "several machines use this name and hide each other's jobs; "
			    "give each its own host name or VIGIL_HOST"};
	for (size_t i = 0; i < hb->problem_count && plain.problem_count < JOBS_HOST_PROBLEMS_MAX;
	     i++) {
		problems[plain.problem_count] = hb->problems[i];
		sanitize_problem_name(problems[plain.problem_count++].name);
	}
	replace_host_problems(host, &plain, may_be_at_limit);
}

int jobs_apply_heartbeat(struct jobs *j, const struct heartbeat *hb, struct err *e)
{
	struct host_entry *host = jobs_find_or_add_host(j, hb->host, e);
	int64_t jump_ns, before_ns;

	if (host == NULL)
		return -1;
	detect_name_clash(host, hb);
	/*
	 * Each store keeps its own sum of clock jumps, so sums from different sources cannot be
	 * compared.
	 */
	jump_ns = host->time_ns == 0 || hb->source != host->source
	              ? 0
	              : jobs_clamp(hb->jumped_ns - host->jumped_ns, -JOBS_TIME_MAX, JOBS_TIME_MAX);
	/* Time of the host's previous heartbeat, by its new clock. */
	before_ns = host->time_ns + jump_ns;
	host->received_ns = hb->received_ns;
	host->time_ns = hb->time_ns;
	host->boot_ns = hb->boot_ns;
	host->awake_ns = hb->awake_ns;
	memcpy(host->boot_id, hb->boot_id, sizeof(host->boot_id));
	host->downtime_begin_ns = hb->downtime_begin_ns;
	host->downtime_end_ns = hb->downtime_end_ns;
	host->jumped_ns = hb->jumped_ns;
	host->unchecked_since_ns = hb->unchecked_since_ns;
	host->source = hb->source;
	host->uid = hb->uid;
	host->is_copy = hb->is_copy;
	host->is_resyncing = false;
	host->is_current = true;
	jobs_copy_text(host->addresses, sizeof(host->addresses), hb->addresses);
	if (incident_is_open(&host->gone))
		host->returned_ns = hb->received_ns;
	mute_limit(&host->local_mute, hb->time_ns);
	incident_resolve(&host->gone, hb->received_ns, hb->received_ns < host_muted_until(host));
	apply_heartbeat_problems(host, hb, jobs_may_be_at_limit(j, host));
	for (size_t i = jobs_first_index_of_host(j, host); i < j->count && j->jobs[i]->host == host;
	     i++) {
		if (jump_ns != 0)
			job_adjust_for_clock_jump(j->jobs[i], jump_ns, before_ns, hb->time_ns);
		job_clamp_future_times(j->jobs[i], hb->time_ns);
		job_check_late_or_hung(j, j->jobs[i]);
		job_note_incident(j->jobs[i]);
	}
	jobs_place_shared(j);
	return 0;
}

void jobs_begin_resync(struct jobs *j, struct span host)
{
	struct host_entry *entry = jobs_find_host(j, host);

	if (entry != NULL)
		entry->is_resyncing = true;
}

void jobs_set_receipt(struct jobs *j, const char *host, struct span receipt)
{
	struct host_entry *entry = jobs_find_host(j, span_str(host));

	if (entry != NULL)
		jobs_copy_text(entry->receipt, sizeof(entry->receipt), receipt);
}

void jobs_set_own_mute(struct jobs *j, const char *host, int64_t length_ns)
{
	struct host_entry *entry = jobs_find_host(j, span_str(host));

	if (entry != NULL)
		entry->local_mute =
		    (struct mute){length_ns > 0 ? entry->time_ns + length_ns : 0, length_ns};
}

/*
 * Returns true if a silent peer server runs on a host that is muted or has become silent too.  The
 * alert about that host then covers the peer.
 */
static bool is_peer_covered(const struct jobs *j, const struct host_entry *peer, int64_t silence_ns)
{
	struct span name = span_str(peer->name);
	const struct host_entry *host;

	if (!span_take_prefix(&name, RECORD_PEER_PREFIX))
		return false;
	host = jobs_host_of_peer(j, name);
	return host != NULL && (host_is_muted(host) ||
	                        host->received_ns <= MAX(peer->received_ns, host->returned_ns) +
	                                                 MIN(silence_ns, 2 * JOBS_MINUTE));
}

void jobs_tick(struct jobs *j, int64_t now_ns)
{
	const int64_t silence_ns = j->silence_ns != 0 ? j->silence_ns : JOBS_GONE_NS;

	if (now_ns < j->tick_ns || now_ns - j->tick_ns > JOBS_DOWNTIME_NS)
		j->up_since_ns = now_ns;
	j->tick_ns = now_ns;
	mute_limit(&j->mute, now_ns);
	for (size_t i = 0; i < j->host_count; i++) {
		struct host_entry *host = j->hosts[i];
		/*
		 * If our clock was set back, the last heartbeat seems to be in the future and is
		 * not used.
		 */
		bool is_after = host->received_ns > (j->is_local ? 0 : j->up_since_ns) &&
		                host->received_ns <= now_ns;
		int64_t silent_since_ns = is_after ? host->received_ns : j->up_since_ns;

		mute_limit(&host->server_mute, now_ns);
		/*
		 * received_ns is 0 for a host that has sent no heartbeat since the table was lost.
		 */
		if (now_ns - silent_since_ns > silence_ns && !is_peer_covered(j, host, silence_ns))
			incident_open(&host->gone, INCIDENT_GONE,
			              host->received_ns != 0 ? host->received_ns : silent_since_ns,
			              "");
	}
	jobs_place_shared(j);
}
