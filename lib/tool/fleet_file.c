#include "tool/fleet_file.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include "base/text.h"
#include "base/text_file.h"
#include "os/access/keyfile.h"
#include "os/access/secret.h"
#include "os/file.h"

#define FORMAT_NAME    "shoal-fleet"
#define FORMAT_VERSION "1"
#define NAME_CHARS     "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_"

/* The lines that may occur only once. */
enum single_line { LINE_SERIAL = 1, LINE_KEY = 2, LINE_VIGIL_KEY = 4, LINE_END = 8 };

size_t fleet_find_host(const struct fleet *f, struct span host)
{
	size_t i = 0;

	while (i < f->host_count && !span_is_nocase(host, span_str(f->hosts[i])))
		i++;
	return i;
}

/* A host goes into URLs, a crontab and shell words, so only harmless characters are accepted. */
static bool is_valid_host(const char *name, size_t len)
{
	struct in6_addr ignored;

	if (len == 0 || len != strlen(name))
		return false;
	if (strspn(name, "0123456789.") == len)
		return inet_pton(AF_INET, name, &ignored) == 1;
	return inet_pton(AF_INET6, name, &ignored) == 1 ||
	       (*name != '-' && strspn(name, NAME_CHARS) == len);
}

int fleet_add_host(struct fleet *f, struct span host, struct err *e)
{
	char name[FLEET_HOST_MAX + 1] = "";

	if (host.len > 2 && host.p[0] == '[' && host.p[host.len - 1] == ']')
		host = (struct span){host.p + 1, host.len - 2};
	if (host.len > 0 && host.len <= FLEET_HOST_MAX)
		memcpy(name, host.p, host.len);
	if (!is_valid_host(name, host.len))
		return err_set(e, EBADMSG,
		               "a host must be a name or an IP address, without a port");
	if (fleet_find_host(f, host) < f->host_count)
		return err_set(e, EBADMSG, "a host is listed twice");
	if (f->host_count == FLEET_HOSTS_MAX)
		return err_set(e, EBADMSG, "a fleet has at most %d members; join others as clients",
		               FLEET_HOSTS_MAX);
	memcpy(f->hosts[f->host_count++], name, sizeof(name));
	return 0;
}

int fleet_check_size(const struct fleet *f, struct err *e)
{
	if (f->host_count % 2 == 1)
		return 0;
	return err_set(e, EBADMSG,
	               "a fleet needs 1, 3, 5 or 7 members, because more than half of them must "
	               "be running; join a further host as a client");
}

void fleet_add_receivers(struct buf *b, struct span text)
{
	struct span line;

	for (size_t number = 0; text_file_next_line(&text, &line, &number);)
		if (*line.p != '#') {
			buf_add(b, line.p, line.len);
			buf_add_char(b, '\n');
		}
}

void fleet_put_address(struct buf *b, const char *host, unsigned port)
{
	buf_printf(b, strchr(host, ':') != NULL ? "[%s]:%u" : "%s:%u", host, port);
}

static int parse_fleet_line(struct fleet *f, struct span value, unsigned *seen, struct err *e)
{
	const struct span name = span_cut(&value, ' ');
	enum single_line line;
	struct err ignored;

	if (span_is(name, span_str("host")))
		return fleet_add_host(f, value, e);
	if (span_is(name, span_str("receiver"))) {
		fleet_add_receivers(&f->receivers, value);
		return buf_ok(&f->receivers, e);
	}
	if (span_is(name, span_str("serial")) &&
	    text_get_u64(value.p, value.len, 1, INT64_MAX, &f->serial, &ignored) == 0)
		line = LINE_SERIAL;
	else if (span_is(name, span_str("key")) && keyfile_parse(value, f->key))
		line = LINE_KEY;
	else if (span_is(name, span_str("vigil-key")) && keyfile_parse(value, f->vigil_key))
		line = LINE_VIGIL_KEY;
	else if (span_is(name, span_str("end")) && value.len == 0)
		line = LINE_END;
	else
		return err_set(e, EBADMSG, "the line is damaged or incomplete");
	if ((*seen & line) != 0)
		return err_set(e, EBADMSG, "the line is repeated");
	*seen |= line;
	return 0;
}

static bool next_fleet_line(struct span *rest, struct span *line, size_t *number)
{
	while (text_file_next_line(rest, line, number))
		if (*line->p != '#')
			return true;
	return false;
}

int fleet_parse(struct fleet *f, struct span text, struct err *e)
{
	struct span rest = text, line;
	size_t number = 0;
	unsigned seen = 0;

	if (!next_fleet_line(&rest, &line, &number) ||
	    !span_is(span_cut(&line, ' '), span_str(FORMAT_NAME))) {
		err_set(e, EBADMSG, "it is not the output of 'shoal fleet new' or 'show'");
		return text_file_explain(e, text);
	}
	if (!span_is(line, span_str(FORMAT_VERSION)))
		return err_set(e, EBADMSG, "it has an unknown format version; upgrade shoal");
	while (next_fleet_line(&rest, &line, &number))
		if ((seen & LINE_END) != 0)
			return err_set(e, EBADMSG, "line %zu follows the line 'end'", number);
		else if (parse_fleet_line(f, line, &seen, e) < 0)
			return err_wrap(e, "line %zu", number);
	if ((seen & LINE_END) == 0 || (seen & LINE_SERIAL) == 0)
		return err_set(e, EBADMSG, "it is incomplete; copy it again");
	f->has_keys = (seen & LINE_KEY) != 0 && (seen & LINE_VIGIL_KEY) != 0;
	return fleet_check_size(f, e);
}

void fleet_put(struct buf *b, const struct fleet *f, bool with_keys)
{
	buf_add_str(b, with_keys ? "# Keep this file secret: it gives full control of the fleet.\n"
	                         : "# Written by shoal fleet join; see shoal-fleet(7).\n");
	buf_printf(b, FORMAT_NAME " " FORMAT_VERSION "\nserial %ju\n", (uintmax_t)f->serial);
	for (size_t i = 0; i < f->host_count; i++)
		buf_printf(b, "host %s\n", f->hosts[i]);
	if (with_keys) {
		buf_add_str(b, "key ");
		keyfile_put(b, f->key);
		buf_add_str(b, "vigil-key ");
		keyfile_put(b, f->vigil_key);
	}
	for (struct span rest = buf_span(&f->receivers), line; span_next_line(&rest, &line);) {
		buf_add_str(b, "receiver ");
		buf_add(b, line.p, line.len);
		buf_add_char(b, '\n');
	}
	buf_add_str(b, "end\n");
}

int fleet_read_record(struct fleet *f, struct err *e)
{
	struct buf text = {0};
	int result = 0;

	if (file_read(AT_FDCWD, FLEET_RECORD, FLEET_FILE_MAX, &text, e) < 0)
		return e->code == ENOENT ? 0 : -1;
	if (fleet_parse(f, buf_span(&text), e) < 0)
		result = err_wrap(e, FLEET_RECORD);
	secret_done(&text);
	return result;
}

void fleet_done(struct fleet *f)
{
	secret_done(&f->receivers);
	crypt_wipe(f, sizeof(*f));
}
