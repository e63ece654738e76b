#include "toy_tool.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "os/clock.h"
#include "tool/opt.h"
#include "tool/progress.h"
#include "tool/store/location.h"

static const struct opt toy_options[] = {
    {'s', "store", "URL", "dir", "the store"},
    {'q', "quiet", NULL, NULL, "say nothing that isn't [an] error: ever"},
    {0},
};

static const struct opt add_options[] = {
    {'t', "type", "TYPE", NULL, "type of what is added"},
    {'x', "expect", "VERSION", "any none exists", "expected version"},
    {'n', "count", "N", NULL, "how many"},
    {OPT_LONG + 1, "each", NULL, NULL, "commit every line"},
    {OPT_LONG + 2, "once", "[SLOT]", NULL, "only once"},
    {OPT_LONG + 3, "wait", "DURATION", NULL, "how long to wait"},
    {OPT_LONG + 4, "size", "SIZE", NULL, "how large"},
    {OPT_LONG + 5, "a-name-that-needs-its-own-line", "VALUE", "file", "long"},
    {OPT_LONG + 6, "secret", NULL, NULL, NULL},
    {0},
};

static const struct opt wrap_options[] = {
    {'e', "evolve", "PROGRAM", "command", "program that folds"},
    {'0', NULL, NULL, NULL, "names end with NUL"},
    {0},
};

static const struct opt pick_options[] = {
    {OPT_LONG + 1, "like", "NAME", "@odd", "another name"},
    {0},
};

static void show_option(const struct opts *o, int id)
{
	if (id >= OPT_LONG)
		tool_printf("%d", id - OPT_LONG);
	else
		tool_printf("%c", id);
	tool_printf("=%s\n", o->arg != NULL ? o->arg : "");
}

static void show_rest(const struct opts *o)
{
	for (int i = 0; i < o->operand_count; i++)
		tool_printf("operand %s\n", o->operands[i]);
	for (int i = 0; i < o->command_count; i++)
		tool_printf("command %s\n", o->command[i]);
}

static int add_run(struct opts *o)
{
	for (int id; (id = opts_next(o)) != -1;)
		switch (id) {
		case 'n':
			tool_printf("count %ju\n", (uintmax_t)opts_u64(o, 1, 1000));
			break;
		case OPT_LONG + 3:
			tool_printf("wait %jd\n", (intmax_t)opts_duration_ns(o));
			break;
		case OPT_LONG + 4:
			tool_printf("size %ju\n", (uintmax_t)opts_size(o, 1, 1 << 20));
			break;
		case 'x':
			if (strcmp(o->arg, "never") == 0)
				opts_bad(o, "'%s' is no version", o->arg);
			show_option(o, id);
			break;
		default:
			show_option(o, id);
		}
	opts_need(o, 1, 3, "STREAM");
	show_rest(o);
	return TOOL_OK;
}

static int show_run(struct opts *o)
{
	for (int id; (id = opts_next(o)) != -1;)
		show_option(o, id);
	show_rest(o);
	return TOOL_NO;
}

/*
 * Reports progress at 70 of 100 steps for over a second, then prints a warning.  Progress is
 * reported at least once after that second, however rarely the process is scheduled.
 */
static void show_slow_progress(void)
{
	int64_t end = clock_mono_ns() + CLOCK_NS_PER_SEC * 5 / 4;
	int64_t now;

	progress_begin("work", "steps", 100);
	do {
		now = clock_mono_ns();
		for (int i = 0; i < 1000; i++)
			progress_at(70);
		poll(NULL, 0, 1);
	} while (now < end);
	tool_warn("said");
}

/* Implements `toy misc store URL`, which finds a store that may be a directory or a daemon. */
static void show_store(const char *given)
{
	static const struct store_rules rules = {.variable = "TOY_STORE",
	                                         .url = "unix:toy.sock",
	                                         .kinds = STORE_DIR | STORE_DAEMON,
	                                         .param = "cluster"};
	struct store_target t;

	store_target_find(&t, &rules, given);
	tool_printf("%s %s%s\n", url_scheme_name(t.url.scheme), t.text,
	            t.is_default ? " default" : "");
	store_target_done(&t);
}

/* Implements `toy misc WHAT`, which exercises the parts of tool.h that are not about options. */
static int misc_run(struct opts *o)
{
	struct err e = {EIO, "reading\tof 'x'\nfailed"};
	struct buf b = {0};
	const char *what;

	while (opts_next(o) != -1)
		;
	opts_need(o, 1, 2, "WHAT");
	what = o->operands[0];
	if (strcmp(what, "die") == 0) {
		tool_print("printed before\n");
		tool_fail(&e);
	} else if (strcmp(what, "signal") == 0) {
		tool_print("printed before\n");
		tool_die_by_signal(SIGTERM);
	} else if (strcmp(what, "lots") == 0) {
		for (long i = strtol(o->operands[1], NULL, 10); i > 0; i--)
			tool_printf("%ld\n", i);
	} else if (strcmp(what, "huge") == 0) {
		size_t n = (size_t)1 << 20;
		char *p = tool_alloc(n, 1);

		memset(p, 'x', n);
		tool_print("<");
		tool_write(p, n);
		tool_print(">");
		free(p);
	} else if (strcmp(what, "read") == 0) {
		char c;

		if (read(STDIN_FILENO, &c, 1) < 0) {
			err_sys(&e, "read standard input");
			tool_fail(&e);
		}
	} else if (strcmp(what, "state") == 0) {
		if (tool_state_dir("toy", &b, &e) < 0 || tool_make_parents(b.data, &e) < 0)
			tool_die(TOOL_CONFIG, &e);
		tool_printf("%s\n", b.data);
	} else if (strcmp(what, "warn") == 0) {
		tool_warn("%s", o->operands[1]);
		tool_stderr_line("{\"a\":\"\t\"}", 9);
	} else if (strcmp(what, "progress") == 0) {
		show_slow_progress();
	} else if (strcmp(what, "store") == 0) {
		show_store(o->operands[1]);
	} else if (strcmp(what, "terminal") == 0) {
		tool_printf("%d %d\n", tool_is_terminal(1), tool_has_colour(1));
	}
	buf_done(&b);
	return TOOL_OK;
}

