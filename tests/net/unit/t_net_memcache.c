/* memcache: any sequence of replies parses the same, however its bytes are split. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/buf.h"
#include "net/memcache/memcache.h"
#include "seeded.h"

#define REPLIES 20

struct sent_reply {
	enum memcache_status status;
	uint64_t cas;
	size_t from, size; /* the position of the reply's value */
};

static void add_reply(uint64_t *rand, struct buf *to, struct sent_reply *s)
{
	static const struct {
		const char *text;
		enum memcache_status status;
	} lines[] = {{"EN\r\n", MEMCACHE_MISS},
	             {"NF c0\r\n", MEMCACHE_MISS},
	             {"EX c0\r\n", MEMCACHE_NOT_STORED},
	             {"NS\r\n", MEMCACHE_NOT_STORED},
	             {"SERVER_ERROR out of memory storing object\r\n", MEMCACHE_REFUSED},
	             {"VERSION 1.6.18\r\n", MEMCACHE_OTHER},
	             {"STAT pid 1\r\nSTAT bytes 2\r\nEND\r\n", MEMCACHE_STATS}};
	size_t kind = seeded_below(rand, 9);

	*s = (struct sent_reply){.status = MEMCACHE_DONE, .cas = seeded_any_size(rand)};
	if (kind < 7) {
		s->status = lines[kind].status;
		buf_add_str(to, lines[kind].text);
	} else if (kind == 7) {
		buf_printf(to, "HD t-1 c%llu\r\n", (unsigned long long)s->cas);
	} else {
		s->size = seeded_below(rand, 3000);
		buf_printf(to, "VA %zu c%llu W\r\n", s->size, (unsigned long long)s->cas);
		s->from = to->len;
		for (size_t i = 0; i < s->size; i++)
			buf_add_char(to, "\r\nVA"[seeded_below(rand, 4)]);
		buf_add_str(to, "\r\n");
	}
}

static void replies_are_parsed_incrementally(void **state)
{
	uint64_t rand = seeded();

	(void)state;
	for (unsigned round = seeded_rounds(300); round > 0; round--) {
		struct sent_reply sent[REPLIES];
		struct buf all = {0};
		size_t come = 0, at = 0;

		for (size_t i = 0; i < REPLIES; i++)
			add_reply(&rand, &all, &sent[i]);
		for (size_t i = 0; i < REPLIES;) {
			struct memcache_reply r;
			struct err e;
			ssize_t n =
			    memcache_parse_reply((struct span){all.data + at, come - at}, &r, &e);

			assert_true(n >= 0);
			if (n == 0) {
				come += 1 + seeded_below(&rand, all.len - come);
				continue;
			}
			at += (size_t)n;
			assert_int_equal(r.status, sent[i].status);
			if (r.status == MEMCACHE_DONE)
				assert_true(memcache_flag_number(&r, 'c', 7) == sent[i].cas);
			if (sent[i].from > 0) {
				assert_int_equal(r.value.len, sent[i].size);
				assert_ptr_equal(r.value.p, all.data + sent[i].from);
			}
			i++;
		}
		assert_int_equal(at, all.len);
		buf_done(&all);
	}
}

static void malformed_reply_is_rejected(void **state)
{
	static const struct {
		const char *text;
		int code;
	} table[] = {{"HTTP/1.1 400 Bad Request\r\n", EBADMSG},
	             {"VA x\r\n", EBADMSG},
	             {"VA 99999999999\r\n", EMSGSIZE},
	             {"VA 1 \r\nabc", EBADMSG},
	             {"STAT a 1\r\nVA 1\r\n", EBADMSG}};
	char line[MEMCACHE_LINE_MAX + 1];
	struct memcache_reply r;
	struct err e;

	(void)state;
	for (size_t i = 0; i < sizeof(table) / sizeof(table[0]); i++) {
		assert_int_equal(memcache_parse_reply(span_str(table[i].text), &r, &e), -1);
		assert_int_equal(e.code, table[i].code);
	}
	memset(line, 'H', sizeof(line));
	assert_int_equal(memcache_parse_reply((struct span){line, sizeof(line)}, &r, &e), -1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
	    cmocka_unit_test(replies_are_parsed_incrementally),
	    cmocka_unit_test(malformed_reply_is_rejected),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
