/*
 * The JSON scanner makes one pass over the text, with an explicit stack instead of recursion.
 *
 * To detect duplicate keys, it keeps the keys of all open objects on a second stack.  In a small
 * object, a 64-bit Bloom filter shows that most keys are new, and the others are compared with each
 * earlier key.  The keys of a large object, or of an object with an escaped key, are sorted and
 * compared when the object ends.
 */
#include "base/json/json.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/json/json_string.h"
#include "base/text.h"

/* Number of keys of open objects that fit without a heap allocation. */
#define KEYS_INLINE     96
/* An object with more keys than this is checked for duplicates by sorting its keys when it ends. */
#define KEYS_LINEAR_MAX 32

#define LIKELY(x)   __builtin_expect((x), 1)
#define UNLIKELY(x) __builtin_expect((x), 0)

struct json_key {
	const char *p;
	size_t len;
	bool escaped;
};

/* Scanner state for an array or object that has been opened but not yet closed. */
struct json_frame {
	/* Receives the position and type of the current element or member value. */
	struct json_value *slot;
	/*
	 * Bloom filter of the object's keys.  For most keys, one bit test proves that they are not
	 * duplicates.
	 */
	uint64_t seen;
	/*
	 * Number of keys in the object so far.  They are the last entries in the scanner's key
	 * stack.
	 */
	size_t keys;
	char close; /* The expected closing bracket, '}' or ']'. */
	bool sort;  /* The keys must be sorted and checked for duplicates when the object ends. */
};

struct json_scanner {
	const char *begin;
	const char *end;
	const char *space; /* Position after the most recent whitespace. */
	struct json_window window;
	struct json_frame *top;
	struct json_key *key_next;
	struct json_key *key_end;
	bool escaped; /* The most recent string contains a backslash. */
	struct json_doc *d;
	struct err *e;
	/* Stack of the keys of all open objects.  It points to inline_keys or to heap memory. */
	struct json_key *keys;
	/* Receives the values that are not recorded in the json_doc. */
	struct json_value discarded;
	/*
	 * Stack of open arrays and objects.  frame[0] is a dummy frame that holds the top-level
	 * value.
	 */
	struct json_frame frame[1 + JSON_DEPTH_MAX + 1];
	const struct json_frame *frame_end; /* The first frame that would be nested too deeply. */
	struct json_key inline_keys[KEYS_INLINE];
};

/*
 * Sets a syntax error that names the expected token and the byte found at p.  Always returns NULL,
 * so that a scanning function can fail in one statement.
 */
static __attribute__((cold, noinline)) const char *json_syntax_error(struct json_scanner *s,
                                                                     const char *p,
                                                                     const char *want)
{
	size_t column = (size_t)(p - s->begin) + 1;

	if (p == s->end)
		err_set(s->e, EBADMSG, "column %zu: expected %s, found the end", column, want);
	else if (*p > ' ' && *p < 0x7f)
		err_set(s->e, EBADMSG, "column %zu: expected %s, found '%c'", column, want, *p);
	else
		err_set(s->e, EBADMSG, "column %zu: expected %s, found byte 0x%02x", column, want,
		        (unsigned)(unsigned char)*p);
	return NULL;
}

static const char *skip_json_space_slow(struct json_scanner *s, const char *p)
{
	const char *from = p;

	while (p < s->end && json_is_space(*p))
		p++;
	if (p > from)
		s->space = p;
	return p;
}

static inline const char *skip_json_space(struct json_scanner *s, const char *p)
{
	if (LIKELY(p<s->end && * p> ' '))
		return p;
	return skip_json_space_slow(s, p);
}

/*
 * Scans the rest of a string, starting at p, the first byte that is not plain ASCII.  Returns the
 * position after the closing quote, or NULL on error.
 */
