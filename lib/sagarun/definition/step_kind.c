#include "sagarun/definition/step_kind.h"

#include "base/count.h"

#define STEP_KIND_ADDRESS(kind) &(kind),
static const struct step_kind *const kinds[] = {STEP_KINDS(STEP_KIND_ADDRESS)};

#define KINDS COUNT(kinds)

const struct step_kind *step_kind_find(const struct json_member *key, bool for_undo)
{
	for (size_t i = 0; i < KINDS; i++)
		if (json_key_is(key, kinds[i]->name) && (kinds[i]->for_undo || !for_undo))
			return kinds[i];
	return NULL;
}

void step_kind_put_names(struct buf *to, bool for_undo)
{
	const char *before = "";

	for (size_t i = 0; i < KINDS; i++) {
		bool is_last = true;

		if (for_undo && !kinds[i]->for_undo)
			continue;
		for (size_t k = i + 1; k < KINDS; k++)
			is_last &= for_undo && !kinds[k]->for_undo;
		buf_printf(to, "%s'%s'", *before != '\0' && is_last ? " or " : before,
		           kinds[i]->name);
		before = ", ";
	}
}

bool step_has_command_keys(const struct saga_step_def *s)
{
	return saga_command_is_set(&s->check) || saga_command_is_set(&s->undo) ||
	       saga_step_has_lock(s) || s->breaker != NULL || s->rate_name != NULL;
}