/*
 * Implements `toy odd [PREFIX]`, which lists NUL-terminated names with characters that are special
 * to a shell.  `toy odd late` hangs, like an unreachable store.
 */
static int odd_run(struct opts *o)
{
	static const char *const names[] = {TOY_ODD_NAMES, "folder/"};
	const char *prefix;

	while (opts_next(o) != -1)
		;
	prefix = o->operand_count > 0 ? o->operands[0] : "";
	if (strcmp(prefix, "late") == 0) {
		tool_write("late", sizeof("late"));
		tool_flush();
		tool_warn("is this said?");
		poll(NULL, 0, -1);
	}
	for (size_t i = 0; i < sizeof(names) / sizeof(*names); i++)
		if (strncmp(names[i], prefix, strlen(prefix)) == 0)
			tool_write(names[i], strlen(names[i]) + 1);
	return TOOL_OK;
}

/* Implements `toy where`, which prints the selected store as a name to complete. */
static int where_run(struct opts *o)
{
	const char *store = getenv("TOY_STORE");

	while (opts_next(o) != -1)
		store = o->arg;
	tool_printf("{\"store\":\"%s\"}\n", store != NULL ? store : "none");
	return TOOL_OK;
}

static const struct verb toy_verbs[] = {
    {"add", add_run, "STREAM [-t TYPE] [FILE|-]\n--batch [FILE|-]", "add what's new", add_options,
     0, "file",
     "echo 1 >one\n"
     "toy add s one"},
    {"list", show_run, "", "list all", NULL, 0, "red green", NULL},
    {"wrap", show_run, "NAME [-0] [-e PROGRAM] -- COMMAND", "wrap a command", wrap_options,
     VERB_DASHES, NULL, NULL},
    {"pick", show_run, "NAME [COLOUR]", "take a name", pick_options, VERB_HIDDEN, "@odd", NULL},
    {"near", show_run, "STORE COLOUR FILE...", "one after the other", NULL, VERB_HIDDEN,
     "@store, red green, file", NULL},
    {"odd", odd_run, "", "not shown", NULL, VERB_HIDDEN, NULL, NULL},
    {"where", where_run, "", "not shown", NULL, VERB_HIDDEN, NULL, NULL},
    {"misc", misc_run, "WHAT", "not shown", NULL, VERB_HIDDEN, NULL, NULL},
    {0},
};

static const struct opt lock_options[] = {
    {'w', "wait", "DURATION", "forever now", "how long to wait"},
    {'v', "verbose", NULL, NULL, "say more"},
    {0},
};

static const struct name_list toy_names[] = {
    {"odd", "odd -- %", NULL},
    {"store", "where", ".store"},
    {0},
};

/* The verbs that toylock accepts in place of a lock name. */
static const struct verb lock_verbs[] = {
    {"who", show_run, "NAME", "who has it", NULL, 0, "@lock", NULL},
    {"free", show_run, "NAME", "free it", NULL, 0, "red green", NULL},
    {"held", show_run, "", "not shown", NULL, VERB_HIDDEN, NULL, NULL},
    {0},
};

static const struct tool_spec lock_instead = {
    .name = "toylock",
    .verbs = lock_verbs,
    .options = toy_options,
};

static const struct tool_spec toy_spec = {
    .name = "toy",
    .summary = "A toy with verbs.",
    .synopsis = "[-q] [-s URL] VERB [ARGUMENT]...",
    .verbs = toy_verbs,
    .options = toy_options,
    .names = toy_names,
};

static const struct tool_spec lock_spec = {
    .name = "toylock",
    .summary = "A toy that wraps a command.",
    .synopsis = "[-v] [-w DURATION] NAME COMMAND [ARGUMENT]...",
    .options = lock_options,
    .run = show_run,
    .flags = VERB_COMMAND,
    .complete = "who free help",
    .instead = &lock_instead,
};

bool toy_wanted(void)
{
	return getenv("TOY_TOOL") != NULL;
}

int toy_main(int argc, char **argv)
{
	if (argc > 1 && strcmp(argv[1], "--plain") == 0)
		return tool_main(&lock_spec, argc - 1, argv + 1);
	return tool_main(&toy_spec, argc, argv);
}
