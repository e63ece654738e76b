/* daemons: plans the files in /etc/default and the start of a member's units. */
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "fleet/fleet.h"
#include "os/file.h"

#define LOCAL_VIGIL "127.0.0.1:8520"

struct member_daemon {
	const char *name, *data;
	enum fleet_port port;
};

/* raftd starts last, so that a reply from a member's raftd shows that all its daemons run. */
static const struct member_daemon vigil = {"vigil", "/var/lib/shoal/vigil-serve", VIGIL_PORT},
				  chordd = {"chordd", "/var/lib/shoal/chordd", CHORDD_PORT},
				  raftd = {"raftd", "/var/lib/shoal/raftd", RAFTD_PORT};

/* The parts of a file in /etc/default, around the value of its last OPTIONS= line. */
struct options_file {
	struct span before, value, after;
	char quote;
};

struct daemon_option {
	struct span text, name, value;
};

static struct options_file read_options_file(const char *path)
{
	const char *text = read_text_or_empty(path);
	struct options_file f = {.before = span_str(text), .after = span_str("\n"), .quote = '\''};

	for (struct span rest = f.before, line; span_next_line(&rest, &line);) {
		struct span value = line;

		if (!span_is(span_cut(&value, '='), span_str("OPTIONS")) || value.len == 0)
			continue;
		if (value.len < 2 || strchr("'\"", *value.p) == NULL ||
		    value.p[value.len - 1] != *value.p)
			refuse_join(
			    "%s: write OPTIONS on one line, in quotes and without a comment", path);
		f = (struct options_file){{text, (size_t)(line.p - text)},
		                          {value.p + 1, value.len - 2},
		                          span_str(line.p + line.len),
		                          *value.p};
	}
	return f;
}

/* Takes a word, and also the next word if the first is an option that a join may write. */
static struct daemon_option next_daemon_option(struct span *rest)
{
	static const char names[] =
	    " --listen --advertise --join --bootstrap-expect --replicas --peer --tokens-from ";
	struct daemon_option o = {.text = span_cut(rest, ' ')};

	o.value = o.text;
	o.name = span_cut(&o.value, '=');
	if (o.value.p == NULL && rest->len > 0 &&
	    strstr(names, format_permanent(" %.*s ", (int)o.name.len, o.name.p)) != NULL) {
		o.value = span_cut(rest, ' ');
		o.text.len += 1 + o.value.len;
	}
	return o;
}

static bool is_option(struct daemon_option o, const char *name, const char *value)
{
	return span_is(o.name, span_str(name)) &&
	       (value == NULL || span_is(o.value, span_str(value)));
}

/* A node that has joined does not use these options, so a change of them needs no restart. */
static bool is_for_first_start(struct daemon_option o)
{
	return is_option(o, "--join", NULL) || is_option(o, "--bootstrap-expect", NULL);
}

static const char *options_in_effect(const struct join_plan *p, struct span rest)
{
	struct buf b = {0};

	while (rest.len > 0) {
		const struct daemon_option o = next_daemon_option(&rest);

		/* The old list includes this host's raftd, so a new list needs no restart. */
		if (p->has_quorum && is_option(o, "--tokens-from", NULL))
			buf_add_str(&b, "--tokens-from ");
		else if (!p->has_quorum || !is_for_first_start(o))
			buf_printf(&b, "%.*s ", (int)o.text.len, o.text.p);
	}
	return keep_text(&b);
}

/* Returns true if the administrator has added the address, and this host still has it. */
static bool is_additional_address(const struct join_plan *p, enum fleet_port port, struct span text)
{
	const char *colon = text.len > 0 ? memrchr(text.p, ':', text.len) : NULL;
	const size_t bracket = span_has_prefix(text, span_str("["));
	char address[OWN_ADDRESS_MAX];
	const char *host;

	if (colon == NULL || span_has_prefix(text, span_str("unix:")) ||
	    !span_is((struct span){colon, (size_t)(text.p + text.len - colon)},
	             span_str(format_permanent(":%d", port))))
		return true;
	host = format_permanent("%.*s", (int)((size_t)(colon - text.p) - 2 * bracket),
	                        text.p + bracket);
	return own_addresses_locate(host, address) != ADDRESS_ELSEWHERE &&
	       strcmp(address, p->address) != 0;
}

