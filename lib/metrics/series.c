#include "metrics/series.h"

#include <string.h>

#include "base/count.h"
#include "base/hash.h"
#include "base/prometheus.h"
#include "base/text.h"

static const char magic[8] = {'t', 'a', 'l', 'l', 'y', ' ', '1', '\n'};

static_assert(sizeof(struct series_head) == 1024, "the format of the file");

/* The stored form of one series.  Its labels follow the values. */
struct series_record {
	uint32_t size; /* Size of the whole record in bytes, a multiple of 8. */
	uint32_t labels_len;
	uint32_t check; /* CRC32C of the labels. */
	/* Unix time of the last update, or 0 if it is unknown. */
	uint32_t updated_s;
	double values[];
};

static struct series_record *series_record_at(const struct buf *file, size_t at)
{
	return (void *)(file->data + at);
}

/*
 * Returns the number of values in each series: 1 for a counter or gauge, and for a histogram one
 * per bucket plus the sum.
 */
static size_t series_value_count(const struct series_head *head)
{
	return head->type == METRIC_HISTOGRAM ? head->bound_count + 2 : 1;
}

static size_t series_record_size(size_t values, size_t labels_len)
{
	return (sizeof(struct series_record) + values * sizeof(double) + labels_len + 7) &
	       ~(size_t)7;
}

/* Returns the file offset of the first record of a page. */
static size_t series_page_start(size_t page)
{
	return page == 0 ? sizeof(struct series_head) : page * SERIES_PAGE;
}

static size_t series_page_end(size_t page)
{
	return (page + 1) * SERIES_PAGE;
}

/*
 * Returns true if a valid record starts at offset `at` and ends by `end`.  Otherwise the rest of
 * the page is free.
 */
static bool has_valid_series_record(const struct buf *file, size_t at, size_t end)
{
	size_t values = series_value_count(series_head_of(file));
	const struct series_record *r = series_record_at(file, at);

	if (end - at < series_record_size(values, 0) || r->labels_len > METRIC_LABELS_MAX ||
	    r->size != series_record_size(values, r->labels_len) || r->size > end - at)
		return false;
	return r->check == crc32c(0, r->values + values, r->labels_len);
}

static struct series_item series_item_at(const struct buf *file, size_t at)
{
	const struct series_record *r = series_record_at(file, at);
	size_t values = series_value_count(series_head_of(file));

	return (struct series_item){.labels = {(const char *)(r->values + values), r->labels_len},
	                            .values = r->values,
	                            .updated_s = r->updated_s,
	                            .next = at + r->size};
}

bool series_next(const struct buf *file, struct series_item *it)
{
	size_t at = it->next == 0 ? series_page_start(0) : it->next;

	while (at < file->len) {
		size_t end = series_page_end(at / SERIES_PAGE);

		if (has_valid_series_record(file, at, end)) {
			*it = series_item_at(file, at);
			return true;
		}
		at = end;
	}
	return false;
}

/* The names and values of labels alternate, and each ends in a NUL. */
bool series_next_label(struct span *rest, struct span *ret_name, struct span *ret_value)
{
	*ret_name = span_cut(rest, '\0');
	*ret_value = span_cut(rest, '\0');
	return ret_name->len > 0;
}

/*
 * Returns true if `all` contains every label of `wanted`.  Both are sorted by name, so a single
 * pass can match whole name-value pairs.
 */
static bool contains_all_labels(struct span all, struct span wanted)
{
	for (struct span name, value; series_next_label(&all, &name, &value);)
		if (span_has_prefix(wanted, (struct span){name.p, name.len + value.len + 2}))
			span_take(&wanted, name.len + value.len + 2);
	return wanted.len == 0;
}

struct series_sum series_sum_matching(const struct buf *file, struct span labels)
{
	struct series_sum sum = {0};

	for (struct series_item it = {0}; series_next(file, &it);) {
		if (!contains_all_labels(it.labels, labels))
			continue;
		if (sum.count++ == 0 || it.updated_s > sum.updated_s)
			sum.updated_s = it.updated_s;
		sum.value += it.values[0];
	}
	return sum;
}