static __attribute__((noinline)) const char *scan_string_slow(struct json_scanner *s, const char *p)
{
	const char *next;
	uint32_t c;
	size_t n;

	for (;; p = json_window_skip_plain(&s->window, next)) {
		if (p < s->end && *p == '"')
			return p + 1;
		if (p == s->end || (*p >= 0 && *p < ' '))
			return json_syntax_error(s, p,
			                         "a character of a string or its closing quote");
		if (*p == '\\') {
			s->escaped = true;
			next = json_string_decode_escape(p, s->end, &c);
			if (next == NULL)
				return json_syntax_error(s, p, "a valid escape");
			continue;
		}
		for (next = p; next < s->end && *next < 0; next += n) {
			n = text_utf8_len(next, (size_t)(s->end - next));
			if (n == 0)
				return json_syntax_error(s, next, "valid UTF-8");
		}
	}
}

/*
 * Scans the string whose opening quote is at p.  Returns the position after the closing quote, or
 * NULL on error.  Sets s->escaped if the string contains a backslash.
 */
static inline const char *scan_string(struct json_scanner *s, const char *p)
{
	s->escaped = false;
	p = json_window_skip_plain(&s->window, p + 1);
	if (LIKELY(p < s->end && *p == '"'))
		return p + 1;
	return scan_string_slow(s, p);
}

static const char *scan_digits(struct json_scanner *s, const char *p)
{
	if (p == s->end || !text_is_digit(*p))
		return json_syntax_error(s, p, "a digit");
	while (p < s->end && text_is_digit(*p))
		p++;
	return p;
}

static const char *scan_number(struct json_scanner *s, const char *p)
{
	if (*p == '-')
		p++;
	if (p < s->end && *p == '0')
		p++;
	else if ((p = scan_digits(s, p)) == NULL)
		return NULL;
	if (p < s->end && *p == '.' && (p = scan_digits(s, p + 1)) == NULL)
		return NULL;
	if (p < s->end && (*p | 0x20) == 'e') {
		p++;
		if (p < s->end && (*p == '+' || *p == '-'))
			p++;
		return scan_digits(s, p);
	}
	return p;
}

static const char *scan_literal(struct json_scanner *s, const char *p, const char *word, size_t len)
{
	if ((size_t)(s->end - p) < len || memcmp(p, word, len) != 0)
		return json_syntax_error(s, p, "a value");
	return p + len;
}

static const char *scan_scalar(struct json_scanner *s, const char *p)
{
	struct json_value *v = s->top->slot;

	v->p = p;
	v->spaced = false;
	v->escaped = false;
	if (LIKELY(*p == '"')) {
		v->type = JSON_STRING;
		p = scan_string(s, p);
		v->escaped = s->escaped;
	} else if (text_is_digit(*p) || *p == '-') {
		v->type = JSON_NUMBER;
		p = scan_number(s, p);
	} else if (*p == 't') {
		v->type = JSON_BOOL;
		p = scan_literal(s, p, "true", 4);
	} else if (*p == 'f') {
		v->type = JSON_BOOL;
		p = scan_literal(s, p, "false", 5);
	} else if (*p == 'n') {
		v->type = JSON_NULL;
		p = scan_literal(s, p, "null", 4);
	} else {
		return json_syntax_error(s, p, "a value");
	}
	if (p != NULL)
		v->len = (size_t)(p - v->p);
	return p;
}

static int compare_keys(const void *left, const void *right)
{
	const struct json_key *a = left;
	const struct json_key *b = right;
	size_t len = a->len < b->len ? a->len : b->len;
	int order;

	if (a->escaped || b->escaped)
		return json_string_compare(a->p, a->len, b->p, b->len);
	order = memcmp(a->p, b->p, len);
	return order != 0 ? order : (a->len > b->len) - (a->len < b->len);
}

static const char *duplicate_key_error(struct json_scanner *s, const struct json_key *a,
                                       const struct json_key *b)
{
	const struct json_key *later = a->p > b->p ? a : b;
	int len = later->len < 100 ? (int)later->len : 100;

	err_set(s->e, EBADMSG, "column %zu: duplicate key '%.*s'", (size_t)(later->p - s->begin),
	        len, later->p);
	return NULL;
}

/*
 * Checks an object for duplicate keys when it ends, by sorting them.  This takes O(n log n) time
 * even for hostile input.
 */
