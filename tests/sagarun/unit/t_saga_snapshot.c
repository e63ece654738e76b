/* snapshot: tests which variables are saved, and which values later work gets. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/count.h"
#include "sagarun/definition/def.h"
#include "sagarun/environment/snapshot.h"
#include "seeded.h"

#define ENTRIES_MAX 16
#define ENTRY_SIZE  64

/* Some names are prefixes of others, and continue with a byte that sorts before or after '='. */
static const char *const names[] = {"A",          "A1",   "AB",           "A_",
                                    "a.b",        "\xe9", "PGUSER",       "PGHOST",
                                    "PGPASSWORD", "TERM", "SAGA_PARAM_x", "Z"};

struct variables {
	char entries[ENTRIES_MAX][ENTRY_SIZE];
	char *list[ENTRIES_MAX + 1];
	size_t count;
};

static void add_entry(struct variables *v, struct span entry)
{
	assert_true(v->count < ENTRIES_MAX && entry.len < ENTRY_SIZE);
	snprintf(v->entries[v->count], ENTRY_SIZE, "%.*s", (int)entry.len, entry.p);
	v->list[v->count] = v->entries[v->count];
	v->list[++v->count] = NULL;
}

/* Like a real environment, the list may have a name several times. */
static void make_random_variables(struct variables *ret, uint64_t *rand)
{
	static const char *const values[] = {"", "1", "2", "a=b", "x\ny", "\xff *"};

	*ret = (struct variables){0};
	for (uint64_t n = seeded_below(rand, ENTRIES_MAX); n > 0; n--) {
		const char *name = names[seeded_below(rand, COUNT(names))];
		char entry[ENTRY_SIZE];

		snprintf(entry, sizeof(entry), "%s=%s", name,
		         values[seeded_below(rand, COUNT(values))]);
		add_entry(ret, span_str(entry));
	}
}

/* Returns the entry that getenv(3) would use, or "". */
static const char *find_entry(const struct variables *v, const char *name)
{
	const char *entry = saga_env_find((const char *const *)v->list, span_str(name));

	return entry != NULL ? entry : "";
}

static const char *find_restored_entry(struct span changes, const struct variables *own,
                                       const char *name)
{
	for (const char *entry = NULL; span_next_name(changes, &entry);)
		if (span_is(saga_env_name(entry), span_str(name)))
			return strchr(entry, '=') != NULL ? entry : "";
	return find_entry(own, name);
}

/* Fills r->changes and r->replaced, which the caller frees. */
static void list_changes(struct snapshot_restore *r, const struct variables *saved,
                         const struct variables *own)
{
	struct buf saved_snapshot = {0}, own_snapshot = {0};

	snapshot_put(&saved_snapshot, saved->list, 077);
	snapshot_put(&own_snapshot, own->list, 022);
	r->saved = buf_span(&saved_snapshot);
	r->own = buf_span(&own_snapshot);
	snapshot_list_changes(r);
	buf_done(&saved_snapshot);
	buf_done(&own_snapshot);
}

static void equal_environments_have_equal_snapshots_in_any_order(void **state)
{
	uint64_t rand = seeded();

	(void)state;
	for (unsigned round = seeded_rounds(20000); round > 0; round--) {
		const mode_t mask = (mode_t)seeded_below(&rand, 01000);
		const size_t first = seeded_below(&rand, COUNT(names));
		struct variables v, reordered = {0};
		struct buf a = {0}, b = {0};

		make_random_variables(&v, &rand);
		for (size_t i = 0; i < COUNT(names); i++) {
			const char *entry = find_entry(&v, names[(first + i) % COUNT(names)]);

			if (*entry != '\0')
				add_entry(&reordered, span_str(entry));
		}
		snapshot_put(&a, v.list, mask);
		snapshot_put(&b, reordered.list, mask);
		assert_true(span_is(buf_span(&a), buf_span(&b)));
		assert_int_equal(snapshot_get_umask(buf_span(&a)), mask);
		buf_done(&a);
		buf_done(&b);
	}
}

static void the_changes_turn_the_own_variables_into_the_saved_variables(void **state)
{
	uint64_t rand = seeded();

	(void)state;
	for (unsigned round = seeded_rounds(20000); round > 0; round--) {
		struct snapshot_restore r = {0};
		struct variables saved, own;

		make_random_variables(&saved, &rand);
		make_random_variables(&own, &rand);
		list_changes(&r, &saved, &own);
		for (const char *const *name = names; name < names + COUNT(names); name++)
			assert_string_equal(find_restored_entry(buf_span(&r.changes), &own, *name),
			                    find_entry(&saved, *name));
		buf_done(&r.changes);
		buf_done(&r.replaced);
	}
}

static bool keeps_own_value(const struct variables *saved, const struct variables *own,
                            const char *name)
{
	if (*find_entry(own, name) == '\0')
		return false;
	if (strcmp(name, "PGPASSWORD") != 0)
		return *name == 'A' || strcmp(name, "TERM") == 0;
	return *find_entry(saved, name) != '\0' && *find_entry(saved, "PGUSER") != '\0' &&
	       *find_entry(saved, "PGHOST") != '\0' &&
	       strcmp(find_entry(saved, "PGUSER"), find_entry(own, "PGUSER")) == 0 &&
	       strcmp(find_entry(saved, "PGHOST"), find_entry(own, "PGHOST")) == 0;
}