/* ---- Validating and growing the file. */

/*
 * Returns true if the bytes are alternating NUL-terminated names and values.  The other functions
 * rely on this.
 */
static bool is_valid_label_list(struct span labels)
{
	size_t strings = 0;

	for (size_t i = 0; i < labels.len; i++)
		strings += labels.p[i] == '\0';
	return strings % 2 == 0 && (labels.len == 0 || labels.p[labels.len - 1] == '\0');
}

/* Appends zeros up to the end of the last page, or a whole page if the last page is complete. */
static bool append_series_page(struct buf *file)
{
	const size_t size = SERIES_PAGE - file->len % SERIES_PAGE;
	char *to = buf_reserve(file, size);

	if (to == NULL)
		return false;
	memset(to, 0, size);
	file->len += size;
	return true;
}

int series_check(struct buf *file, struct err *e)
{
	const struct series_head *head;

	if (file->len == 0)
		return 0;
	if (file->len % SERIES_PAGE != 0 && !append_series_page(file))
		return buf_ok(file, e);
	head = series_head_of(file);
	if (file->len > SERIES_BYTES_MAX || memcmp(head->magic, magic, sizeof(magic)) != 0 ||
	    head->type < METRIC_COUNTER || head->type > METRIC_HISTOGRAM ||
	    head->bound_count > METRIC_BOUNDS_MAX ||
	    memchr(head->about, '\0', sizeof(head->about)) == NULL)
		return err_set(e, SERIES_DAMAGED, "its file is damaged");
	for (struct series_item it = {0}; series_next(file, &it);)
		if (!is_valid_label_list(it.labels))
			return err_set(e, SERIES_DAMAGED, "its file is damaged");
	return 0;
}

/* ---- Applying a change. */

static void init_metric_header(struct buf *file, const struct series_change *c)
{
	static const char *const about[] = {[METRIC_COUNTER] = "Counted by tally.",
	                                    [METRIC_GAUGE] = "Set by tally.",
	                                    [METRIC_HISTOGRAM] = "Observed by tally."};
	/* The default buckets suit the durations of commands, from 5 ms to an hour. */
	static const double usual[] = {0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1,
	                               2.5,   5,    10,    30,   60,  300,  900, 3600};
	struct series_head *head = (void *)file->data;

	*head = (struct series_head){
	    .type = c->type, .synced_ns = SERIES_UNSYNCED, .began_ns = c->now_ns};
	memcpy(head->magic, magic, sizeof(magic));
	memcpy(head->about, about[c->type], strlen(about[c->type]) + 1);
	if (c->type != METRIC_HISTOGRAM)
		return;
	head->bound_count = (uint32_t)(c->bound_count > 0 ? c->bound_count : COUNT(usual));
	memcpy(head->bounds, c->bound_count > 0 ? c->bounds : usual,
	       head->bound_count * sizeof(double));
}

static int check_type_and_bounds(const struct series_head *head, const struct series_change *c,
                                 struct err *e)
{
	if (head->type != c->type)
		return err_set(e, SERIES_MISMATCH, "it is a %s, not a %s",
		               metric_type_name((enum metric_type)head->type),
		               metric_type_name(c->type));
	if (c->bound_count > 0 &&
	    (c->bound_count != head->bound_count ||
	     memcmp(c->bounds, head->bounds, c->bound_count * sizeof(double)) != 0))
		return err_set(e, SERIES_MISMATCH, "it already exists with different buckets");
	return 0;
}

/*
 * Returns the offset of the record with these labels.  If there is no such record, sets *ret_is_new
 * and returns an offset with room for it, which may be the end of the file; *ret_count is then the
 * number of series.
 */
static size_t find_series_record(const struct buf *file, struct span labels, bool *ret_is_new,
                                 size_t *ret_count)
{
	size_t size = series_record_size(series_value_count(series_head_of(file)), labels.len);
	size_t room = file->len;

	*ret_count = 0;
	*ret_is_new = false;
	for (size_t page = 0; series_page_start(page) < file->len; page++) {
		size_t at = series_page_start(page);

		for (; has_valid_series_record(file, at, series_page_end(page));
		     at += series_record_at(file, at)->size) {
			if (span_is(series_item_at(file, at).labels, labels))
				return at;
			++*ret_count;
		}
		if (room == file->len && series_page_end(page) - at >= size)
			room = at;
	}
	*ret_is_new = true;
	return room;
}

