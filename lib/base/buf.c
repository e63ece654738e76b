#include "base/buf.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#define CAP_MIN 256

void buf_done(struct buf *b)
{
	free(b->data);
	*b = (struct buf){0};
}

char *buf_grow(struct buf *b, size_t n)
{
	size_t cap = b->cap < CAP_MIN ? CAP_MIN : b->cap;
	char *data;

	if (n > SIZE_MAX / 2 - b->len) {
		b->failed = true;
		return NULL;
	}
	while (cap < b->len + n)
		cap *= 2;
	data = realloc(b->data, cap);
	if (data == NULL) {
		b->failed = true;
		return NULL;
	}
	b->data = data;
	b->cap = cap;
	return b->data + b->len;
}

int buf_ok(const struct buf *b, struct err *e)
{
	if (b->failed)
		return err_set(e, ENOMEM, "out of memory");
	return 0;
}

void buf_printf(struct buf *b, const char *fmt, ...)
{
	va_list ap;
	char *to;
	int n;

	va_start(ap, fmt);
	n = vsnprintf(NULL, 0, fmt, ap);
	va_end(ap);
	if (n < 0 || (to = buf_reserve(b, (size_t)n + 1)) == NULL) {
		b->failed = true;
		return;
	}
	va_start(ap, fmt);
	vsnprintf(to, (size_t)n + 1, fmt, ap);
	va_end(ap);
	b->len += (size_t)n;
}

void buf_consume(struct buf *b, size_t n)
{
	if (n == 0)
		return;
	memmove(b->data, b->data + n, b->len - n);
	b->len -= n;
}

int compare_string_pointers(const void *a, const void *b)
{
	return strcmp(*(const char *const *)a, *(const char *const *)b);
}

bool buf_has_name(const struct buf *b, const char *name)
{
	for (const char *entry = NULL; span_next_name(buf_span(b), &entry);)
		if (strcmp(entry, name) == 0)
			return true;
	return false;
}

void buf_sort_names(struct buf *b)
{
	struct buf index = {0}, sorted = {0};
	const char **names;
	size_t count;

	for (const char *name = NULL; !b->failed && span_next_name(buf_span(b), &name);)
		buf_add(&index, (const void *)&name, sizeof(name));
	names = (const char **)(void *)index.data;
	count = index.len / sizeof(*names);
	if (count > 1)
		qsort((void *)names, count, sizeof(*names), compare_string_pointers);
	for (size_t i = 0; i < count; i++)
		if (i == 0 || strcmp(names[i], names[i - 1]) != 0)
			buf_add(&sorted, names[i], strlen(names[i]) + 1);
	sorted.failed |= b->failed || index.failed;
	buf_done(&index);
	buf_done(b);
	*b = sorted;
}
