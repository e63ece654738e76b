#include "tool/progress.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "os/clock.h"
#include "tool/tool.h"

#define FIRST_NS         (1 * CLOCK_NS_PER_SEC)
#define REDRAW_NS        (CLOCK_NS_PER_SEC / 5)
#define LINES_NS         (3 * CLOCK_NS_PER_SEC)
#define CLOCK_CHECK_MASK 255u /* the clock is read at every 256th call */

static struct {
	const char *what, *unit;
	uint64_t total, count;
	bool on, shown, prints_lines;
	uint32_t calls;
	int64_t next_ns;
} work;

static void draw_line(const char *text)
{
	if (write(STDERR_FILENO, text, strlen(text)) < 0)
		work.on = false; /* Stop drawing after a write error. */
}

void progress_begin(const char *what, const char *unit, uint64_t total)
{
	work.what = what;
	work.unit = unit;
	work.total = total;
	work.count = 0;
	work.prints_lines = false;
	work.on = tool_is_terminal(STDERR_FILENO);
	work.next_ns = clock_mono_ns() + FIRST_NS;
}

void progress_begin_lines(const char *what, const char *unit, uint64_t total)
{
	progress_begin(what, unit, total);
	work.prints_lines = true;
	work.next_ns = clock_mono_ns() + LINES_NS;
}

int64_t progress_due_ns(void)
{
	return work.on ? work.next_ns : INT64_MAX;
}

bool progress_is_due(void)
{
	return work.on && clock_mono_ns() >= work.next_ns;
}

void progress_show(const char *text)
{
	char line[200];

	work.next_ns = clock_mono_ns() + (work.prints_lines ? LINES_NS : REDRAW_NS);
	work.shown = !work.prints_lines;
	snprintf(line, sizeof(line), "%s%s: %s: %s%s", work.shown ? "\r\033[K" : "", tool_name(),
	         work.what, text, work.shown ? "" : "\n");
	draw_line(line);
}

void progress_at(uint64_t done)
{
	char text[120];

	if (!work.on || (work.calls++ & CLOCK_CHECK_MASK) != 0 || !progress_is_due())
		return;
	if (work.total > 0)
		snprintf(text, sizeof(text), "%ju of %ju %s, %u%%", (uintmax_t)done,
		         (uintmax_t)work.total, work.unit,
		         (unsigned)((double)done / (double)work.total * 100));
	else
		snprintf(text, sizeof(text), "%ju %s", (uintmax_t)done, work.unit);
	progress_show(text);
}

void progress_step(uint64_t done)
{
	work.calls = 0;
	progress_at(done);
}

void progress_count(void)
{
	progress_step(++work.count);
}

void progress_clear(void)
{
	if (work.shown)
		draw_line("\r\033[K");
	work.shown = false;
}