static void init_series_record(struct buf *file, size_t at, struct span labels)
{
	size_t values = series_value_count(series_head_of(file));
	struct series_record *r = series_record_at(file, at);

	/* Clear the rest of the page, because it may contain garbage. */
	memset(r, 0, series_page_end(at / SERIES_PAGE) - at);
	r->size = (uint32_t)series_record_size(values, labels.len);
	r->labels_len = (uint32_t)labels.len;
	r->check = crc32c(0, labels.p, labels.len);
	if (labels.len > 0)
		memcpy(r->values + values, labels.p, labels.len);
}

static void update_series_values(const struct series_head *head, double *values, double v)
{
	size_t i = 0;

	if (head->type == METRIC_GAUGE) {
		values[0] = v;
	} else if (head->type == METRIC_COUNTER) {
		values[0] += v;
	} else {
		while (i < head->bound_count && v > head->bounds[i])
			i++;
		values[i]++;
		values[head->bound_count + 1] += v;
	}
}

static void set_metric_description(struct buf *file, const char *about, struct series_part *ret)
{
	struct series_head *head = (void *)file->data;

	if (about == NULL || strcmp(head->about, about) == 0)
		return;
	memset(head->about, 0, sizeof(head->about));
	memcpy(head->about, about, strlen(about));
	*ret = (struct series_part){0, sizeof(*head)};
}

int series_apply(struct buf *file, const struct series_change *c, struct series_result *ret,
                 struct err *e)
{
	const struct span overflow = {SERIES_OVERFLOW, sizeof(SERIES_OVERFLOW)};
	bool begins = file->len == 0;
	struct span labels = c->labels;
	struct series_record *r;
	size_t at, count;
	bool is_new;

	*ret = (struct series_result){0};
	if (begins && !append_series_page(file))
		return buf_ok(file, e);
	if (begins)
		init_metric_header(file, c);
	else if (check_type_and_bounds(series_head_of(file), c, e) < 0)
		return -1;
	at = find_series_record(file, labels, &is_new, &count);
	if (is_new && count >= SERIES_MAX && !span_is(labels, overflow)) {
		if (c->type == METRIC_GAUGE)
			return err_set(e, SERIES_FULL,
			               "the gauge has reached the limit of %d series; remove some "
			               "with 'tally rm'",
			               SERIES_MAX);
		labels = overflow;
		at = find_series_record(file, labels, &is_new, &count);
	}
	if (at == file->len && !append_series_page(file))
		return buf_ok(file, e);
	set_metric_description(file, c->about, &ret->head);
	if (is_new)
		init_series_record(file, at, labels);
	r = series_record_at(file, at);
	update_series_values(series_head_of(file), r->values, c->value);
	r->updated_s = (uint32_t)(c->now_ns / TEXT_NS_PER_S);
	ret->record.at = at + offsetof(struct series_record, updated_s);
	ret->record.len =
	    sizeof(r->updated_s) + series_value_count(series_head_of(file)) * sizeof(double);
	if (is_new)
		ret->record = (struct series_part){at, series_page_end(at / SERIES_PAGE) - at};
	if (begins) { /* For a new file, write the header and the record together. */
		ret->head.len = 0;
		ret->record = (struct series_part){0, SERIES_PAGE};
	}
	return 0;
}

size_t series_remove(struct buf *file, size_t page, struct span labels)
{
	size_t at = series_page_start(page), to = at;
	size_t removed = 0;

	while (has_valid_series_record(file, at, series_page_end(page))) {
		size_t size = series_record_at(file, at)->size;

		if (contains_all_labels(series_item_at(file, at).labels, labels)) {
			removed++;
		} else {
			memmove(file->data + to, file->data + at, size);
			to += size;
		}
		at += size;
	}
	if (removed > 0)
		memset(file->data + to, 0, series_page_end(page) - to);
	return removed;
}

