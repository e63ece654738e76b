#include "sagarun/journal/output.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/base64.h"
#include "base/json/json_out.h"
#include "base/text.h"
#include "os/access/untrusted.h"
#include "sagarun/definition/placeholder.h"

#define SUFFIX      ".output"
#define TEMP_SUFFIX SUFFIX ".tmp."
#define HEADER_LEN  (sizeof(OUTPUT_HEADER) - 1)
#define NAME_SIZE   (SAGA_ID_MAX + 1 + SAGA_NAME_MAX + sizeof(SUFFIX))

bool output_is_text(struct span bytes)
{
	return bytes.len == 0 ||
	       (text_is_utf8(bytes.p, bytes.len) && memchr(bytes.p, 0, bytes.len) == NULL);
}

/* Builds the name of the output file, and returns a descriptor of its directory, or -1. */
static int locate_output_file(const struct output_ref *p, char ret_name[NAME_SIZE], struct err *e)
{
	snprintf(ret_name, NAME_SIZE, "%s:%s" SUFFIX, p->journal->id,
	         p->journal->def->steps[p->step].name);
	if (p->dir == NULL)
		return err_set(e, ENOENT, "there is no directory for long outputs");
	return file_open_dir(&io_os, AT_FDCWD, p->dir, e);
}

static int write_output_file(const struct output_ref *p, struct span bytes, struct err *e)
{
	char name[NAME_SIZE];
	struct buf file = {0};
	int dir = locate_output_file(p, name, e);
	int r = -1;

	buf_add_str(&file, OUTPUT_HEADER);
	buf_add(&file, bytes.p, bytes.len);
	if (dir >= 0 && buf_ok(&file, e) == 0)
		r = file_replace(&io_os, dir, name, file.data, file.len, 0600, e);
	buf_done(&file);
	file_close(&io_os, dir);
	return r < 0 ? err_wrap(e, "save the step's output") : 0;
}

int output_store(const struct output_ref *p, struct span bytes, struct buf *ret_output,
                 struct buf *ret_printed, struct err *e)
{
	struct span text = bytes;

	if (bytes.len > OUTPUT_RECORD_MAX) {
		if (write_output_file(p, bytes, e) < 0)
			return -1;
		buf_add_str(ret_output, "\"\"");
		buf_add_str(ret_printed, "true");
		return 0;
	}
	while (text.len > 0 && text.p[text.len - 1] == '\n')
		text.len--;
	/* Bytes that are not UTF-8 are replaced here. */
	json_out_string(ret_output, text.p, text.len);
	if (!output_is_text(text)) {
		buf_add_char(ret_printed, '"');
		base64_encode(ret_printed, bytes.p, bytes.len);
		buf_add_char(ret_printed, '"');
	} else if (bytes.len - text.len != (text.len > 0 ? 1u : 0u)) {
		json_out_u64(ret_printed, bytes.len - text.len);
	}
	return buf_ok(ret_output, e) < 0 ? -1 : buf_ok(ret_printed, e);
}

static bool is_output_in_file(const struct output_ref *p)
{
	return span_is(p->journal->printed[p->step], span_str("true"));
}

/* Opens the output file and checks its header.  Returns the descriptor, or -1 on error. */
static int open_output_file(const struct output_ref *p, struct err *e)
{
	char header[HEADER_LEN];
	char name[NAME_SIZE];
	int dir = locate_output_file(p, name, e);
	int fd = dir < 0 ? -1 : untrusted_open(&io_os, dir, name, O_RDONLY, 0, e);
	ssize_t n = fd < 0 ? -1 : file_read_at(&io_os, fd, header, HEADER_LEN, 0, e);

	file_close(&io_os, dir);
	if (n == HEADER_LEN && memcmp(header, OUTPUT_HEADER, HEADER_LEN) == 0)
		return fd;
	file_close(&io_os, fd);
	if (n < 0 && e->code != ENOENT)
		return -1;
	return err_set(e, EBADMSG,
	               "the output of step '%s' is lost: the file '%s' is %s; 'shoal backup' saves "
	               "it, but 'evlog backup' does not",
	               p->journal->def->steps[p->step].name, name, n < 0 ? "missing" : "damaged");
}

int output_check(const struct output_ref *p, struct err *e)
{
	int fd;

	if (!is_output_in_file(p))
		return 0;
	fd = open_output_file(p, e);
	file_close(&io_os, fd);
	return fd < 0 ? -1 : 0;
}

static int read_output_file(const struct output_ref *p, struct buf *to, struct err *e)
{
	const int fd = open_output_file(p, e);
	int r = fd < 0 ? -1 : 0;

	if (r == 0 && lseek(fd, HEADER_LEN, SEEK_SET) < 0)
		r = err_sys(e, "read the output of a step");
	if (r == 0)
		r = file_read_fd(fd, "the output of a step", OUTPUT_FILE_MAX, to, e);
	if (r < 0 && e->code == EFBIG)
		e->code = EBADMSG;
	file_close(&io_os, fd);
	return r;
}

int output_load(const struct output_ref *p, struct buf *to, struct err *e)
{
	const struct span printed = p->journal->printed[p->step];
	const struct span output = p->journal->outputs[p->step];
	const size_t before = to->len;
	uint64_t line_ends;

	if (is_output_in_file(p))
		return read_output_file(p, to, e);
	if (printed.len > 0 && printed.p[0] == '"')
		return base64_decode(to, printed.p + 1, printed.len - 2, e) < 0 ? -1
		                                                                : buf_ok(to, e);
	if (output.len > 0 && placeholder_put_member(to, output, (struct span){"", 0}, e) < 0)
		return -1;
	line_ends = to->len > before;
	if (printed.len > 0 &&
	    text_get_u64(printed.p, printed.len, 0, OUTPUT_RECORD_MAX, &line_ends, e) < 0)
		return -1;
	for (; line_ends > 0; line_ends--)
		buf_add_char(to, '\n');
	return buf_ok(to, e);
}

int output_load_trimmed(const struct output_ref *p, struct buf *to, struct err *e)
{
	const struct span output = p->journal->outputs[p->step];

	if (p->journal->printed[p->step].len == 0)
		return output.len > 0 ? placeholder_put_member(to, output, span_str(""), e) : 0;
	if (output_load(p, to, e) < 0)
		return -1;
	while (to->len > 0 && to->data[to->len - 1] == '\n')
		to->len--;
	return 0;
}

bool output_parse_file_name(const char *name, char ret[SAGA_ID_MAX + 1])
{
	const char *colon = strchr(name, ':');
	const char *dot = colon != NULL ? strchr(colon, '.') : NULL;

	if (dot == NULL || !saga_id_is_valid(name, (size_t)(colon - name)) ||
	    !saga_name_is_valid(colon + 1, (size_t)(dot - colon - 1)) ||
	    (strcmp(dot, SUFFIX) != 0 && strncmp(dot, TEMP_SUFFIX, strlen(TEMP_SUFFIX)) != 0))
		return false;
	snprintf(ret, SAGA_ID_MAX + 1, "%.*s", (int)(colon - name), name);
	return true;
}
