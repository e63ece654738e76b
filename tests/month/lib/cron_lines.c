#include "cron_lines.h"

#include <ctype.h>
#include <dirent.h>
#include <error.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define BLANKS     " \t"
#define NAME_CHARS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-"

static char *next_word(char **rest)
{
	char *word = strsep(rest, BLANKS);

	if (*rest == NULL)
		error(1, 0, "a crontab line ends after '%s'", word);
	*rest += strspn(*rest, BLANKS);
	return word;
}

/* Parses a list such as "1,10-20/5". */
static uint64_t parse_field(char *text, enum cron_column field)
{
	static const long least[CRON_FIELDS] = {0, 0, 1, 1, 0};
	static const long most[CRON_FIELDS] = {59, 23, 31, 12, 7};
	uint64_t values = 0;

	for (char *at; (at = strsep(&text, ",")) != NULL;) {
		long from = least[field], to = most[field], step = 1;

		if (*at == '*')
			at++;
		else
			from = to = strtol(at, &at, 10);
		if (*at == '-')
			to = strtol(at + 1, &at, 10);
		if (*at == '/')
			step = strtol(at + 1, &at, 10);
		if (*at != '\0' || from < least[field] || to > most[field] || step < 1)
			error(1, 0, "field %d of a crontab line is invalid at '%s'", field + 1, at);
		for (long value = from; value <= to; value += step)
			values |= UINT64_C(1) << (field == CRON_WEEKDAY ? value % 7 : value);
	}
	return values;
}

/*
 * Splits a cron command in place at its first unescaped %, into the command and its input.  The
 * input gets a final newline, for which the caller leaves room.
 */
static void split_command(char *text, struct cron_line *line)
{
	char *to = text;

	line->command = text;
	line->input = NULL;
	for (const char *at = text; *at != '\0'; at++) {
		if (*at == '\\' && (at[1] == '%' || (at[1] == '\\' && line->input == NULL))) {
			*to++ = *++at;
		} else if (*at != '%') {
			*to++ = *at;
		} else if (line->input != NULL) {
			*to++ = '\n';
		} else {
			*to++ = '\0';
			line->input = to;
		}
	}
	if (line->input != NULL && to > line->input && to[-1] != '\n')
		*to++ = '\n';
	*to = '\0';
	if (line->input == NULL)
		line->input = "";
}

static void parse_job(char *text, const char *owner, struct cron_line *line)
{
	for (enum cron_column field = 0; field < CRON_FIELDS; field++) {
		line->is_star[field] = *text == '*';
		line->values[field] = parse_field(next_word(&text), field);
	}
	line->user = owner != NULL ? owner : next_word(&text);
	split_command(text, line);
}

/* owner is NULL for a system table, which names the user in each line. */
static void read_table(const char *path, const char *owner, cron_line_fn *fn, void *arg)
{
	char settings[CRON_SETTINGS_MAX][CRON_LINE_MAX + 1];
	char text[CRON_LINE_MAX + 1];
	struct cron_line line = {0};
	FILE *f = fopen(path, "re");

	while (f != NULL && fgets(text, CRON_LINE_MAX, f) != NULL) {
		char *start = text + strspn(text, BLANKS);

		start[strcspn(start, "\n")] = '\0';
		if (*start == '\0' || *start == '#')
			continue;
		if (!isalpha((unsigned char)*start)) {
			parse_job(start, owner, &line);
			fn(&line, arg);
		} else if (line.setting_count < CRON_SETTINGS_MAX) {
			snprintf(settings[line.setting_count], sizeof(settings[0]), "%s", start);
			line.settings[line.setting_count] = settings[line.setting_count];
			line.setting_count++;
		} else {
			error(1, 0, "'%s' has too many settings", path);
		}
	}
	if (f != NULL)
		fclose(f);
}

static void read_directory(const char *path, bool is_spool, cron_line_fn *fn, void *arg)
{
	DIR *dir = opendir(path);
	const struct dirent *entry;
	char file[512];

	if (dir == NULL)
		return;
	while ((entry = readdir(dir)) != NULL) {
		if (entry->d_name[strspn(entry->d_name, NAME_CHARS)] != '\0')
			continue;
		snprintf(file, sizeof(file), "%s/%s", path, entry->d_name);
		read_table(file, is_spool ? entry->d_name : NULL, fn, arg);
	}
	closedir(dir);
}

void cron_lines_each(cron_line_fn *fn, void *arg)
{
	read_table("/etc/crontab", NULL, fn, arg);
	read_directory("/etc/cron.d", false, fn, arg);
	read_directory("/var/spool/cron/crontabs", true, fn, arg);
}

static bool has_value(const struct cron_line *line, enum cron_column field, int value)
{
	return (line->values[field] >> value & 1) != 0;
}

bool cron_line_is_due(const struct cron_line *line, int64_t local_minute)
{
	const time_t seconds = local_minute * 60;
	bool day, weekday;
	struct tm t;

	gmtime_r(&seconds, &t);
	if (!has_value(line, CRON_MINUTE, t.tm_min) || !has_value(line, CRON_HOUR, t.tm_hour) ||
	    !has_value(line, CRON_MONTH, t.tm_mon + 1))
		return false;
	day = has_value(line, CRON_DAY, t.tm_mday);
	weekday = has_value(line, CRON_WEEKDAY, t.tm_wday);
	if (line->is_star[CRON_DAY] || line->is_star[CRON_WEEKDAY])
		return day && weekday;
	return day || weekday;
}
