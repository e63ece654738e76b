/*
 * crontab: tests the parsing of crontab lines, and that wrapping a line preserves its behavior.
 *
 * as_cron() imitates Debian's cron; tests/vigil/servers/vigil-cron.bats tests with the real cron.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/buf.h"
#include "base/count.h"
#include "child.h"
#include "os/file.h"
#include "seeded.h"
#include "tmp_dir.h"
#include "vigil/cron/cron_command.h"
#include "vigil/cron/crontab.h"
#include "vigil/cron/job_names.h"

static char *dir;

static struct crontab_line read_one(const char *text, bool has_users)
{
	struct crontab c = {.text = span_str(text), .has_users = has_users};
	struct crontab_line line;

	assert_true(crontab_next(&c, &line));
	return line;
}

static void expect_span(struct span got, const char *want)
{
	if (!span_is(got, span_str(want)))
		fail_msg("'%.*s' is not '%s'", (int)got.len, got.p, want);
}

static void lines_are_parsed_as_cron_parses_them(void **state)
{
	struct crontab_line l = read_one("  0 2 \t* * *  echo a\\%b%in%put\n", false);

	(void)state;
	assert_int_equal(l.kind, CRONTAB_JOB);
	expect_span(l.when, "0 2 \t* * *");
	expect_span(l.command, "echo a\\%b");
	expect_span(l.input, "%in%put");
	l = read_one("@daily  www-data  a\\\\%b", true);
	expect_span(l.when, "@daily");
	expect_span(l.user, "www-data");
	expect_span(l.command, "a\\\\");
	l = read_one("PATH = \"/a b:/c\" ", false);
	assert_int_equal(l.kind, CRONTAB_SETTING);
	expect_span(l.name, "PATH");
	expect_span(l.value, "/a b:/c");
	expect_span(read_one("A='x' y  ", false).value, "'x' y");
	expect_span(read_one("A=", false).value, "");
	assert_int_equal(read_one(" # 0 2 * * * x", false).kind, CRONTAB_OTHER);
	assert_int_equal(read_one("\n", false).kind, CRONTAB_OTHER);
	assert_int_equal(read_one("0 2 * *", false).kind, CRONTAB_BAD);
	assert_int_equal(read_one("0 2 * * *", true).kind, CRONTAB_BAD);
}

static void shell_and_path_settings_apply_to_the_crontab_lines_below_them(void **state)
{
	static const char text[] = "@daily a\nSHELL=/bin/bash\n@daily b\nPATH=/x\n@daily c";
	struct crontab c = {.text = span_str(text)};
	struct crontab_line l;

	(void)state;
	assert_true(crontab_next(&c, &l) && c.shell.p == NULL);
	assert_true(crontab_next(&c, &l) && crontab_next(&c, &l));
	expect_span(c.shell, "/bin/bash");
	assert_null(c.path.p);
	assert_true(crontab_next(&c, &l) && crontab_next(&c, &l) && l.number == 5);
	expect_span(c.path, "/x");
	assert_false(crontab_next(&c, &l));
}

static void monitored_lines_are_recognized(void **state)
{
	static const char *const watched[] = {
	    "vigil run backup 24h -- backup.sh",
	    "cd /srv && /usr/bin/vigil  run b -- x",
	    "sh -c 'vigil start nightly; x; vigil end nightly'",
	    "vigil --store /x run b -- y",
	    "vigil check",
	    "/usr/local/bin/vigil -s /x check --no-host",
	    "x && curl -fsS http://mon:8520/ping/KEY/backup",
	    "x; wget -q \"$URL/ping/k/x\"",
	    "runitor -api-url https://hc-ping.com/ -- x",
	};
	static const char *const others[] = {
	    "vigil-run x",         "echo vigil",
	    "x/vigilant run",      "ping -c1 host",
	    "my-vigil run x",      "/opt/ping/report.sh",
	    "echo vigil run x",    "backup.sh # todo: vigil run backup",
	    "x # http://a/ping/b", "curl -o /srv/ping/x http://a/ >/var/ping/log"};

	(void)state;
	for (size_t i = 0; i < sizeof(watched) / sizeof(watched[0]); i++)
		if (!crontab_is_monitored(span_str(watched[i]), NULL))
			fail_msg("%s", watched[i]);
	for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++)
		if (crontab_is_monitored(span_str(others[i]), NULL))
			fail_msg("%s", others[i]);
}

static void a_job_name_is_derived_from_the_command_of_its_crontab_line(void **state)
{
	static const char *const names[][2] = {
	    {"/usr/local/bin/backup.sh --all", "backup"},
	    {"/opt/shop/clean-up", "clean-up"},
	    {"cd / && run-parts --report /etc/cron.daily", "run-parts"},
	    {"test -x /usr/sbin/anacron || ( cd / && run-parts --report /etc/cron.weekly )",
	     "run-parts"},
	    {"nice -n 19 ionice -c3 /usr/bin/rsync -a /data host:/x", "rsync"},
	    {"LANG=C timeout 5m curl -fsS 'https://example.org/cron.php?key=1'", "curl"},
	    {"cd /srv/shop && php artisan queue:work", "artisan"},
	    {"bash -c 'cd /x; ./nightly.sh > /dev/null 2>&1'", "nightly"},
	    {">/dev/null 2>&1 certbot renew", "certbot"},
	    {"flock -n /run/lock/x.lock /usr/bin/python3 /opt/sync.py", "sync"},
	    {"mysqldump --all-databases | gzip > /x", "mysqldump"},
	    {"sleep 5", "sleep"},
	    {"mail -s \"It's 10\" joe", "mail"},
	    {"\"$HOME/bin/my job.sh\"", "my-job"},
	    {"if [ $(date +\\%d) -le 7 ]; then /usr/share/mdadm/checkarray --cron; fi",
	     "checkarray"},
	    {"test -x /a && perl -e 'sleep int(rand(43200))' && certbot -q renew", "certbot"},
	    {"((", "job"},
	    {"....", "job"},
	};
	char name[JOB_NAMES_LEN_MAX + 1];
	struct err e;

	(void)state;
	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
		struct job_names n = {0};

		assert_int_equal(
		    job_names_make(&n, span_str(names[i][0]), span_str("@daily"), name, &e), 0);
		assert_string_equal(name, names[i][1]);
		buf_done(&n.taken);
	}
}

static void job_names_are_unique(void **state)
{
	struct job_names n = {0};
	struct job_names again = {0};
	char name[4][JOB_NAMES_LEN_MAX + 1];
	char other[JOB_NAMES_LEN_MAX + 1];
	struct err e;

	(void)state;
	job_names_add(&n, span_str("backup"));
	for (size_t i = 0; i < 4; i++) {
		const char *when = i == 1 ? "@daily" : "@hourly";

		assert_int_equal(
		    job_names_make(&n, span_str("backup.sh"), span_str(when), name[i], &e), 0);
		assert_int_equal(strncmp(name[i], "backup-", 7), 0);
		for (size_t k = 0; k < i; k++)
			assert_string_not_equal(name[i], name[k]);
	}
	/* A line keeps its name when other lines are added or removed. */
	job_names_add(&again, span_str("backup"));
	assert_int_equal(
	    job_names_make(&again, span_str("backup.sh"), span_str("@daily"), other, &e), 0);
	assert_string_equal(other, name[1]);
	buf_done(&n.taken);
	buf_done(&again.taken);
}

