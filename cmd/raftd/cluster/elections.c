#include "elections.h"

#include "base/json/json_out.h"
#include "members.h"

void elections_record(struct elections *all, const struct election *e)
{
	all->last[all->count++ % ELECTIONS_MAX] = *e;
}

/*
 * Returns the name of an election's leader.  The current configuration is preferred, because the
 * name may not have been in the log at the time of the election.
 */
static const char *election_leader_name(const struct election *e, const struct members *m)
{
	for (size_t i = 0; i < m->count; i++)
		if (m->member[i].node == e->leader)
			return m->member[i].name;
	return e->name;
}

void elections_put_json(struct buf *to, const struct elections *all, const struct members *m)
{
	uint64_t oldest = all->count > ELECTIONS_MAX ? all->count - ELECTIONS_MAX : 0;

	buf_add_char(to, '[');
	for (uint64_t i = all->count; i-- > oldest;) {
		const struct election *e = &all->last[i % ELECTIONS_MAX];
		char uuid[37] = "";

		buf_add_str(to, i + 1 < all->count ? ",{" : "{");
		json_add_time(to, "Time", e->at_ns);
		json_add_u64_string(to, "Term", e->term);
		if (e->leader != 0)
			members_put_uuid(uuid, e->leader);
		json_add_str(to, "Leader", uuid);
		json_add_str(to, "LeaderName", election_leader_name(e, m));
		buf_add_char(to, '}');
	}
	buf_add_char(to, ']');
}
