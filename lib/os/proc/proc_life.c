#include "os/proc/proc_life.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "os/clock.h"
#include "os/proc/proc_stat.h"

/*
 * Writes the prefix "BOOT:NAMESPACE:", which identifies where a pid is valid.  Returns its length,
 * or -1 on error.
 */
static int put_pid_scope(char ret[PROC_LIFE_MAX], struct err *e)
{
	unsigned char boot[CLOCK_BOOT_ID_SIZE];
	struct stat st;
	int at = 0;

	if (clock_boot_id(boot, e) < 0)
		return -1;
	if (stat("/proc/self/ns/pid", &st) < 0)
		return err_sys(e, "stat '/proc/self/ns/pid'");
	for (size_t i = 0; i < sizeof(boot); i++)
		at += snprintf(ret + at, PROC_LIFE_MAX - (size_t)at, "%02x", boot[i]);
	at += snprintf(ret + at, PROC_LIFE_MAX - (size_t)at, ":%ju:", (uintmax_t)st.st_ino);
	return at;
}

int proc_life_name(pid_t pid, char ret[PROC_LIFE_MAX], struct err *e)
{
	char stat[PROC_STAT_MAX];
	int at = put_pid_scope(ret, e);

	if (at < 0)
		return -1;
	proc_stat_read(pid, stat);
	if (*proc_stat_field(stat, PROC_STAT_START) == '\0' ||
	    *proc_stat_field(stat, PROC_STAT_STATE) == 'Z')
		return err_set(e, ESRCH, "there is no process %d", (int)pid);
	snprintf(ret + at, PROC_LIFE_MAX - (size_t)at, "%d:%ju", (int)pid,
	         (uintmax_t)proc_stat_number(stat, PROC_STAT_START));
	return 0;
}

enum proc_life proc_life_check(const char *name)
{
	const char *space = strchr(name, ':');
	const char *number = space != NULL ? strchr(space + 1, ':') : NULL;
	char now[PROC_LIFE_MAX];
	struct err e;
	int len = put_pid_scope(now, &e);

	if (number == NULL || len < 0)
		return PROC_IS_HIDDEN;
	if (strncmp(name, now, (size_t)(space + 1 - name)) != 0)
		return PROC_HAS_ENDED; /* the machine has restarted since */
	if (strncmp(name, now, (size_t)len) != 0)
		return PROC_IS_HIDDEN;
	if (proc_life_name((pid_t)strtol(number + 1, NULL, 10), now, &e) < 0)
		return e.code == ESRCH ? PROC_HAS_ENDED : PROC_IS_HIDDEN;
	return strcmp(name, now) == 0 ? PROC_LIVES : PROC_HAS_ENDED;
}
