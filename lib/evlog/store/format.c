/*
 * format: reads and writes the FORMAT file, a few lines of text with the store's uuid and settings
 * (evlog-format(5)).
 */
#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include "base/id.h"
#include "base/text.h"
#include "evlog/store/store_impl.h"
#include "os/access/untrusted.h"

#define FORMAT_NAME "FORMAT"
#define FORMAT_MAX  4096u
#define NUMBER_KEY  "evlog "

int format_write(const struct io *io, int dir, const struct evlog_init *init, unsigned number,
                 struct err *e)
{
	struct buf b = {0};
	char time[TEXT_TIME_LEN];
	char uuid[ID_HEX_LEN];
	int r;

	text_put_time(time, init->now_ns);
	buf_printf(&b, NUMBER_KEY "%u\nuuid ", number);
	id_put_hex(uuid, init->uuid);
	buf_add(&b, uuid, sizeof(uuid));
	buf_printf(&b, "\ncreated %.*s\nsegment-size %llu\nmode %s\n", TEXT_TIME_LEN, time,
	           (unsigned long long)(init->segment_size != 0 ? init->segment_size
	                                                        : EVLOG_SEGMENT_DEFAULT),
	           init->shared ? "shared" : "private");
	r = buf_ok(&b, e);
	if (r == 0)
		r = file_replace(io, dir, FORMAT_NAME, b.data, b.len, init->shared ? 0660 : 0600,
		                 e);
	buf_done(&b);
	return r;
}

/*
 * Overwriting a single byte is atomic.  Unlike a rename, it also keeps the file's owner, group and
 * mode, whichever member of a shared store does it.
 */
int format_raise(const struct io *io, int dir, struct err *e)
{
	static_assert(EVLOG_FORMAT <= 9, "the format number must have one digit");
	const char digit = '0' + EVLOG_FORMAT;
	const int fd = untrusted_open(io, dir, FORMAT_NAME, O_RDWR, 0, e);
	int r = fd < 0 ? -1 : file_write_all(io, fd, &digit, 1, sizeof(NUMBER_KEY) - 1, e);

	if (r == 0 && io->fsync(fd) < 0)
		r = err_sys(e, "sync '" FORMAT_NAME "'");
	file_close(io, fd);
	return r < 0 ? err_wrap(e, "raise the format to %u", EVLOG_FORMAT) : 0;
}

/*
 * Parses one "key value" line of FORMAT.  Returns -1 if this version does not know the key or the
 * value is invalid.
 */
static int parse_format_line(struct span line, struct format *f, bool *has_uuid)
{
	struct span value = line;
	const struct span key = span_cut(&value, ' ');
	struct err ignored;

	if (value.p == NULL)
		return -1;
	if (span_is(key, span_str("uuid"))) {
		*has_uuid = true;
		return value.len == ID_HEX_LEN ? id_parse(value.p, value.len, f->uuid, &ignored)
		                               : -1;
	}
	if (span_is(key, span_str("segment-size")))
		return text_get_u64(value.p, value.len, EVLOG_SEGMENT_MIN, EVLOG_SEGMENT_MAX,
		                    &f->segment_size, &ignored);
	if (span_is(key, span_str("mode"))) {
		f->shared = span_is(value, span_str("shared"));
		return f->shared || span_is(value, span_str("private")) ? 0 : -1;
	}
	return span_is(key, span_str("created")) ? 0 : -1;
}

static int parse_format_number(struct span line, struct format *f, struct err *e)
{
	const size_t at = sizeof(NUMBER_KEY) - 1;
	uint64_t number;

	if (!span_has_prefix(line, span_str(NUMBER_KEY)) ||
	    text_get_u64(line.p + at, line.len - at, 1, UINT32_MAX, &number, e) < 0 ||
	    line.p[at] == '0')
		return err_set(e, EVLOG_FOREIGN,
		               "FORMAT does not begin with 'evlog' and a number: it is damaged, or "
		               "belongs to another program");
	if (number > EVLOG_FORMAT)
		return err_set(e, EVLOG_FOREIGN,
		               "FORMAT has the number %ju, which needs a newer version of shoal",
		               (uintmax_t)number);
	f->number = (unsigned)number;
	return 0;
}

static int parse_format_text(struct span text, struct format *f, struct err *e)
{
	struct span line = span_str("");
	bool has_uuid = false;

	(void)span_next_line(&text, &line);
	if (parse_format_number(line, f, e) < 0)
		return -1;
	while (span_next_line(&text, &line))
		if (parse_format_line(line, f, &has_uuid) < 0)
			return err_set(e, EVLOG_FOREIGN,
			               "FORMAT has a line that this version does not know: '%.*s'",
			               (int)(line.len > 80 ? 80 : line.len), line.p);
	return has_uuid ? 0 : err_set(e, EVLOG_FOREIGN, "FORMAT has no uuid line");
}

int format_read(int dir, struct format *f, struct err *e)
{
	struct buf b = {0};
	int r = -1;

	*f = (struct format){.segment_size = EVLOG_SEGMENT_DEFAULT};
	if (untrusted_read(dir, FORMAT_NAME, FORMAT_MAX, &b, e) == 0)
		r = parse_format_text(buf_span(&b), f, e);
	else if (e->code == ENOENT)
		err_set(e, EVLOG_NO_STORE, "no FORMAT file");
	buf_done(&b);
	return r;
}

const unsigned char *evlog_uuid(const struct evlog *s)
{
	return s->uuid;
}

bool evlog_is_shared(const struct evlog *s)
{
	return s->mode == 0660;
}