/* ---- Wrapping preserves the behavior of a line ---- */

/*
 * Splits the command field as cron does, into the shell command and its standard input. `escapes`
 * lists the characters whose preceding backslash is removed: "%\\" in Debian, "%" elsewhere.
 */
static void as_cron(struct span s, const char *escapes, struct buf *command, struct buf *input)
{
	size_t i = 0;

	for (; i < s.len && s.p[i] != '%'; i++) {
		if (s.p[i] == '\\' && i + 1 < s.len)
			if (strchr(escapes, s.p[++i]) == NULL)
				buf_add_char(command, '\\');
		buf_add_char(command, s.p[i]);
	}
	for (i++; i < s.len; i++)
		if (s.p[i] == '\\' && i + 1 < s.len && s.p[i + 1] == '%')
			buf_add_char(input, s.p[++i]);
		else
			buf_add_char(input, s.p[i] == '%' ? '\n' : s.p[i]);
	if (input->len > 0 && input->data[input->len - 1] != '\n')
		buf_add_char(input, '\n');
	buf_add_char(command, '\0');
}

/* Runs the line as cron does, and stores its output and exit status in `said`. */
static void run_line(const struct crontab_line *l, const char *escapes, char said[8192])
{
	struct buf command = {0};
	struct buf input = {0};
	struct err e = {.msg = ""};
	struct span all = {l->command.p, l->command.len + l->input.len};
	char path[PATH_MAX];
	char shell[] = CRONTAB_SHELL;
	char option[] = "-c";
	char *argv[] = {shell, option, NULL, NULL};
	const char *env[] = {path, NULL};
	struct proc_fd fds[] = {{.to = 0}, {.to = 2}};
	struct proc p;
	int from;

	as_cron(all, escapes, &command, &input);
	argv[2] = command.data;
	snprintf(path, sizeof(path), "PATH=%s:/usr/bin:/bin", dir);
	fds[0].from = file_from_bytes(input.data, input.len, &e);
	fds[1].from = open("/dev/null", O_WRONLY | O_CLOEXEC);
	assert_true(fds[0].from >= 0 && fds[1].from >= 0);
	from = child_start(&p,
	                   (struct proc_spec){.argv = argv, .fds = fds, .fd_count = 2, .env = env});
	child_read_all(from, said, 8000);
	close(from);
	close(fds[0].from);
	close(fds[1].from);
	assert_int_equal(proc_wait(&p, NULL, INT64_MAX, &e), 1);
	snprintf(said + strlen(said), 64, "(%d)", p.code);
	proc_done(&p);
	buf_done(&command);
	buf_done(&input);
}

