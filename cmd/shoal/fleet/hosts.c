/* hosts: examines the settings and addresses of this host, and the nodes of the members. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/json/json_each.h"
#include "base/url/url.h"
#include "fleet/fleet.h"
#include "net/dial.h"
#include "os/access/keyfile.h"
#include "os/file.h"
#include "os/wait.h"
#include "tool/exit_status.h"
#include "tool/settings.h"
#include "vigil/run/run_record.h"

#define CONNECT_MS 3000

/* ---- Texts */

const char *read_text_or_empty(const char *path)
{
	struct buf b = {0};
	struct err e;

	if (file_read(AT_FDCWD, path, FLEET_FILE_MAX, &b, &e) < 0 && e.code != ENOENT)
		tool_fail(&e);
	return keep_text(&b);
}

struct span read_own_receivers(void)
{
	struct buf b = {0};

	fleet_add_receivers(&b, span_str(read_text_or_empty(RECEIVERS_PATH)));
	return span_str(keep_text(&b));
}

const char *make_secret_path(struct span text)
{
	struct err e;
	const int fd = file_from_bytes(text.p, text.len, &e);

	if (fd < 0 || (fchmod(fd, 0600) < 0 && err_sys(&e, "protect a secret in memory") < 0))
		tool_fail(&e);
	return format_permanent("/proc/%d/fd/%d", (int)getpid(), fd);
}

const char *key_as_text(const unsigned char key[CRYPT_KEY_LEN])
{
	struct buf b = {0};

	keyfile_put(&b, key);
	return keep_text(&b);
}

const char *fleet_address(const char *host, enum fleet_port port)
{
	struct buf b = {0};

	fleet_put_address(&b, host, port);
	return keep_text(&b);
}

const char *fleet_host_url(const char *host, enum fleet_port port)
{
	return format_permanent("http://%s", fleet_address(host, port));
}

const char *fleet_store_url(const struct fleet *f, enum fleet_port port)
{
	const char *url = fleet_host_url(f->hosts[0], port);

	for (size_t i = 1; i < f->host_count; i++)
		url = format_permanent("%s,%s", url, fleet_address(f->hosts[i], port));
	return url;
}

const char *peer_name_of(const char *host)
{
	char name[RECORD_HOST_MAX + 1];

	record_make_server_name(name, RECORD_PEER_PREFIX, host);
	return format_permanent("%s", name);
}

/* ---- This host */

size_t find_own_position(const struct fleet *f)
{
	size_t own = f->host_count;

	for (size_t i = 0; i < f->host_count; i++) {
		char address[OWN_ADDRESS_MAX];
		const enum address_place place = own_addresses_locate(f->hosts[i], address);

		/* Debian maps the host's own name to 127.0.1.1. */
		if (place == ADDRESS_LOOPBACK && f->host_count > 1)
			refuse_join("%s means %s here, which other hosts cannot reach: correct "
			            "/etc/hosts, or list IP addresses",
			            f->hosts[i], address);
		if (place != ADDRESS_ELSEWHERE && own < f->host_count)
			refuse_join("both %s and %s belong to this host: list each host once",
			            f->hosts[own], f->hosts[i]);
		if (place != ADDRESS_ELSEWHERE)
			own = i;
	}
	return own;
}

static void read_current_members(struct fleet *f)
{
	struct buf store = {0};
	struct url url = {0};
	struct err e;

	if (settings_of_system("", "RAFTD_STORE", &store, &e) < 0)
		tool_fail(&e);
	if (*store.data == '\0')
		tool_dief(TOOL_CONFIG,
		          "this host is not in a fleet: " ENV_FILE " has no RAFTD_STORE");
	if (url_parse(&url, store.data, &e) < 0)
		tool_die(TOOL_CONFIG, &e);
	for (size_t i = 0; i < url.hosts; i++)
		if (url.scheme != URL_HTTP ||
		    (url.host[i].port != 0 && url.host[i].port != RAFTD_PORT))
			tool_dief(TOOL_CONFIG, "RAFTD_STORE must use http:// and port %d",
			          RAFTD_PORT);
		else if (fleet_add_host(f, span_str(url.host[i].name), &e) < 0)
			tool_dief(TOOL_CONFIG, "RAFTD_STORE: %s", e.msg);
	url_done(&url);
	buf_done(&store);
}

