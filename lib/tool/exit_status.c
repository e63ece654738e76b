#include "tool/exit_status.h"

#include <errno.h>
#include <stddef.h>

#include "tool/tool.h"

static const struct error_status common[] = {
    {EINVAL, TOOL_DATA},
    {EBADMSG, TOOL_DATA},
    {EILSEQ, TOOL_DATA},
    {EMSGSIZE, TOOL_DATA},
    {ENOENT, TOOL_NOINPUT},
    {ENOTDIR, TOOL_NOINPUT},
    {EISDIR, TOOL_NOINPUT},
    {ECONNREFUSED, TOOL_UNAVAILABLE},
    {ECONNRESET, TOOL_UNAVAILABLE},
    {EHOSTUNREACH, TOOL_UNAVAILABLE},
    {ENETUNREACH, TOOL_UNAVAILABLE},
    {EEXIST, TOOL_CANTCREAT},
    {EROFS, TOOL_CANTCREAT},
    {EIO, TOOL_IOERR},
    {ENOSPC, TOOL_IOERR},
    {EDQUOT, TOOL_IOERR},
    {EFBIG, TOOL_IOERR},
    {EBADF, TOOL_IOERR},
    {EPIPE, TOOL_IOERR},
    {EAGAIN, TOOL_TEMPFAIL},
    {EBUSY, TOOL_TEMPFAIL},
    {ETIMEDOUT, TOOL_TEMPFAIL},
    {EACCES, TOOL_NOPERM},
    {EPERM, TOOL_NOPERM},
    {EKEYREVOKED, TOOL_NOPERM},
    {EOPNOTSUPP, TOOL_CONFIG},
    {EKEYREJECTED, TOOL_CONFIG},
    {0, TOOL_OSERR},
};

static const struct error_status *statuses; /* The table of the running program. */

/*
 * Returns the status for a code in a table, or 0 if the table leaves the code to the shared table.
 */
static int find_status(const struct error_status *row, int code)
{
	while (row->code != 0 && row->code != code)
		row++;
	return row->status;
}

int error_status(const struct err *e, const struct error_status *own)
{
	int status = own != NULL ? find_status(own, e->code) : 0;

	return status != 0 ? status : find_status(common, e->code);
}

int tool_status_of(const struct err *e)
{
	return error_status(e, statuses);
}

void tool_set_statuses(const struct error_status *own)
{
	statuses = own;
}

void tool_fail(const struct err *e)
{
	tool_die(tool_status_of(e), e);
}