/* Creates a stub of vigil that only runs the command. */
static int make_vigil(void **state)
{
	static const char text[] =
	    "#!/bin/sh\nwhile [ \"$1\" != -- ]; do shift; done\nshift\nexec \"$@\"\n";
	char path[PATH_MAX];
	FILE *f;

	(void)state;
	dir = tmp_dir_new();
	snprintf(path, sizeof(path), "%s/vigil", dir);
	f = fopen(path, "we");
	return f == NULL || fputs(text, f) < 0 || fclose(f) != 0 || chmod(path, 0700) != 0;
}

static int remove_vigil(void **state)
{
	(void)state;
	tmp_dir_free(dir);
	return 0;
}

/*
 * Appends random pieces that are special to cron or the shell.  Most results are not valid shell
 * code.
 */
static void add_any_command(struct buf *b, uint64_t *rand)
{
	static const char *const pieces[] = {
	    "'",
	    "\"",
	    "\\",
	    "\\%",
	    "%",
	    "$x",
	    "`",
	    "$(",
	    ")",
	    " ",
	    "  ",
	    "a",
	    "b",
	    ";",
	    "#",
	    " &&", /* Directly after a backslash, this would start a racing background job. */
	    "\\\\",
	    "*",
	    "\t",
	    "!",
	    "{",
	    "}",
	    "~",
	    "\\'",
	    "=",
	    "|",
	    "||",
	    " 2>&1",
	    " 2>/dev/null ",
	    " >/dev/null ",
	    "cat",
	    "-",
	    "<<E",
	    "\xc3\xa9",
	    "echo ",
	    "'x y'",
	    "\"$0\"",
	    "x=1;",
	    " 'it'\\''s' ",
	    " \"a'b \\% c'd\" ",
	};

	if (seeded_below(rand, 4) == 0)
		buf_add_str(b, seeded_below(rand, 2) == 0 ? "test -d / && " : "[ -d /none ] && ");
	buf_add_str(b, seeded_below(rand, 2) == 0 ? "printf '[\\%s]' " : "echo ");
	for (uint64_t n = seeded_below(rand, 12); n > 0; n--)
		buf_add_str(b, pieces[seeded_below(rand, sizeof(pieces) / sizeof(pieces[0]))]);
	if (seeded_below(rand, 4) == 0)
		buf_add_str(b, "; cat; exit 7 %in%\\%put \\x%");
}

static void compare_runs(const char *text, const char *escapes)
{
	const struct crontab_wrapping how = {.program = "vigil", .name = "j"};
	struct crontab_line l = read_one(text, false);
	struct buf wrapped = {0};
	struct err e = {.msg = ""};
	char want[8192];
	char got[8192];
	int result;

	result = crontab_wrap(&wrapped, &l, &how, &e);
	if (result < 0)
		fail_msg("%s: %s", text, e.msg);
	run_line(&l, escapes, want);
	buf_add_char(&wrapped, '\0');
	l = read_one(wrapped.data, false);
	run_line(&l, escapes, got);
	/*
	 * If the line's leading condition is false, the wrapped command is never parsed, so its
	 * syntax error (status 2) becomes status 1.
	 */
	if (result == CRONTAB_WRAPPED_CONDITIONAL && strcmp(want, "(2)") == 0 &&
	    strcmp(got, "(1)") == 0)
		memcpy(got, want, sizeof("(2)"));
	if (strcmp(want, got) != 0)
		fail_msg("%s\n%s\nsaid: %s\nnot:  %s", text, wrapped.data, got, want);
	buf_done(&wrapped);
}