static void a_later_process_keeps_only_its_fresh_variables_and_passwords(void **state)
{
	uint64_t rand = seeded();

	(void)state;
	for (unsigned round = seeded_rounds(20000); round > 0; round--) {
		struct snapshot_restore r = {.fresh = "Y, A*"};
		struct variables saved, own;

		make_random_variables(&saved, &rand);
		make_random_variables(&own, &rand);
		list_changes(&r, &saved, &own);
		for (const char *const *name = names; name < names + COUNT(names); name++)
			assert_string_equal(
			    find_restored_entry(buf_span(&r.changes), &own, *name),
			    find_entry(keeps_own_value(&saved, &own, *name) ? &own : &saved,
			               *name));
		buf_done(&r.changes);
		buf_done(&r.replaced);
	}
}

/* In all lists, a space ends each entry. */
struct restore_case {
	const char *saved, *own, *changes, *replaced;
};

static void parse_variables(struct variables *ret, const char *text)
{
	*ret = (struct variables){0};
	for (const char *end; (end = strchr(text, ' ')) != NULL; text = end + 1)
		add_entry(ret, (struct span){text, (size_t)(end - text)});
}

static void expect_changes(const struct restore_case *c)
{
	struct snapshot_restore r = {.fresh = ""};
	struct variables saved, own;

	parse_variables(&saved, c->saved);
	parse_variables(&own, c->own);
	list_changes(&r, &saved, &own);
	for (size_t i = 0; i < r.changes.len; i++)
		if (r.changes.data[i] == '\0')
			r.changes.data[i] = ' ';
	buf_add_char(&r.changes, '\0');
	buf_add_char(&r.replaced, '\0');
	assert_string_equal(r.changes.data, c->changes);
	assert_string_equal(r.replaced.data, c->replaced);
	buf_done(&r.changes);
	buf_done(&r.replaced);
}

static void a_rotated_password_is_used_only_for_the_same_target(void **state)
{
	static const struct restore_case cases[] = {
	    {"PGHOST=a PGPASSWORD=1 PGUSER=u ", "PGHOST=a PGPASSWORD=2 PGUSER=u ", "", ""},
	    {"PGHOST=a PGPASSWORD=1 PGUSER=u ", "PGHOST=b PGPASSWORD=2 PGUSER=u ",
	     "PGHOST=a PGPASSWORD=1 ", " PGHOST PGPASSWORD"},
	    {"PGHOST=a PGPASSWORD=1 PGUSER=u ", "PGHOST=a PGPASSWORD=2 PGPORT=1 PGUSER=u ",
	     "PGPASSWORD=1 PGPORT ", " PGPASSWORD"},
	    {"PGHOST=a PGPASSWORD=1 PGUSER=u ", "PGHOST=a PGUSER=u ", "PGPASSWORD=1 ", ""},
	    {"PGHOST=a PGPASSWORD=1 ", "PGHOST=a PGPASSWORD=2 ", "PGPASSWORD=1 ", " PGPASSWORD"},
	    {"DB_HOST=a DB_PASSWORD=1 ", "DB_HOST=a DB_PASSWORD=2 ", "DB_PASSWORD=1 ",
	     " DB_PASSWORD"},
	    {"API_TOKEN=old ", "API_TOKEN=new ", "API_TOKEN=old ", " API_TOKEN"},
	};

	(void)state;
	for (size_t i = 0; i < COUNT(cases); i++)
		expect_changes(&cases[i]);
}

static void session_variables_are_kept_but_similar_names_of_targets_are_not(void **state)
{
	static const struct restore_case cases[] = {
	    {"SSH_AUTH_SOCK=1 CI_JOB_TOKEN=1 ", "SSH_AUTH_SOCK=2 CI_JOB_TOKEN=2 ACTIONS_X=2 ", "",
	     ""},
	    {"SSH_AUTH_SOCK=1 ", "", "SSH_AUTH_SOCK=1 ", ""},
	    {"SSH_HOST=1 CI_ENVIRONMENT_SLUG=1 ", "SSH_HOST=2 CI_ENVIRONMENT_SLUG=2 ",
	     "CI_ENVIRONMENT_SLUG=1 SSH_HOST=1 ", " CI_ENVIRONMENT_SLUG SSH_HOST"},
	};

	(void)state;
	for (size_t i = 0; i < COUNT(cases); i++)
		expect_changes(&cases[i]);
}

static void secrets_of_sagarun_and_invalid_entries_are_neither_saved_nor_unset(void **state)
{
	static const char entries[] =
	    "SAGARUN_SECRET=1 SAGA_ID=1 SHLVL=1 DLOCK_TOKEN=1 NO_VALUE =no_name ";

	(void)state;
	expect_changes(&(struct restore_case){entries, "", "", ""});
	expect_changes(&(struct restore_case){"", entries, "", ""});
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
	    cmocka_unit_test(equal_environments_have_equal_snapshots_in_any_order),
	    cmocka_unit_test(the_changes_turn_the_own_variables_into_the_saved_variables),
	    cmocka_unit_test(a_later_process_keeps_only_its_fresh_variables_and_passwords),
	    cmocka_unit_test(a_rotated_password_is_used_only_for_the_same_target),
	    cmocka_unit_test(session_variables_are_kept_but_similar_names_of_targets_are_not),
	    cmocka_unit_test(secrets_of_sagarun_and_invalid_entries_are_neither_saved_nor_unset),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
