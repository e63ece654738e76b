#include "vigil/schedule/zone_file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "os/file.h"
#include "vigil/run/run_record.h"

#define ZONE_DIR "/usr/share/zoneinfo"

static int read_named_zone(const char *dir, const char *name, struct zone_file *ret, struct err *e)
{
	char path[PATH_MAX];

	if (strlen(name) > RECORD_ZONE_MAX || !zone_is_name(span_str(name)))
		return err_set(e, EINVAL, "expected a time zone name such as Europe/Berlin");
	if (strcmp(name, "localtime") == 0)
		dir = "/etc";
	/* Like the C library, use UTC on a host that has no zone. */
	if (strcmp(name, "UTC") == 0 ||
	    (strcmp(name, "localtime") == 0 && access("/etc/localtime", F_OK) < 0))
		return 0;
	snprintf(path, sizeof(path), "%s/%s", dir != NULL ? dir : ZONE_DIR, name);
	if (file_read(AT_FDCWD, path, ZONE_FILE_MAX, &ret->bytes, e) < 0)
		return err_set(e, EINVAL,
		               "cannot read the time zone '%s': check the name, and that tzdata is "
		               "installed",
		               name);
	if (zone_read(buf_span(&ret->bytes), &ret->zone, e) < 0)
		return err_wrap(e, "'%s'", name);
	return 0;
}

int zone_file_load(struct zone_file *f, const char *dir, const char *name, struct err *e)
{
	struct zone_file loaded = {0};

	if (read_named_zone(dir, name, &loaded, e) < 0) {
		zone_file_done(&loaded);
		return -1;
	}
	zone_file_done(f);
	*f = loaded;
	return 0;
}

void zone_file_done(struct zone_file *f)
{
	buf_done(&f->bytes);
	*f = (struct zone_file){0};
}