static void a_wrapped_line_behaves_like_the_original(void **state)
{
	static const char *const lines[] = {
	    "* * * * * date +\\%Y | tr -d 0-9; echo \"it's\" '100\\%'",
	    "* * * * * cat; echo \"$(expr 1 + 1)\"%one%two\\%%%three",
	    "@daily echo 'a'\\''b' \\\\ \"\\\\\"; exit 3",
	    "@reboot printf '\\%s\\n' \"a  b\" c\\ d; kill -TERM $$",
	    "0 2 * * 1-5 cat <<E; echo \\",
	    "@daily test -d / && [ -n \"it's\" ] && cat 2>/dev/null%in",
	    "@daily test -d /none && echo a",
	    "@daily test -d /none && echo a || echo b",
	    "@daily test -d /none && echo a; echo b",
	    "@daily test -d /none && echo a\\&&echo b",
	    "@daily cd /usr && test -d bin && { pwd; exit 4; }",
	    "@daily echo a 2>/dev/null b",
	    "@daily ls /none >/dev/stdout 2>&1 # comment",
	    "@daily ls /none 2>/dev/stdout >/dev/null",
	};
	uint64_t rand = seeded();

	(void)state;
	for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++)
		compare_runs(lines[i], "%\\");
	for (unsigned round = seeded_rounds(150); round > 0; round--) {
		struct buf b = {0};

		buf_add_str(&b, "*/5 * * * * ");
		add_any_command(&b, &rand);
		buf_add_char(&b, '\0');
		compare_runs(b.data, round % 4 == 0 ? "%" : "%\\");
		buf_done(&b);
	}
}

static void a_corrected_line_prints_the_same_as_the_original(void **state)
{
	static const char *const commands[] = {"expr 1",
	                                       "expr 0",
	                                       "expr \"it's\"",
	                                       "expr 7 \\% 4",
	                                       "expr 0 | cat",
	                                       "(expr 2; expr 0)",
	                                       "true",
	                                       "echo 'a;b'",
	                                       "test -d /none",
	                                       "cd /",
	                                       "sh -c 'expr 3; expr 4'"};
	static const char *const operators[] = {"; ", " && ", "||"};
	const struct crontab_wrapping how = {.program = "vigil", .name = "j"};
	uint64_t rand = seeded();

	(void)state;
	for (unsigned round = seeded_rounds(100); round > 0; round--) {
		struct buf text = {0}, wrapped = {0}, corrected = {0};
		char want[8192], got[8192];
		struct crontab_line l;
		struct err e;

		buf_add_str(&text, "@daily ");
		for (uint64_t n = seeded_below(&rand, 5); n > 0; n--) {
			const char *command = commands[seeded_below(&rand, COUNT(commands))];

			/*
			 * Compound commands are followed by ";", because correcting their exit
			 * status would change which command runs after && or ||.
			 */
			buf_printf(&text, "%s%s", command,
			           strpbrk(command, "|;") != NULL
			               ? ";"
			               : operators[seeded_below(&rand, COUNT(operators))]);
		}
		buf_printf(&text, "%s%c", commands[seeded_below(&rand, COUNT(commands))], '\0');
		l = read_one(text.data, false);
		run_line(&l, "%\\", want);
		assert_true(crontab_wrap(&wrapped, &l, &how, &e) >= 0);
		(void)cron_command_put_corrected(&corrected, buf_span(&wrapped));
		buf_add_char(&corrected, '\0');
		l = read_one(corrected.data, false);
		run_line(&l, "%\\", got);
		if (strncmp(want, got, strcspn(want, "(") + 1) != 0 ||
		    (strstr(got, "(0)") != NULL && strstr(want, "(0)") == NULL))
			fail_msg("%s\n%s\nprinted: %s\nnot: %s", text.data, corrected.data, got,
			         want);
		buf_done(&text);
		buf_done(&wrapped);
		buf_done(&corrected);
	}
}

