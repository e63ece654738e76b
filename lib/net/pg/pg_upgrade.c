/* pg_upgrade: fills in the template pg_upgrade.sql. */
#include "net/pg/pg_upgrade.h"

#include <stdio.h>
#include <string.h>

/* The text before this line of a part's first file runs only when the part is created. */
#define REPEATABLE_MARK "-- ---- The statements below also run in each upgrade"

extern const char pg_upgrade_sql[];

void pg_fill_placeholder(struct buf *text, const char *name, const char *value)
{
	const char *rest = text->data;
	struct buf result = {0};

	if (text->failed)
		return;
	for (const char *at; (at = strstr(rest, name)) != NULL; rest = at + strlen(name))
		buf_printf(&result, "%.*s%s", (int)(at - rest), rest, value);
	buf_add(&result, rest, strlen(rest) + 1);
	buf_done(text);
	*text = result;
}

bool pg_can_upgrade_schema(const char *schema)
{
	return strpbrk(schema, "\"'$\\\n\r") == NULL;
}

void pg_put_upgrade(struct buf *sql, const char *schema, const char *part, const char *routine,
                    const char *const *files)
{
	struct buf body = {0};
	char revision[12], quoted_schema[72];

	snprintf(revision, sizeof(revision), "%d", PG_REVISION);
	snprintf(quoted_schema, sizeof(quoted_schema), "\"%s\"", schema);
	buf_add_str(&body, strstr(files[0], REPEATABLE_MARK));
	for (size_t i = 1; files[i] != NULL; i++)
		buf_printf(&body, "\n%s", files[i]);
	buf_add_char(&body, '\0');
	buf_add(sql, pg_upgrade_sql, strlen(pg_upgrade_sql) + 1);
	sql->failed |= body.failed;
	pg_fill_placeholder(sql, "@part", part);
	pg_fill_placeholder(sql, "@routine", routine);
	pg_fill_placeholder(sql, "@revision", revision);
	pg_fill_placeholder(sql, "@body", body.data);
	pg_fill_placeholder(sql, "@s", quoted_schema);
	buf_done(&body);
}
