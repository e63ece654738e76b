/* verb: the command line of `shoal fleet`, and the forms that print the fleet's file. */
#include <fcntl.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "fleet/fleet.h"
#include "os/access/secret.h"
#include "os/clock.h"
#include "os/file.h"
#include "os/rand.h"
#include "shoal.h"
#include "vigil/notify/receiver_list.h"

const struct opt fleet_options[] = {
    {OPT_RECEIVERS, "receivers", "FILE", "file", "new, show: the receivers of alerts"},
    {OPT_CLIENT, "client", NULL, NULL, "join: use locks and monitoring, but run no nodes"},
    {OPT_DRY_RUN, "dry-run", NULL, NULL, "join: only print the changes"},
    {0},
};

static void check_receivers(struct span text, const char *source)
{
	const char *path = make_secret_path(text);
	struct receiver_list list = {0};
	struct err e;

	if (receiver_list_read(&list, path, &e) < 0)
		tool_dief(TOOL_DATA, "%s%s%s", source, strstr(e.msg, path) == e.msg ? "" : ": ",
		          strstr(e.msg, path) == e.msg ? e.msg + strlen(path) : e.msg);
	receiver_list_done(&list);
}

static void read_receivers(struct fleet *f, const char *path)
{
	struct buf text = {0};
	struct err e;

	if (file_read(AT_FDCWD, path, RECEIVERS_FILE_MAX, &text, &e) < 0)
		tool_die(TOOL_NOINPUT, &e);
	check_receivers(buf_span(&text), path);
	fleet_add_receivers(&f->receivers, buf_span(&text));
	secret_done(&text);
}

static void add_hosts(struct fleet *f, char **hosts)
{
	struct err e;

	for (; *hosts != NULL; hosts++)
		if (fleet_add_host(f, span_str(*hosts), &e) < 0)
			tool_usage("'%s': %s", *hosts, e.msg);
}

static int print_fleet(const struct fleet *f)
{
	struct buf text = {0};
	struct stat st;
	struct err e;

	if (fleet_check_size(f, &e) < 0)
		tool_usage("%s", e.msg);
	if (isatty(STDOUT_FILENO))
		tool_usage("the output is a secret: redirect it, as in >fleet.secret");
	if (fstat(STDOUT_FILENO, &st) == 0 && S_ISREG(st.st_mode) && (st.st_mode & 077) != 0 &&
	    (fchmod(STDOUT_FILENO, 0600) < 0 || fstat(STDOUT_FILENO, &st) < 0 ||
	     (st.st_mode & 077) != 0))
		tool_dief(TOOL_CANTCREAT,
		          "the output file cannot be made private: choose another place");
	fleet_put(&text, f, true);
	out_check_memory(&text);
	tool_write(text.data, text.len);
	secret_done(&text);
	return TOOL_OK;
}

static uint64_t serial_after(uint64_t earlier)
{
	return MAX(earlier + 1, (uint64_t)(clock_wall_ns() / CLOCK_NS_PER_SEC));
}

static int print_new_fleet(struct fleet *f, char **hosts, const char *receivers)
{
	struct err e;

	add_hosts(f, hosts);
	if (receivers != NULL)
		read_receivers(f, receivers);
	if (rand_bytes(f->key, sizeof(f->key), &e) < 0 ||
	    rand_bytes(f->vigil_key, sizeof(f->vigil_key), &e) < 0)
		tool_fail(&e);
	f->serial = serial_after(0);
	return print_fleet(f);
}

/* A host that stays keeps its position, so that no vigil server moves away from a running host. */
static void replace_hosts(struct fleet *f, char **hosts)
{
	struct fleet new = {0};
	char moved[FLEET_HOST_MAX + 1];

	add_hosts(&new, hosts);
	for (size_t i = 0; i < MIN(f->host_count, new.host_count); i++) {
		const size_t at = fleet_find_host(&new, span_str(f->hosts[i]));

		if (at == new.host_count)
			continue;
		memcpy(moved, new.hosts[i], sizeof(moved));
		memmove(new.hosts[i], new.hosts[at], sizeof(moved));
		memcpy(new.hosts[at], moved, sizeof(moved));
	}
	memcpy(f->hosts, new.hosts, sizeof(f->hosts));
	f->host_count = new.host_count;
}

static int print_current_fleet(struct fleet *f, char **hosts, const char *receivers)
{
	struct fleet record = {0};
	struct err e;

	read_current_fleet(f);
	if (*hosts != NULL)
		replace_hosts(f, hosts);
	if (receivers != NULL || access(RECEIVERS_PATH, F_OK) == 0)
		read_receivers(f, receivers != NULL ? receivers : RECEIVERS_PATH);
	if (fleet_read_record(&record, &e) < 0)
		tool_die(TOOL_CONFIG, &e);
	f->serial = memcmp(f->hosts, record.hosts, sizeof(f->hosts)) == 0 &&
	                    span_is(buf_span(&f->receivers), buf_span(&record.receivers))
	                ? record.serial
	                : serial_after(record.serial);
	fleet_done(&record);
	return print_fleet(f);
}

static void read_fleet_from_stdin(struct fleet *f)
{
	struct buf text = {0};
	struct err e;

	if (file_read_fd(STDIN_FILENO, "stdin", FLEET_FILE_MAX, &text, &e) < 0 ||
	    fleet_parse(f, buf_span(&text), &e) < 0)
		tool_dief(TOOL_DATA, "cannot use the fleet's file: %s", e.msg);
	if (!f->has_keys)
		tool_dief(TOOL_DATA,
		          "the fleet's file lacks a key: print it with 'shoal fleet show'");
	check_receivers(buf_span(&f->receivers), "the receivers in the fleet's file");
	secret_done(&text);
}

int shoal_fleet(struct opts *o)
{
	static struct fleet f;
	bool is_client = false, is_dry_run = false, is_new, is_join, is_retire;
	const char *receivers = NULL;

	for (int id; (id = opts_next(o)) != -1;) {
		receivers = id == OPT_RECEIVERS ? o->arg : receivers;
		is_client |= id == OPT_CLIENT;
		is_dry_run |= id == OPT_DRY_RUN;
	}
	opts_need(o, 1, -1, "new, join, show or retire");
	is_new = strcmp(o->operands[0], "new") == 0;
	is_join = strcmp(o->operands[0], "join") == 0;
	is_retire = strcmp(o->operands[0], "retire") == 0;
	if ((is_client || is_dry_run) && !is_join)
		tool_usage("--client and --dry-run apply only to join");
	if (receivers != NULL && (is_join || is_retire))
		tool_usage("--receivers applies only to new and show");
	opts_need(o, is_new || is_retire ? 2 : 1, is_join ? 1 : is_retire ? 2 : -1, "HOST");
	if (is_new)
		return print_new_fleet(&f, o->operands + 1, receivers);
	if (geteuid() != 0)
		tool_dief(TOOL_NOPERM, "only root can run 'shoal fleet %s'", o->operands[0]);
	if (is_retire)
		return fleet_retire(o->operands[1]);
	if (!is_join)
		return print_current_fleet(&f, o->operands + 1, receivers);
	read_fleet_from_stdin(&f);
	return fleet_join(&f, is_client, is_dry_run);
}
