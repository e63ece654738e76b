/* pivot: the verb `pivot`, after which a script is no longer rolled back. */
#include "script/channel.h"
#include "script/script.h"
#include "verbs/verbs.h"

int sagarun_pivot(struct opts *o)
{
	const struct saga_record r = {
	    .kind = SAGA_ADDED_STEP,
	    .definition = span_str("{\"id\":\"pivot\",\"wait\":{\"for\":0},\"pivot\":true}")};
	struct saga_script s = {.own_step = "pivot"};

	channel_join();
	(void)next_verb_option(o);
	opts_need(o, 0, 0, NULL);
	script_open_from_env(&s, false);
	if (!s.journal.saga->pivot_done && script_report_omitted_step(&s))
		tool_exit(STATUS_CONFLICT);
	while (saga_def_find_step(s.journal.def, span_str("pivot")) == SAGA_NO_STEP) {
		script_require_open(&s, "pivot");
		script_try_to_write(&s, r);
	}
	if (s.journal.saga->state == SAGA_FORWARD)
		(void)script_continue_saga(&s);
	return script_close(&s, s.journal.saga->pivot_done ? TOOL_OK : STATUS_STUCK);
}