static void wrapping_leaves_leading_tests_and_stderr_redirections_outside_vigil_run(void **state)
{
	static const char *const lines[][2] = {
	    {"x >>log 2>&1", "V @daily -- S 'x' >>log 2>&1"},
	    {"x > /dev/null 2>&1 # why", "V @daily -- S 'x  # why' > /dev/null 2>&1"},
	    {"x <in >dump 2>>log-$(date +\\%F)",
	     "V @daily -- S 'x <in >dump' 2>>log-$(date +\\%F)"},
	    {"x 2>log >dump", "V @daily -- S 'x  >dump' 2>log"},
	    {"x >dump", "V @daily -- S 'x >dump'"},
	    {"x 2>&1 >dump", "V @daily -- S 'x 2>&1 >dump'"},
	    {"x &>log", "V @daily -- S 'x &>log'"},
	    {"cd /a && x 2>/dev/null", "V @daily -- S 'cd /a && x' 2>/dev/null"},
	    {"cd $(a) && x 2>log", "V @daily -- S 'cd $(a) && x 2>log'"},
	    {"x | y >log 2>&1", "V @daily -- S 'x | y >log 2>&1'"},
	    {"test -x a -a \\! -d b && y && z", "test -x a -a \\! -d b && V -- S 'y && z'"},
	    {"command -v x >/dev/null && x 2>log", "command -v x >/dev/null && V -- S 'x' 2>log"},
	    {"[ -x a ] && if b; then c || d; fi", "[ -x a ] && V -- S 'if b; then c || d; fi'"},
	    {"[[ -x a && -x b ]] && x", "[[ -x a && -x b ]] && V -- S 'x'"},
	    {"test -x a || x", "V @daily -- S 'test -x a || x'"},
	    {"test -x a && x || y", "V @daily -- S 'test -x a && x || y'"},
	    {"x && test -s out && y", "V @daily -- S 'x && test -s out && y'"},
	};
	const struct crontab_wrapping how = {.program = "vigil", .name = "j"};

	(void)state;
	for (size_t i = 0; i < sizeof(lines) / sizeof(lines[0]); i++) {
		struct buf want = {0}, got = {0};
		struct crontab_line l;
		char text[100];
		struct err e;

		snprintf(text, sizeof(text), "@daily %s", lines[i][0]);
		l = read_one(text, false);
		assert_int_equal(crontab_wrap(&got, &l, &how, &e),
		                 *lines[i][1] == 'V' ? CRONTAB_WRAPPED
		                                     : CRONTAB_WRAPPED_CONDITIONAL);
		buf_add_str(&want, "@daily ");
		for (const char *p = lines[i][1]; *p != '\0'; p++)
			if (*p == 'V' || *p == 'S')
				buf_add_str(&want, *p == 'V' ? "vigil run j" : "/bin/sh -c");
			else
				buf_add_char(&want, *p);
		buf_add_char(&want, '\0');
		expect_span((struct span){got.data, got.len}, want.data);
		buf_done(&want);
		buf_done(&got);
	}
}

static void expect_refusal(const char *text, struct span shell, const char *why)
{
	const struct crontab_wrapping how = {.program = "vigil", .name = "j", .shell = shell};
	const struct crontab_line l = read_one(text, false);
	struct buf b = {0};
	struct err e = {.msg = ""};

	buf_add_str(&b, "before");
	assert_int_equal(crontab_wrap(&b, &l, &how, &e), -1);
	if (strstr(e.msg, why) == NULL)
		fail_msg("%s: %s", text, e.msg);
	assert_int_equal(b.len, 6);
	buf_done(&b);
}

static void a_line_is_not_wrapped_if_its_behavior_would_change(void **state)
{
	const struct span none = {NULL, 0};
	char text[1024];

	(void)state;
	expect_refusal("5/15 * * * * x", none, "range");
	expect_refusal("@daily %x", none, "no command");
	expect_refusal("@daily x", span_str("/usr/bin/fish"), "quotes");
	expect_refusal("@daily x", span_str("/my bin/sh"), "quotes");
	snprintf(text, sizeof(text), "@daily %0980d", 0);
	expect_refusal(text, none, "998");
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
	    cmocka_unit_test(lines_are_parsed_as_cron_parses_them),
	    cmocka_unit_test(shell_and_path_settings_apply_to_the_crontab_lines_below_them),
	    cmocka_unit_test(monitored_lines_are_recognized),
	    cmocka_unit_test(a_job_name_is_derived_from_the_command_of_its_crontab_line),
	    cmocka_unit_test(job_names_are_unique),
	    cmocka_unit_test(a_wrapped_line_behaves_like_the_original),
	    cmocka_unit_test(a_corrected_line_prints_the_same_as_the_original),
	    cmocka_unit_test(
		wrapping_leaves_leading_tests_and_stderr_redirections_outside_vigil_run),
	    cmocka_unit_test(a_line_is_not_wrapped_if_its_behavior_would_change),
	};

	return cmocka_run_group_tests(tests, make_vigil, remove_vigil);
}