static const char *server_url(const struct fleet *f)
{
	return f->host_count > 0 ? fleet_host_url(f->hosts[0], VIGIL_PORT) : "";
}

/* With a token file, raftd may not show its tokens to a holder of the cluster key. */
static bool gets_raftd_tokens(enum fleet_port port)
{
	return port == CHORDD_PORT &&
	       !span_contains(read_options_file("/etc/default/raftd").value, "--token-file");
}

static bool is_written_by_join(const struct join_plan *p, enum fleet_port port,
                               struct daemon_option o)
{
	const bool is_or_was_alone = p->fleet->host_count == 1 || p->record.host_count == 1;
	const char *listed = p->fleet->hosts[p->position];

	return (port != VIGIL_PORT && strcmp(listed, p->address) != 0 &&
	        is_option(o, "--advertise", NULL)) ||
	       is_for_first_start(o) || (is_or_was_alone && is_option(o, "--replicas", "1")) ||
	       is_option(o, "--peer", server_url(p->fleet)) ||
	       is_option(o, "--peer", server_url(&p->record)) ||
	       is_option(o, "--listen", LOCAL_VIGIL) ||
	       (is_option(o, "--tokens-from", NULL) && gets_raftd_tokens(port)) ||
	       (is_option(o, "--listen", NULL) && !is_additional_address(p, port, o.value));
}

static const char *make_options(const struct join_plan *p, enum fleet_port port, struct span old)
{
	const struct fleet *f = p->fleet;
	const char *own = fleet_address(p->address, port);
	const char *listed = fleet_address(f->hosts[p->position], port);
	const char *all = keep_span(old);
	const bool has_wildcard = strstr(all, fleet_address("0.0.0.0", port)) != NULL ||
	                          strstr(all, fleet_address("::", port)) != NULL;
	struct buf b = {0};

	if (!has_wildcard)
		buf_printf(&b, " --listen %s", own);
	if (port == VIGIL_PORT && !has_wildcard && strcmp(own, LOCAL_VIGIL) != 0)
		buf_add_str(&b, " --listen " LOCAL_VIGIL);
	if (port != VIGIL_PORT && strcmp(own, listed) != 0)
		buf_printf(&b, " --advertise %s", listed);
	if (port == VIGIL_PORT && p->position > 0)
		buf_printf(&b, " --peer %s", server_url(f));
	if (port != VIGIL_PORT)
		buf_printf(&b, " --bootstrap-expect %zu", f->host_count);
	for (size_t i = 0; port != VIGIL_PORT && i < f->host_count; i++)
		buf_printf(&b, " --join %s", fleet_address(f->hosts[i], port));
	if (port == CHORDD_PORT && f->host_count == 1)
		buf_add_str(&b, " --replicas 1");
	for (size_t i = 0; gets_raftd_tokens(port) && i < f->host_count; i++)
		buf_printf(&b, "%s%s", i == 0 ? " --tokens-from http://" : ",",
		           fleet_address(f->hosts[i], RAFTD_PORT));
	/* A browser lacks the key, so the links in alerts must go through the ssh tunnel. */
	if (port == VIGIL_PORT && old.len == 0)
		buf_add_str(&b, " --advertise " LOCAL_VIGIL);
	while (old.len > 0) {
		const struct daemon_option o = next_daemon_option(&old);
		const bool is_address = is_option(o, "--listen", NULL);

		if (is_written_by_join(p, port, o) && !(has_wildcard && is_address))
			continue;
		buf_printf(&b, " %.*s", (int)o.text.len, o.text.p);
	}
	return keep_text(&b) + 1;
}

static bool systemctl_succeeds(const char *verb, const char *unit)
{
	return tool_call_succeeds(
	    (struct tool_call){{"systemctl", verb, unit}, .is_in_path = true});
}

static void check_unit_can_start(const char *unit)
{
	struct tool_call q = {{"systemctl", "show", "-p", "LoadState", unit}, .is_in_path = true};

	if (tool_call_run(&q) == TOOL_OK && strstr(q.out, "=masked") != NULL)
		refuse_join("the unit %s is masked: run 'systemctl unmask %s'", unit, unit);
	tool_call_done(&q);
	if (!systemctl_succeeds("cat", unit))
		refuse_join("systemd has no unit %s: install the package shoal-server", unit);
}