static __attribute__((noinline)) int check_keys_by_sorting(struct json_scanner *s,
                                                           const struct json_frame *f)
{
	struct json_key *k = s->key_next - f->keys;

	qsort(k, f->keys, sizeof(*k), compare_keys);
	for (size_t i = 1; i < f->keys; i++)
		if (compare_keys(&k[i - 1], &k[i]) == 0) {
			duplicate_key_error(s, &k[i - 1], &k[i]);
			return -1;
		}
	return 0;
}

static __attribute__((noinline)) int grow_key_stack(struct json_scanner *s)
{
	struct json_key *old = s->keys == s->inline_keys ? NULL : s->keys;
	size_t n = (size_t)(s->key_end - s->keys);
	struct json_key *keys = reallocarray(old, n, 2 * sizeof(*keys));

	if (keys == NULL)
		return err_set(s->e, ENOMEM, "out of memory");
	if (old == NULL)
		memcpy(keys, s->inline_keys, sizeof(s->inline_keys));
	s->keys = keys;
	s->key_next = keys + n;
	s->key_end = keys + 2 * n;
	return 0;
}

/*
 * Returns a key's bit in the Bloom filter.  The hash is cheap, but good enough to distinguish a
 * dozen keys.  For an empty key it reads the surrounding quotes.
 */
static inline uint64_t key_bloom_bit(const char *p, size_t len)
{
	uint32_t h = (uint32_t)len * 5;

	h += (unsigned char)p[0];
	h = h * 31 + (unsigned char)p[len / 2];
	h = h * 31 + (unsigned char)*(p + len - 1);
	return (uint64_t)1 << (h * 0x9e3779b1 >> 26);
}

/* Fails if the most recent key equals an earlier key of the object f. */
static __attribute__((noinline)) int check_last_key_unique(struct json_scanner *s,
                                                           const struct json_frame *f)
{
	const struct json_key *k = s->key_next - 1;

	for (const struct json_key *old = s->key_next - f->keys; old < k; old++)
		if (old->len == k->len && memcmp(old->p, k->p, k->len) == 0) {
			duplicate_key_error(s, old, k);
			return -1;
		}
	return 0;
}

/*
 * Adds a key to the innermost open object.  Fails if the key is a duplicate, unless that check is
 * deferred to the end of the object (f->sort).
 */
static inline int push_object_key(struct json_scanner *s, struct json_frame *f, const char *p,
                                  size_t len)
{
	struct json_key *k;
	uint64_t bit;

	if (UNLIKELY(s->key_next == s->key_end) && grow_key_stack(s) < 0)
		return -1;
	k = s->key_next++;
	k->p = p;
	k->len = len;
	k->escaped = s->escaped;
	if (UNLIKELY(f->keys++ == KEYS_LINEAR_MAX || s->escaped))
		f->sort = true;
	if (UNLIKELY(f->sort))
		return 0;
	bit = key_bloom_bit(p, len);
	if (UNLIKELY(f->seen & bit) && check_last_key_unique(s, f) < 0)
		return -1;
	f->seen |= bit;
	return 0;
}

static void record_top_level_member(struct json_scanner *s, struct json_frame *f, const char *key,
                                    size_t len)
{
	struct json_member *m;

	if (s->d->members++ >= JSON_MEMBERS_MAX) {
		f->slot = &s->discarded;
		return;
	}
	m = &s->d->member[s->d->members - 1];
	m->key = key;
	m->key_len = len;
	m->key_escaped = s->escaped;
	f->slot = &m->value;
}

/* Scans an object key and its colon.  Returns the position after the colon, or NULL on error. */
static const char *scan_key(struct json_scanner *s, const char *p)
{
	struct json_frame *f = s->top;
	const char *key = p + 1;
	size_t len;

	if (p == s->end || *p != '"')
		return json_syntax_error(s, p, "a key in quotes");
	p = scan_string(s, p);
	if (p == NULL)
		return NULL;
	len = (size_t)(p - 1 - key);
	if (push_object_key(s, f, key, len) < 0)
		return NULL;
	if (f == &s->frame[1])
		record_top_level_member(s, f, key, len);
	p = skip_json_space(s, p);
	if (p == s->end || *p != ':')
		return json_syntax_error(s, p, "':'");
	return p + 1;
}

