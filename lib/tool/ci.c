#include "tool/ci.h"

#include <string.h>
#include <strings.h>

#include "base/count.h"
#include "tool/tool.h"

bool ci_is_job(void)
{
	/* Azure Pipelines and older versions of Jenkins do not set CI. */
	static const char *const names[] = {"CI", "GITHUB_ACTIONS", "TF_BUILD", "JENKINS_URL",
	                                    "KUBERNETES_SERVICE_HOST"};

	for (size_t i = 0; i < COUNT(names); i++) {
		const char *value = tool_env(names[i]);

		if (value != NULL && strcasecmp(value, "false") != 0 && strcmp(value, "0") != 0)
			return true;
	}
	return false;
}

void ci_put_job_url(struct buf *to)
{
	static const char *const names[] = {"CI_JOB_URL", "BUILD_URL", "BUILDKITE_BUILD_URL",
	                                    "CIRCLE_BUILD_URL"};
	const char *server = tool_env("GITHUB_SERVER_URL"), *run = tool_env("GITHUB_RUN_ID");
	const char *repository = tool_env("GITHUB_REPOSITORY");
	const size_t before = to->len;

	if (server != NULL && repository != NULL && run != NULL)
		buf_printf(to, "%s/%s/actions/runs/%s", server, repository, run);
	for (size_t i = 0; to->len == before && i < COUNT(names); i++)
		if (tool_env(names[i]) != NULL)
			buf_add_str(to, tool_env(names[i]));
}
