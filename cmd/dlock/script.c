#include "script.h"

#include <unistd.h>

#include "ci_job.h"
#include "os/proc/background.h"
#include "os/proc/detached.h"
#include "tool/out.h"
#include "tool/report/eval.h"

void script_report_acquired(const struct dlock_job *job, const char *const *env)
{
	struct buf code = {0};
	struct err e;

	job_notice_admitted();
	if (job->job_env_file != NULL) {
		ci_job_export(job->job_env_file, env);
		/* The runner would wait for this stream before it ends the step. */
		(void)detached_drop_stream(STDERR_FILENO);
	} else {
		background_leave_stderr_pipe(job->pid);
		for (; *env != NULL; env++)
			eval_put_variable(&code, *env);
		eval_put_end(&code);
	}
	out_check_memory(&code);
	tool_write(code.data, code.len);
	buf_done(&code);
	tool_write("", 1);
	tool_flush();
	if (background_detach(&e) < 0)
		tool_die(TOOL_OSERR, &e);
}