struct span find_reporting_url(const char *cron)
{
	for (struct span rest = span_str(cron), line; span_next_line(&rest, &line);)
		for (struct span word; line.len > 0 && *line.p != '#';) {
			word = span_cut(&line, ' ');
			if (span_is(word, span_str("--server")))
				return span_cut(&line, ' ');
		}
	return (struct span){0};
}

/* A fleet that was set up by hand may have its vigil server on any member. */
static void move_server_to_front(struct fleet *f)
{
	const struct span found = find_reporting_url(read_text_or_empty(CRON_FILE));
	const char *option;
	char address[OWN_ADDRESS_MAX], server[FLEET_HOST_MAX + 1];
	size_t at = f->host_count;
	struct url url = {0};
	struct err ignored;

	if (found.len == 0)
		return;
	option = keep_span(found);
	if (url_parse(&url, option, &ignored) == 0 && url.scheme == URL_HTTP)
		at = own_addresses_locate(url.host[0].name, address) == ADDRESS_LOOPBACK
		         ? find_own_position(f)
		         : fleet_find_host(f, span_str(url.host[0].name));
	url_done(&url);
	if (at == f->host_count)
		tool_dief(
		    TOOL_CONFIG,
		    "this host reports to %s, but a fleet's vigil server must be at http:// and "
		    "a host of RAFTD_STORE",
		    option);
	memcpy(server, f->hosts[at], sizeof(server));
	memmove(f->hosts[1], f->hosts[0], at * sizeof(server));
	memcpy(f->hosts[0], server, sizeof(server));
}

void read_current_fleet(struct fleet *f)
{
	const char *vigil_key = access(HOST_KEY_FILE, F_OK) == 0 ? HOST_KEY_FILE : SERVER_KEY_FILE;
	struct err e;

	read_current_members(f);
	move_server_to_front(f);
	if (keyfile_read(KEY_FILE, f->key, NULL, &e) < 0)
		tool_die(TOOL_CONFIG, &e);
	if (access(vigil_key, F_OK) < 0)
		tool_dief(TOOL_CONFIG, "vigil has no key yet: run 'vigil keygen %s'", vigil_key);
	if (keyfile_read(vigil_key, f->vigil_key, NULL, &e) < 0)
		tool_die(TOOL_CONFIG, &e);
	f->has_keys = true;
}

/* ---- Ports and nodes */

bool accepts_connections(const char *address)
{
	struct name_lookup lookup = {0};
	struct url url = {0};
	struct err e;
	int fd;

	if (url_parse(&url, format_permanent("http://%s", address), &e) < 0)
		tool_fail(&e);
	fd = dial_host(&lookup, &url, 0, 0, CONNECT_MS, WAIT_FOREVER, &e);
	resolver_cancel(&lookup);
	file_close(&io_os, fd);
	url_done(&url);
	return fd >= 0;
}

void probe_members(const struct fleet *f, struct tool_call ret[FLEET_HOSTS_MAX])
{
	const int64_t deadline_ns = wait_deadline_ms(CONNECT_MS);
	static const char *env[2];

	env[0] =
	    format_permanent("SHOAL_KEY_FILE=%s", make_secret_path(span_str(key_as_text(f->key))));
	for (size_t i = 0; i < f->host_count; i++) {
		ret[i] = (struct tool_call){
		    {"raftctl", "status", "--json", "-s", fleet_host_url(f->hosts[i], RAFTD_PORT)},
		    .env = env};
		tool_call_start(&ret[i]);
	}
	for (size_t i = 0; i < f->host_count; i++)
		tool_call_wait(&ret[i], deadline_ns);
}

static const char *decode_member(const struct json_value *object, const char *key)
{
	const struct json_value value = json_each_find(object, key);
	struct buf b = {0};

	out_add_json_text(&b, &value);
	return keep_text(&b);
}

size_t list_raftd_members(const char *status, struct raftd_member ret[RAFTD_MEMBERS_MAX])
{
	struct json_value members;
	struct json_member m;
	struct json_each it;
	struct json_doc doc;
	size_t count = 0;

	if (!next_tool_output_object(&status, &doc))
		return 0;
	members = json_each_find(&doc.value, "members");
	for (json_each_begin(&it, &members); count < RAFTD_MEMBERS_MAX && json_each_next(&it, &m);)
		ret[count++] = (struct raftd_member){decode_member(&m.value, "name"),
		                                     decode_member(&m.value, "id"),
		                                     decode_member(&m.value, "address")};
	return count;
}
