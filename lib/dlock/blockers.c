#include "dlock/blockers.h"

#include "base/json/json.h"
#include "os/proc/leftover_query.h"

bool lock_is_kept_by_leftovers(struct span holders, struct buf *ret)
{
	for (struct span line; span_next_line(&holders, &line);) {
		const struct json_value *owner;
		struct leftover_list list;
		struct json_doc doc;
		struct err ignored;

		if (json_scan(line.p, line.len, &doc, &ignored) < 0 ||
		    (owner = json_find(&doc, "owner")) == NULL || owner->len != ID_HEX_LEN + 2 ||
		    !leftover_query(owner->p + 1, &list))
			return false;
		leftover_put_labels(ret, &list);
	}
	return ret->len > 0;
}
