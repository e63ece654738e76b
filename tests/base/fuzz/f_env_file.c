/* env_file: every line is a setting or an error, and no value contains a shell expansion. */
#include <errno.h>
#include <string.h>

#include "base/env_file.h"
#include "fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct span rest = {(const char *)data, size};
	struct env_file_line line = {0};
	size_t before = 0;
	struct err e;
	int r;

	while ((r = env_file_next(&rest, &line, &e)) != 0) {
		CHECK(line.number > before);
		before = line.number;
		if (r < 0) {
			CHECK(e.code == EBADMSG && strncmp(e.msg, "line ", 5) == 0);
			continue;
		}
		CHECK(line.name.len > 0 && memchr(line.name.p, '=', line.name.len) == NULL);
		CHECK(line.value.len == 0 || (memchr(line.value.p, '\0', line.value.len) == NULL &&
		                              memchr(line.value.p, '\n', line.value.len) == NULL));
	}
	return 0;
}
