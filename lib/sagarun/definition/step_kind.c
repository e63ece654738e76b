#include "sagarun/definition/step_kind.h"

#include "base/count.h"

static const struct step_kind *const kinds[] = {&step_command, &step_http, &step_saga, &step_wait};

const struct step_kind *step_kind_find(const struct json_member *key, bool for_undo)
{
	for (size_t i = 0; i < COUNT(kinds); i++)
		if (json_key_is(key, kinds[i]->name) && (kinds[i]->for_undo || !for_undo))
			return kinds[i];
	return NULL;
}

bool step_has_command_keys(const struct saga_step_def *s)
{
	return saga_command_is_set(&s->check) || saga_command_is_set(&s->undo) ||
	       saga_step_has_lock(s) || s->breaker != NULL || s->rate_name != NULL;
}