/* ---- Start times. */

/* Returns the offset of the entry for these labels, or removals.len if there is no entry. */
static size_t find_series_removal(struct span removals, struct span labels,
                                  struct series_removal *ret)
{
	const uint64_t check = crc32c(0, labels.p, labels.len);

	for (size_t at = 0; at + sizeof(*ret) <= removals.len; at += sizeof(*ret)) {
		memcpy(ret, removals.p + at, sizeof(*ret));
		if (ret->check == check)
			return at;
	}
	*ret = (struct series_removal){.check = check};
	return removals.len;
}

void series_note_removals(struct buf *removals, const struct buf *file, struct span labels,
                          int64_t now_ns)
{
	const size_t size = sizeof(struct series_removal);

	removals->len -= removals->len % size;
	for (struct series_item it = {0}; series_next(file, &it);) {
		struct series_removal entry;
		size_t at;

		if (!contains_all_labels(it.labels, labels))
			continue;
		at = find_series_removal(buf_span(removals), it.labels, &entry);
		if (at < removals->len) {
			removals->len -= size;
			memmove(removals->data + at, removals->data + at + size,
			        removals->len - at);
		}
		entry.at_ns = now_ns;
		buf_add(removals, &entry, size);
	}
	if (removals->len > SERIES_REMOVALS_MAX * size)
		buf_consume(removals, removals->len - SERIES_REMOVALS_MAX * size);
}

int64_t series_start_ns(struct span removals, const struct buf *file, struct span labels)
{
	const int64_t began_ns = series_head_of(file)->began_ns;
	struct series_removal entry;

	(void)find_series_removal(removals, labels, &entry);
	return entry.at_ns > began_ns ? entry.at_ns : began_ns;
}

/* ---- The Prometheus text format. */

/* The parts that all samples of a series have in common. */
struct sample_name {
	const char *name, *added_label;
	struct span labels;
};

/* `bound` is the upper bound of a bucket, or NULL. */
static void put_sample(struct buf *to, struct sample_name s, const char *ending,
                       const double *bound, double value)
{
	char between = *s.added_label != '\0' ? ',' : '{';

	buf_printf(to, "%s%s%s%s", s.name, ending, between == ',' ? "{" : "", s.added_label);
	for (struct span name, text; series_next_label(&s.labels, &name, &text); between = ',') {
		buf_add_char(to, between);
		prometheus_put_label(to, name.p, text.p);
	}
	if (bound != NULL) {
		buf_printf(to, "%cle=\"", between);
		prometheus_put_number(to, *bound);
		buf_add_char(to, '"');
		between = ',';
	}
	buf_add_str(to, between == ',' ? "} " : " ");
	prometheus_put_number(to, value);
	buf_add_char(to, '\n');
}

static void put_histogram(struct buf *to, struct sample_name s, const struct series_head *head,
                          const double *values)
{
	const double infinite = __builtin_inf();
	double count = 0;

	for (size_t i = 0; i <= head->bound_count; i++) {
		count += values[i];
		put_sample(to, s, "_bucket", i < head->bound_count ? &head->bounds[i] : &infinite,
		           count);
	}
	put_sample(to, s, "_sum", NULL, values[head->bound_count + 1]);
	put_sample(to, s, "_count", NULL, count);
}

void series_put_labelled_text(const struct buf *file, const char *name, const char *label,
                              struct buf *to)
{
	const struct series_head *head = series_head_of(file);
	bool has_head = false;

	for (struct series_item it = {0}; series_next(file, &it); has_head = true) {
		const struct sample_name s = {name, label, it.labels};

		if (!has_head)
			prometheus_put_head(
			    to, name, metric_type_name((enum metric_type)head->type), head->about);
		if (head->type == METRIC_HISTOGRAM)
			put_histogram(to, s, head, it.values);
		else
			put_sample(to, s, "", NULL, it.values[0]);
	}
}

void series_put_text(const struct buf *file, const char *name, struct buf *to)
{
	series_put_labelled_text(file, name, "", to);
}
