/* metric: the textfile directory and the error messages of the verbs that access a metric. */
#include "tally.h"
#include "tool/control_chars.h"

const char *textfile_dir(const char *given)
{
	return given != NULL ? given : location_env("TALLY_TEXTFILE");
}

void die_metric_error(const char *name, const struct err *e)
{
	if (e->code == SERIES_MISMATCH || e->code == SERIES_DAMAGED)
		tool_dief(tool_status_of(e), "'%s': %s; run 'tally rm %s' to reset the metric",
		          name, e->msg, name);
	tool_dief(tool_status_of(e), "'%s': %s", name, e->msg);
}
