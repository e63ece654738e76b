/* overview_problem: gives each problem a title, advice and a command. */
#include <fnmatch.h>

#include "base/json/json_out.h"
#include "host/store.h"
#include "overview.h"

/*
 * The commands change nothing, so that pasting them is safe even on the wrong host.  A '%' stands
 * for the name in the problem's id, and may occur only in the last word of a command.  A title
 * that ends in ": " is followed by the tool's description of the problem.  Without advice in the
 * table, the tool's own advice is used.
 */
static const struct problem_help {
	const char *pattern, *title, *command, *advice;
} problem_helps[] = {
    {"sagarun/stuck/*", NULL, "sagarun status %",
     "Fix the cause, retry or skip the step, then run 'sagarun resume %'. This command shows the "
     "error and the choices."},
    {"sagarun/stuck-jobs/*", "Queue % has stuck jobs", "sagarun list --state stuck --name %",
     "With an id from this list, 'sagarun status' shows the job's error and how to continue it."},
    {"sagarun/failed-jobs/*", "Queue % has failed jobs", "sagarun list --state failed --name %",
     "Retry them with 'sagarun submit --failed %', or clear them with 'sagarun abort --failed "
     "% --why TEXT'."},
    {"sagarun/no-worker/*", "Queue % has no worker", "sagarun queues",
     "Start this queue's worker."},
    {"sagarun/stalled-jobs/*", "Queue % is stalled", "sagarun queues", "Check its workers."},
    {"sagarun/stalled/*", "Saga % is stalled", "sagarun list --name %",
     "Run 'sagarun resume --due', also from cron. If the saga is a script, run it again."},
    {"sagarun/hung/*", "Saga % hangs in a step", "sagarun list --name %",
     "Stop the step's command. If the step normally takes days, give it a timeout."},
    {"evlog/lag/*", "Consumer % is behind", "evlog cursor ls",
     "Run the consumer, or remove it with 'evlog cursor rm %' if it is no longer needed."},
    {"evlog/parked/*", "Consumer % has parked events", "evlog read $parked-%",
     "Fix the errors, then run the consumer with --parked, or rebuild the projection."},
    {"evlog/damaged", "Event store: ", NULL,
     "Stop its writers, copy the store, and follow evlog-recovery(7)."},
    {"breaker/open/*", "Breaker % is open", "breaker status %",
     "Fix the service that it guards. 'breaker reset %' then closes the breaker at once."},
    {"raftd/no-leader", "The cluster has no leader", "raftctl doctor", "Start stopped members."},
    {"raftd/member/*", "Cluster member % is unhealthy", "raftctl doctor", NULL},
    {"chordd/node/*", "Ring node % is unhealthy", "chordctl check",
     "Start the node, or check its network. If it was removed for good, run 'chordctl check "
     "--forget'."},
    {"chordd/inconsistent*", "Ring: ", "chordctl check",
     "The ring repairs itself after a node joins or leaves. If this lasts, check the network "
     "between the nodes."},
    {"chordd/same-id*", "Ring: ", "chordctl check",
     "Stop one of these nodes, and let it join again with an empty data directory."},
    {"chordd/lost*", "The ring has lost records", "chordctl check",
     "Restore them with 'chordctl import --lost FILE', or accept the loss with 'chordctl check "
     "--forget'."},
    {"chordd/incomplete", "Ring: ", "chordctl check", NULL},
    {"chordd/too-few-nodes", "The ring has too few nodes", "chordctl check",
     "Start the stopped nodes, or add nodes."},
    {"chordd/tokens*", "Ring: ", "chordctl check", "Give every node the same valid token file."},
    {"chordd/raftd-tokens", "Ring: ", "chordctl check", "Start raftd, or correct --tokens-from."},
    {"chordd/disk*", "Ring: ", "chordctl check", "Free space on that node's disk."},
    {"dlock/service/*", "Service % keeps failing", NULL, NULL},
    {"dcache/server/*", "Cache server % is unavailable", NULL,
     "Start the server, or remove it from DCACHE_STORE."},
    {"vigil/job/*", "Monitoring: ", "vigil ls",
     "Read the job's output with 'vigil show %', fix the cause, and run it again."},
    {"vigil/check", "No check runs, so no alerts are sent", NULL,
     "Run 'vigil check' every minute, from cron or a timer."},
    {"vigil/server", "Monitoring: ", NULL,
     "Check that the server is running, and that this host has its URL and key."},
    {"vigil*/receiver/*", "Receiver % does not accept alerts", NULL,
     "Fix the receiver or its address, and test it with 'vigil notify --test'."},
    {"postgresql/fsync", NULL, NULL,
     "Turn on fsync and full_page_writes, or a power failure can destroy the database."},
    {"postgresql/async-standby", NULL, NULL,
     "Set synchronous_standby_names, or a failover can lose events and locks; see "
     "shoal-postgresql(7)."},
    {"postgresql/no-standby", NULL, NULL,
     "All writes wait. Start the standby, or correct synchronous_standby_names."},
    {"postgresql/public-execute", NULL, NULL,
     "As the owner, run the 'revoke execute' statement that shoal doctor prints."},
    {"postgresql/blocked", NULL, NULL,
     "Commit or roll back the transaction; see pg_stat_activity and pg_prepared_xacts."},
    {"postgresql/upgrade-due", "New sagas and commands are refused", NULL,
     "Upgrade shoal on all hosts, and then run 'shoal upgrade URL' as the owner."},
    {"postgresql/shared-log", "Events and sagas share one log", NULL,
     "Let all jobs finish, and then set SAGARUN_STORE; see docs/evlog/moving.md."},
    {"postgresql/fleet-locks", "This host ignores the locks in raftd", NULL,
     "Set DLOCK_STORE to the same store on all hosts."},
    {"postgresql/unused-store", "SHOAL_STORE hides a local store", NULL,
     "Move its data if you need it, and then rename its directory; see docs/evlog/moving.md."},
    {"*/disk-space", "The disk of the % store is almost full", NULL,
     "Delete or move files, or enlarge the disk."},
    {"*/disk-inodes", "The disk of the % store has few inodes left", NULL,
     "Delete small files that are no longer needed."},
    {"*/unavailable", "The % store is unavailable", NULL,
     "Check that the store exists, and that its server is running and can be reached."},
    {"*/denied", "Access to the % store is denied", NULL,
     "Check the store's permissions, and this user's key, token or password."},
    {"*/config", "Wrong settings for %: ", NULL,
     "Correct the store's path or URL, or the setting that the error names."},
    {"*/more", "There are more problems in %", NULL,
     "Fix the listed problems first, or list all of them with 'shoal doctor'."},
    {"raftd/*", "Cluster: ", "raftctl doctor", NULL},
    {"dlock/*", "Lock store: ", NULL, NULL},
    {"*", "Problem in %: ", NULL, NULL},
};