static const char *open_container(struct json_scanner *s, const char *p)
{
	struct json_value *v = s->top->slot;
	struct json_frame *f = s->top + 1;

	if (f == s->frame_end) {
		err_set(s->e, EBADMSG, "column %zu: more than %d levels of nesting",
		        (size_t)(p - s->begin) + 1, JSON_DEPTH_MAX);
		return NULL;
	}
	v->p = p;
	v->type = *p == '{' ? JSON_OBJECT : JSON_ARRAY;
	v->escaped = false;
	f->slot = &s->discarded;
	f->seen = 0;
	f->keys = 0;
	f->close = *p == '{' ? '}' : ']';
	f->sort = false;
	s->top = f;
	return skip_json_space(s, p + 1);
}

static const char *close_container(struct json_scanner *s, const char *p)
{
	const struct json_frame *f = s->top--;
	struct json_value *v = s->top->slot;

	if (UNLIKELY(f->sort) && check_keys_by_sorting(s, f) < 0)
		return NULL;
	s->key_next -= f->keys;
	v->len = (size_t)(p + 1 - v->p);
	v->spaced = s->space > v->p;
	return p + 1;
}

/*
 * Closes all arrays and objects that end at p, which is after a value or an opening bracket.
 * Returns the position after the last closing bracket and any whitespace within the enclosing
 * value, or NULL on error.
 */
static inline const char *close_containers(struct json_scanner *s, const char *p)
{
	while (s->top > s->frame) {
		p = skip_json_space(s, p);
		if (p == s->end || *p != s->top->close)
			return p;
		p = close_container(s, p);
		if (p == NULL)
			return NULL;
	}
	return p;
}

/*
 * Scans a whole value, including nested values, without recursion.  Returns the position after the
 * value, or NULL on error.
 */
static const char *scan_value(struct json_scanner *s, const char *p)
{
	for (;;) {
		p = skip_json_space(s, p);
		if (p == s->end)
			return json_syntax_error(s, p, "a value");
		if (*p == '{' || *p == '[') {
			p = open_container(s, p);
			if (p == NULL)
				return NULL;
			if (p == s->end || *p != s->top->close) {
				if (s->top->close == '}' && (p = scan_key(s, p)) == NULL)
					return NULL;
				continue;
			}
		} else if ((p = scan_scalar(s, p)) == NULL) {
			return NULL;
		}
		p = close_containers(s, p);
		if (p == NULL || s->top == s->frame)
			return p;
		if (p == s->end || *p != ',')
			return json_syntax_error(
			    s, p, s->top->close == '}' ? "',' or '}'" : "',' or ']'");
		p++;
		if (s->top->close == '}' && (p = scan_key(s, skip_json_space(s, p))) == NULL)
			return NULL;
	}
}

/*
 * Initializes only the members that need it.  Zeroing the scanner's stacks would take longer than
 * scanning a typical event.
 */
static void scan_init(struct json_scanner *s, const char *p, size_t len, struct json_doc *d,
                      struct err *e)
{
	s->begin = p;
	s->end = p + len;
	s->space = p;
	json_window_init(&s->window, p, s->end);
	s->top = s->frame;
	s->frame[0].slot = &d->value;
	s->keys = s->inline_keys;
	s->key_next = s->inline_keys;
	s->key_end = s->inline_keys + KEYS_INLINE;
	s->d = d;
	s->e = e;
	d->members = 0;
}

static int scan_document(const char *p, size_t len, size_t depth_max, struct json_doc *d,
                         struct err *e)
{
	struct json_scanner s;

	scan_init(&s, p, len, d, e);
	s.frame_end = s.frame + 1 + depth_max;
	p = scan_value(&s, p);
	if (p != NULL) {
		p = skip_json_space(&s, p);
		if (p != s.end)
			p = json_syntax_error(&s, p, "the end");
	}
	if (s.keys != s.inline_keys)
		free(s.keys);
	return p != NULL ? 0 : -1;
}

int json_scan(const char *p, size_t len, struct json_doc *d, struct err *e)
{
	return scan_document(p, len, JSON_DEPTH_MAX, d, e);
}

int json_scan_envelope(const char *p, size_t len, struct json_doc *d, struct err *e)
{
	return scan_document(p, len, JSON_DEPTH_MAX + 1, d, e);
}
