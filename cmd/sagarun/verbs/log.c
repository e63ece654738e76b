/* log: the verb `log`, which prints one line for each record of a saga. */
#include "base/text.h"
#include "manage/selection.h"
#include "tool/report/json_row.h"
#include "verbs/verbs.h"

#define POLL_INTERVAL_MS 1000

enum { OPT_OUTPUT = OPT_LONG };

const struct opt log_options[] = {
    {OPT_OUTPUT, "output", NULL, NULL, "print the output of the job's commands instead"},
    {'f', "follow", NULL, NULL, "continue until the saga has ended"},
    {0},
};

struct saga_log_printer {
	const struct saga_journal *journal;
	struct buf line;
	bool json;
};

static void print_saga_record_json(struct saga_log_printer *p, const struct saga_record *r)
{
	struct saga_record shown = *r;
	struct buf row = {0};

	shown.environment = span_str(""); /* Logs get copied to places that gc does not reach. */
	json_row_time(&row, "time", r->time_ns);
	json_row_sequence(&row, "sequence", r->seq);
	json_row_str(&row, "type", saga_record_type(r->kind));
	json_row_text(&row, "text", buf_span(&p->line));
	json_row_key(&row, "data");
	saga_record_encode(&row, &shown, p->journal->saga->def);
	json_row_print(&row);
}

static void print_record(void *arg, const struct saga_record *r)
{
	struct saga_log_printer *p = arg;
	char time[TEXT_TIME_LEN + 1] = "";

	/* The record that starts the step follows, and gets its own line. */
	if (r->kind == SAGA_ADDED_STEP)
		return;
	buf_clear(&p->line);
	describe_saga_record(&p->line, p->journal->saga, r);
	text_put_time(time, r->time_ns);
	if (p->json)
		print_saga_record_json(p, r);
	else
		tool_printf("%s  %.*s\n", time, (int)p->line.len, p->line.data);
}

int sagarun_log(struct opts *o)
{
	struct saga_journal j;
	struct saga_log_printer p = {.journal = &j};
	const char *saga_id;
	struct saga_store store;
	bool follow = false, shows_output = false;

	for (int id; (id = next_verb_option(o)) != -1;)
		if (id == OPT_OUTPUT)
			shows_output = true;
		else
			follow = true;
	opts_need(o, 1, 1, "ID");
	p.json = o->json;
	saga_store_open(&store, false);
	saga_id = expand_saga_id(store.log, o->operands[0]);
	if (shows_output) {
		const int status = print_job_output(&store, saga_id, follow, o->json);

		saga_store_done(&store);
		return status;
	}
	journal_init(&j, store.log, saga_id);
	j.on_record = print_record;
	j.on_record_arg = &p;
	for (;;) {
		uint64_t seen = evlog_durable(store.log);

		read_existing_journal(&j);
		if (!follow || saga_has_ended(j.saga))
			break;
		tool_flush();
		(void)evlog_wait(store.log, seen, POLL_INTERVAL_MS);
	}
	buf_done(&p.line);
	journal_done(&j);
	saga_store_done(&store);
	return TOOL_OK;
}
