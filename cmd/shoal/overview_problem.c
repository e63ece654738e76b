/* overview_problem: gives each problem a title, advice and a command. */
#include <fnmatch.h>

#include "base/json/json_out.h"
#include "host/store.h"
#include "overview.h"

/*
 * The commands change nothing, so that pasting them is safe even on the wrong host.  A '%' stands
 * for the name in the problem's id, and may occur only in the last word of a command.
 */
static const struct problem_help {
	const char *pattern, *title, *command, *advice;
} problem_helps[] = {
    {"sagarun/stuck/*", NULL, "sagarun status %",
     "Fix the cause, retry or skip the step, then run 'sagarun resume ID'. This command shows the "
     "error and the choices."},
    {"sagarun/stuck-jobs/*", "Queue % has stuck jobs", "sagarun list --state stuck --name %",
     "'sagarun status ID' shows the error of a job and how to continue it."},
    {"sagarun/failed-jobs/*", "Queue % has failed jobs", "sagarun list --state failed --name %",
     "Retry them with 'sagarun submit --failed QUEUE', or clear them with 'sagarun abort --failed "
     "QUEUE --why TEXT'."},
    {"sagarun/no-worker/*", "Queue % has no worker", "sagarun queues",
     "Start this queue's worker."},
    {"sagarun/stalled-jobs/*", "Queue % is stalled", "sagarun queues", "Check its workers."},
    {"sagarun/stalled/*", "Saga % is stalled", "sagarun list --name %",
     "Run 'sagarun resume --due', also from cron. If the saga is a script, run it again."},
    {"sagarun/hung/*", "Saga % hangs in a step", "sagarun list --name %",
     "Stop the step's command. If the step normally takes days, give it a timeout."},
    {"evlog/lag/*", "Consumer % is behind", "evlog cursor ls",
     "Run the consumer, or remove it with 'evlog cursor rm NAME' if it is no longer needed."},
    {"evlog/parked/*", "Consumer % has parked events", "evlog read $parked-%",
     "Fix the errors, then run the consumer with --parked, or rebuild the projection."},
    {"breaker/open/*", "Breaker % is open", "breaker status %",
     "Fix the service that it guards. 'breaker reset NAME' then closes the breaker at once."},
    {"raftd/no-leader", "The cluster has no leader", "raftctl doctor", "Start stopped members."},
    {"raftd/member/*", "Cluster member % is unhealthy", "raftctl doctor", NULL},
    {"chordd/node/*", "Ring node % is unhealthy", "chordctl check",
     "Start the node if it has stopped. This command shows the details."},
    {"*/unavailable", "The % store is unavailable", NULL, NULL},
    {"*/denied", "Access to the % store is denied", NULL, NULL},
    {"*", NULL, NULL, NULL},
};

static const char *insert_name(const char *text, struct span name)
{
	const char *at = strchr(text, '%');

	if (at == NULL)
		return text;
	return format_permanent("%.*s%.*s%s", (int)(at - text), text, (int)name.len, name.p,
	                        at + 1);
}

/* Adds nothing if a word cannot be shown exactly, or if a name would be read as an option. */
static void add_problem_command(struct buf *b, const struct part_view *l, const char *command,
                                struct span name)
{
	const char *text = command != NULL ? command : "shoal doctor", *last = strrchr(text, ' ');
	const char *word = insert_name(last + 1, name);
	struct buf line = {0};
	bool is_exact;

	buf_add_str(&line, l->owner != NULL ? " sudo -H -u" : "");
	is_exact = l->owner == NULL || opts_put_word(&line, l->owner);
	/* A URL may name files with secrets, and the host's settings usually provide it. */
	if (l->is_dir && !l->part->is_server) {
		buf_add_str(&line, " env");
		is_exact &= opts_put_word(
		    &line, format_permanent("%s=%s", l->part->variable, l->store.data));
	}
	buf_printf(&line, " %.*s", (int)(last - text), text);
	if (is_exact && *word != '-' && opts_put_word(&line, word) && !line.failed)
		json_add_span(b, "command", (struct span){line.data + 1, line.len - 1});
	buf_done(&line);
}

void overview_put_problem(struct buf *b, const struct part_view *l, const struct problem *p)
{
	const char *id = format_permanent("%s/%s", l->part->name, p->id.data);
	const struct problem_help *h = problem_helps;
	struct span name = buf_span(&p->raw_id),
		    title = buf_span(p->title.len ? &p->title : &p->text);
	const struct span advice =
	    p->advice.len ? buf_span(&p->advice) : span_str("This command shows the details.");

	while (fnmatch(h->pattern, id, 0) != 0)
		h++;
	/* The members of a consumer group share their parked events. */
	if (span_is(span_cut(&name, '/'), span_str("parked")))
		name = span_cut(&name, '@');
	if (h->title != NULL)
		title = span_str(insert_name(h->title, name.len ? name : span_str(l->part->name)));
	buf_add_char(b, '{');
	json_add_str(b, "id", part_problem_id(l, p));
	overview_add_text(b, "title", title);
	overview_add_text(b, "advice", h->advice != NULL ? span_str(h->advice) : advice);
	/* A name with a backslash is still escaped for JSON. */
	if (memchr(p->raw_id.data, '\\', p->raw_id.len) == NULL)
		add_problem_command(b, l, h->command, name);
	buf_add_char(b, '}');
}
