#include "metrics/metric.h"

#include <ctype.h>
#include <errno.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"

const char *metric_type_name(enum metric_type type)
{
	return type == METRIC_COUNTER ? "counter" : type == METRIC_GAUGE ? "gauge" : "histogram";
}

/* ---- Names. */

static bool is_prometheus_identifier(const char *p, size_t len)
{
	for (size_t i = 0; i < len; i++)
		if (p[i] != '_' && !isalpha((unsigned char)p[i]) &&
		    (i == 0 || !isdigit((unsigned char)p[i])))
			return false;
	return len > 0;
}

bool metric_is_name(const char *name)
{
	const size_t len = strlen(name);

	return is_prometheus_identifier(name, len) && *name != '_' && len <= METRIC_NAME_MAX;
}

int metric_check_name(const char *name, enum metric_type type, struct err *e)
{
	const bool is_total = span_has_suffix(span_str(name), span_str("_total"));

	if (!metric_is_name(name))
		return err_set(e, EINVAL,
		               "'%s' is not a valid metric name: use a letter, then letters, "
		               "digits and '_', up to %d in all",
		               name, METRIC_NAME_MAX);
	if (type == METRIC_COUNTER && !is_total)
		return err_set(e, EINVAL,
		               "'%s': the name of a counter must end in _total, as in '%s_total'",
		               name, name);
	if (type != METRIC_COUNTER && is_total)
		return err_set(e, EINVAL,
		               "'%s': the suffix _total is only for counters, not for a %s", name,
		               metric_type_name(type));
	return 0;
}

int metric_check_description(const char *text, struct err *e)
{
	if (*text == '\0' || strlen(text) > METRIC_ABOUT_MAX || strpbrk(text, "\n\r") != NULL ||
	    !text_is_utf8(text, strlen(text)))
		return err_set(e, EINVAL,
		               "the description must be one line of text, up to %d bytes",
		               METRIC_ABOUT_MAX);
	return 0;
}

/* ---- Labels. */

static int compare_labels(const void *a, const void *b)
{
	const char *one = *(const char *const *)a;
	const char *other = *(const char *const *)b;

	return span_compare((struct span){one, strcspn(one, "=")},
	                    (struct span){other, strcspn(other, "=")});
}

static int check_label(const char *word, struct err *e)
{
	size_t len = strcspn(word, "=");

	if (word[len] == '\0')
		return err_set(e, EINVAL, "'%s' is not a label of the form NAME=VALUE", word);
	if (!is_prometheus_identifier(word, len) || strncmp(word, "__", 2) == 0)
		return err_set(e, EINVAL,
		               "'%.*s' is not a valid label name: use letters, digits and '_', and "
		               "do not begin with a digit or '__'",
		               (int)len, word);
	if (strncmp(word, "le=", 3) == 0 || strncmp(word, "quantile=", 9) == 0)
		return err_set(e, EINVAL, "the label '%.*s' is reserved by Prometheus", (int)len,
		               word);
	if (!text_is_utf8(word + len, strlen(word + len)))
		return err_set(e, EINVAL, "the value of label '%.*s' is not valid UTF-8", (int)len,
		               word);
	return 0;
}

int metric_parse_labels(char *const *words, size_t count, struct buf *ret, struct err *e)
{
	const char *sorted[METRIC_LABEL_MAX];
	size_t before = ret->len;

	if (count > METRIC_LABEL_MAX)
		return err_set(e, EINVAL, "a series can have at most %d labels", METRIC_LABEL_MAX);
	for (size_t i = 0; i < count; i++) {
		if (check_label(words[i], e) < 0)
			return -1;
		sorted[i] = words[i];
	}
	if (count > 1)
		qsort(sorted, count, sizeof(sorted[0]), compare_labels);
	for (size_t i = 0; i < count; i++) {
		const char *is = strchr(sorted[i], '=');

		if (i > 0 && compare_labels(&sorted[i - 1], &sorted[i]) == 0)
			return err_set(e, EINVAL, "label '%.*s' is given twice",
			               (int)(is - sorted[i]), sorted[i]);
		if (is[1] == '\0')
			continue;
		buf_add(ret, sorted[i], (size_t)(is - sorted[i]));
		buf_add_char(ret, '\0');
		buf_add(ret, is + 1, strlen(is + 1) + 1);
	}
	if (ret->len - before > METRIC_LABELS_MAX)
		return err_set(e, EINVAL, "labels can have at most %d bytes in all",
		               METRIC_LABELS_MAX);
	return buf_ok(ret, e);
}

/* ---- Values. */

/*
 * Parses a finite decimal number at the start of `text`, and sets *ret_end to its end.  The
 * characters are checked separately, because strtod(3) also accepts hexadecimal numbers, leading
 * blanks and "infinity".
 */
static bool parse_finite_decimal(const char *text, const char **ret_end, double *ret)
{
	size_t len = strspn(text, "0123456789.eE+-");
	char *end;

	*ret = strtod(text, &end);
	*ret_end = end;
	return len > 0 && end == text + len && isfinite(*ret);
}

static const char *get_number_error_hint(const char *number, const char *rest)
{
	if (*number == '\0')
		return ": it is empty";
	if (rest == number)
		return "";
	if (*rest == ',')
		return ": write 1.5 with a point, and 1500 without a separator";
	if (isalpha((unsigned char)*rest) || *rest == '%')
		return ": leave out the unit, and give seconds or bytes, such as 0.25 for 250ms";
	return "";
}

int metric_parse_value(const char *text, double *ret, struct err *e)
{
	/*
	 * Ignore blanks, because programs pad their numbers, and lines from Windows or HTTP end in
	 * a carriage return.
	 */
	static const char blanks[] = " \t\r\n";
	const char *number = text + strspn(text, blanks), *rest;
	double v;
	const bool is_valid = parse_finite_decimal(number, &rest, &v);

	rest += strspn(rest, blanks);
	if (!is_valid || *rest != '\0')
		return err_set(e, EINVAL, "'%s' is not a number%s", text,
		               get_number_error_hint(number, rest));
	*ret = v;
	return 0;
}

int metric_add_bounds(const char *text, double ret[METRIC_BOUNDS_MAX], int count, struct err *e)
{
	for (const char *p = text;; p++) {
		if (count == METRIC_BOUNDS_MAX)
			return err_set(e, EINVAL, "there are more than %d buckets",
			               METRIC_BOUNDS_MAX);
		if (!parse_finite_decimal(p, &p, &ret[count]) || (*p != ',' && *p != '\0'))
			return err_set(e, EINVAL, "'%s' is not a comma-separated list of numbers",
			               text);
		/* cppcheck-suppress arrayIndexOutOfBoundsCond ; count is below the limit here. */
		if (count > 0 && ret[count] <= ret[count - 1])
			return err_set(e, EINVAL,
			               "'%s': each bound must be greater than the one before",
			               text);
		count++;
		if (*p == '\0')
			return count;
	}
}