static void check_daemon_is_unused(const struct join_plan *p, const struct member_daemon *d)
{
	const char *own = fleet_address(p->fleet->hosts[p->position], d->port);
	struct buf names = {0};
	struct err ignored;
	const int dir = file_open_dir(&io_os, AT_FDCWD, d->data, &ignored);

	if (dir >= 0 && file_list(&io_os, dir, &names, &ignored) == 0 && names.len > 0)
		refuse_join("%s has data that may belong to something else: move it away", d->data);
	file_close(&io_os, dir);
	buf_done(&names);
	if (accepts_connections(own) || (d == &vigil && accepts_connections(LOCAL_VIGIL)))
		refuse_join("%s needs port %d, which is in use: stop the program that uses it",
		            d->name, d->port);
}

/* A unit is stopped before its options change, so that a killed join cannot omit the restart. */
static void plan_daemon(struct join_plan *p, const struct member_daemon *d)
{
	const char *path = format_permanent("/etc/default/%s", d->name);
	const struct options_file old = read_options_file(path);
	const char *options = make_options(p, d->port, old.value);
	const bool must_restart =
	    old.value.len > 0 &&
	    strcmp(options_in_effect(p, old.value), options_in_effect(p, span_str(options))) != 0;
	const bool needs_newline = old.before.len > 0 && old.before.p[old.before.len - 1] != '\n';

	check_unit_can_start(d->name);
	if (old.value.len == 0)
		check_daemon_is_unused(p, d);
	else if (!p->has_key || (d == &vigil && access(SERVER_KEY_FILE, F_OK) < 0 &&
	                         access(HOST_KEY_FILE, F_OK) < 0))
		refuse_join("%s sets up a %s without this fleet's key: stop it, and move that file "
		            "and %s away",
		            path, d->name, d->data);
	if (must_restart)
		plan_command(
		    p, (struct tool_call){{"systemctl", "stop", d->name}, .is_in_path = true});
	plan_write(p, path,
	           format_permanent("%.*s%sOPTIONS=%c%s%c%s", (int)old.before.len, old.before.p,
	                            needs_newline ? "\n" : "", old.quote, options, old.quote,
	                            old.after.p),
	           0644);
	if (must_restart || !systemctl_succeeds("is-enabled", d->name) ||
	    !systemctl_succeeds("is-active", d->name))
		plan_command(p, (struct tool_call){{"systemctl", "enable", "--now", d->name},
		                                   .is_in_path = true});
}

static void plan_forget_host(struct join_plan *p, const char *name)
{
	plan_command(p, (struct tool_call){.argv = {"vigil", "forget", "-s", LOCAL_VIGIL_URL,
	                                            "--host", name}})
	    ->may_find_nothing = true;
}

/* The standby would otherwise list the replaced server and its host as gone forever. */
static void plan_forget_server(struct join_plan *p, const char *host)
{
	struct tool_call status = {.argv = {"raftctl", "status", "--json"}};
	struct raftd_member members[RAFTD_MEMBERS_MAX];

	(void)tool_call_run(&status);
	for (size_t i = list_raftd_members(status.out, members); i-- > 0;)
		if (strcmp(members[i].address, fleet_address(host, RAFTD_PORT)) == 0)
			plan_forget_host(p, members[i].name);
	tool_call_done(&status);
	plan_forget_host(p, peer_name_of(host));
}

void plan_daemons(struct join_plan *p)
{
	const char *old_server = p->record.hosts[0];

	(void)own_addresses_locate(p->fleet->hosts[p->position], p->address);
	if (access("/run/systemd/system", F_OK) < 0)
		refuse_join("systemd is not running: write the files that shoal-fleet(7) lists");
	if (p->position < 2)
		plan_daemon(p, &vigil);
	if (p->position == 1 && *old_server != '\0' && strcmp(old_server, p->fleet->hosts[0]) != 0)
		plan_forget_server(p, old_server);
	plan_daemon(p, &chordd);
	plan_daemon(p, &raftd);
}