#define DEFAULT_ADVICE \
	"Fix the cause that the error names, and run 'shoal doctor' to confirm the fix."

static const char *insert_name(const char *text, struct span name)
{
	const char *done = "";

	for (const char *at; (at = strchr(text, '%')) != NULL; text = at + 1)
		done = format_permanent("%s%.*s%.*s", done, (int)(at - text), text, (int)name.len,
		                        name.p);
	return format_permanent("%s%s", done, text);
}

/* A name is quoted for the shell, because users copy the commands in the advice. */
static struct span quote_name(struct span name)
{
	struct buf word = {0};
	const bool is_safe = opts_put_word(&word, insert_name("%", name)) && word.len > 1;
	const char *text = keep_text(&word);

	return span_str(is_safe ? text + 1 : "NAME");
}

/* Adds nothing if a word cannot be shown exactly, or if a name would be read as an option. */
static void add_problem_command(struct buf *b, const struct part_view *l, const char *command,
                                struct span name)
{
	const char *text = command != NULL ? command : "shoal doctor", *last = strrchr(text, ' ');
	const char *word = insert_name(last + 1, name);
	struct buf line = {0};
	bool is_exact = true;

	if (l->owner != NULL && l->q[0].as != NULL) {
		buf_add_str(&line, " runuser -u");
		is_exact = opts_put_word(&line, l->owner);
		buf_add_str(&line, " --");
	}
	/* A URL may name files with secrets, and the host's settings usually provide it. */
	if (l->is_dir && !l->part->is_server) {
		buf_add_str(&line, " env");
		is_exact &=
		    opts_put_word(&line, format_permanent("%s=%s", l->part->variable, l->store));
	}
	buf_printf(&line, " %.*s", (int)(last - text), text);
	if (is_exact && *word != '-' && opts_put_word(&line, word) && !line.failed)
		json_add_span(b, "command", (struct span){line.data + 1, line.len - 1});
	buf_done(&line);
}

void overview_put_problem(struct buf *b, const struct part_view *l, const struct problem *p)
{
	const char *id = format_permanent("%s/%s", l->part->name, p->id);
	const struct problem_help *h = problem_helps;
	struct span name = span_str(p->raw_id);
	const char *title = *p->title != '\0' ? p->title : keep_span(buf_span(&p->text));
	const char *advice = *p->advice != '\0' ? p->advice : DEFAULT_ADVICE;

	while (fnmatch(h->pattern, id, 0) != 0)
		h++;
	/* The members of a consumer group share their parked events. */
	if (span_is(span_cut(&name, '/'), span_str("parked")))
		name = span_cut(&name, '@');
	if (h->title != NULL)
		title = format_permanent(
		    "%s%s", insert_name(h->title, name.len ? name : span_str(l->part->name)),
		    fnmatch("*: ", h->title, 0) == 0 ? title : "");
	if (l->owner != NULL)
		title = format_permanent("%s (user %s)", title, l->owner);
	if (h->advice != NULL)
		advice = insert_name(h->advice, quote_name(name));
	buf_add_char(b, '{');
	json_add_str(b, "id", part_problem_id(l, p));
	overview_add_text(b, "title", span_str(title));
	overview_add_text(b, "advice", span_str(advice));
	/* A name with a backslash is still escaped for JSON. */
	if (strchr(p->raw_id, '\\') == NULL)
		add_problem_command(b, l, h->command, name);
	buf_add_char(b, '}');
}
