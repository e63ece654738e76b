/* s3_list: lists the objects under the prefix with ListObjectsV2, page by page. */
#include <string.h>

#include "base/text.h"
#include "net/s3/s3_impl.h"
#include "net/s3/s3_xml.h"
#include "os/clock.h"

#define PAGES_MAX     10000 /* A page has up to 1,000 objects. */
#define KEY_SIZE      1025
#define NEXT_KEY_SIZE 4096

/* Appends the page that follows the continuation token `next`, and replaces that token. */
static int read_list_page(struct s3 *s, char next[NEXT_KEY_SIZE], struct buf *ret,
                          int64_t timeout_ns, struct err *e)
{
	const struct s3_request r = {
	    .method = "GET", .name = "", .deadline_ns = clock_mono_ns() + timeout_ns};
	struct buf query = {0};
	struct s3_reply reply;
	char is_truncated[sizeof("false")];
	int n;

	if (next[0] != '\0') {
		buf_add_str(&query, "continuation-token=");
		http_percent_encode(&query, span_str(next));
		buf_add_char(&query, '&');
	}
	buf_add_str(&query, "delimiter=%2F&list-type=2&prefix=");
	http_percent_encode(&query, s->prefix);
	buf_add_str(&query, s->prefix.len > 0 ? "%2F" : "");
	n = buf_ok(&query, e) < 0 ? -1 : s3_query(s, &r, buf_span(&query), &reply, e);
	buf_done(&query);
	if (n < 0)
		return -1;
	next[0] = '\0';
	/* S3 can send the status 200 before it fails, so the page may be incomplete. */
	if (n == 0 || !span_contains(reply.body, "</ListBucketResult>") ||
	    (s3_xml_text(reply.body, "IsTruncated", is_truncated, sizeof(is_truncated)) &&
	     strcmp(is_truncated, "true") == 0 &&
	     (!s3_xml_text(reply.body, "NextContinuationToken", next, NEXT_KEY_SIZE) ||
	      next[0] == '\0')))
		return err_set(e, S3_UNSUPPORTED,
		               "the server has sent an incomplete list of the bucket '%s'",
		               s->bucket);
	buf_add(ret, reply.body.p, reply.body.len);
	return buf_ok(ret, e);
}

/* Returns false for an object whose name does not have the suffix, or cannot be ours. */
static bool parse_listed_object(const struct s3 *s, struct span xml, const char *suffix,
                                struct s3_object *ret)
{
	const size_t skip = s->prefix.len + (s->prefix.len > 0);
	char text[KEY_SIZE];
	struct err ignored;
	int64_t written_ns;
	size_t len;

	(void)s3_xml_text(xml, "Key", text, sizeof(text));
	len = strlen(text);
	if (len < skip + strlen(suffix) || len - skip >= sizeof(ret->name) ||
	    strcmp(text + len - strlen(suffix), suffix) != 0)
		return false;
	*ret = (struct s3_object){0};
	memcpy(ret->name, text + skip, len - skip);
	if (s3_xml_text(xml, "Size", text, sizeof(text)))
		(void)text_u64(text, 0, UINT64_MAX, &ret->size, &ignored);
	if (s3_xml_text(xml, "LastModified", text, sizeof(text)) &&
	    text_get_time(text, strlen(text), &written_ns, &ignored) == 0 && written_ns > 0 &&
	    written_ns < s3_now_ns(s))
		ret->age_ns = s3_now_ns(s) - written_ns;
	return true;
}

int s3_list(struct s3 *s, const char *suffix,
            int (*each)(void *arg, const struct s3_object *o, struct err *e), void *arg,
            int64_t timeout_ns, struct err *e)
{
	char next[NEXT_KEY_SIZE] = "";
	struct buf page = {0};
	struct s3_object o;
	int pages = 0;
	int r;

	do {
		buf_clear(&page);
		r = ++pages <= PAGES_MAX
		        ? read_list_page(s, next, &page, timeout_ns, e)
		        : err_set(e, S3_UNSUPPORTED,
		                  "the list of the bucket '%s' has more than %d pages", s->bucket,
		                  PAGES_MAX);
		for (struct span rest = buf_span(&page), xml;
		     r >= 0 && s3_xml_next(&rest, "Contents", &xml);)
			if (parse_listed_object(s, xml, suffix, &o))
				r = each(arg, &o, e);
	} while (r >= 0 && next[0] != '\0');
	buf_done(&page);
	return r < 0 ? -1 : 0;
}
