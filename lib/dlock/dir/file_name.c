/* file_name: maps the name of a lock to the name of its file. */
#include <stdio.h>
#include <string.h>

#include "dlock/dir/file_impl.h"

/* The holder's description in the slots contains the real name, even if the file's does not. */
void dir_lock_file_name(char to[FILE_NAME_SIZE], const char *name)
{
	lock_name_stem(to, name);
	memcpy(to + strlen(to), FILE_SUFFIX, sizeof(FILE_SUFFIX));
}

struct side_name dir_lock_side_name(const struct dir_lock *f, const char *prefix,
                                    const char *suffix)
{
	const int stem = (int)(strlen(f->name) - strlen(FILE_SUFFIX));
	struct side_name name;

	snprintf(name.text, sizeof(name.text), "%s%.*s%s", prefix, stem, f->name, suffix);
	return name;
}

bool dir_lock_is_file_of(const char *file, const char *suffix)
{
	return strlen(file) > strlen(suffix) && strlen(file) < FILE_NAME_SIZE &&
	       span_has_suffix(span_str(file), span_str(suffix));
}
