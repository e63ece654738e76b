#include "tool/env_duration.h"

#include "base/text.h"
#include "tool/opt.h"
#include "tool/tool.h"

int64_t env_duration_ns(const char *name)
{
	const char *text = tool_env(name);
	struct err ignored;
	uint64_t ns;

	if (text == NULL)
		return 0;
	if (text_duration_ns(text, &ns, &ignored) == 0 && ns <= OPT_DURATION_MAX_NS)
		return (int64_t)ns;
	tool_warn("%s is ignored, because '%s' is not a duration such as 4h", name, text);
	return 0;
}
