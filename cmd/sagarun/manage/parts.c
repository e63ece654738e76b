#include "manage/parts.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "job/lend.h"

void begin_own_saga(struct saga_store *p, struct saga_journal *j, struct saga_record begun)
{
	char job[SAGA_ID_MAX + 1] = "", json[SAGA_ID_MAX + 3];
	struct err e;

	/* An inner saga of the job's definition is undone by its step. */
	if (j->worker == NULL && getenv("SAGA_ID") != NULL)
		find_enclosing_job(p->log, job);
	snprintf(json, sizeof(json), "\"%s\"", job);
	begun.parent = span_str(job[0] != '\0' ? json : "");
	if (trust_begin_saga(p, j, &begun, &e) >= 0)
		return;
	if (e.code == EBADMSG)
		tool_usage("%s", e.msg);
	tool_fail(&e);
}
