/* session: implements `raftctl session`, which creates, renews, destroys and lists sessions. */
#include <string.h>

#include "base/json/json_out.h"
#include "base/text.h"
#include "raftctl.h"

const struct opt session_options[] = {
    {OPT_TTL, "ttl", "DURATION", NULL, "end the session if it is not renewed in this time"},
    {OPT_BEHAVIOR, "behavior", "WHAT", "release delete", "what happens to its keys when it ends"},
    {OPT_LOCK_DELAY, "lock-delay", "DURATION", NULL,
     "how long its locks stay blocked afterwards (15s)"},
    {OPT_NAME, "name", "NAME", NULL, "a display name"},
    {OPT_JSON, "json", NULL, NULL, "ls: print complete sessions as lines of JSON"},
    {0},
};

void begin_session_list(struct daemon_client *st, struct span id, struct json_each *it)
{
	struct json_doc d;
	struct err e;

	(void)client_check(raftd_session_list(&st->remote, id, &d, &e), &e);
	json_each_begin(it, &d.value);
}

bool get_session_field(struct daemon_client *st, struct span id, const char *member, struct buf *to)
{
	struct json_member session;
	struct json_each it;

	begin_session_list(st, id, &it);
	if (!json_each_next(&it, &session))
		return false;
	read_text_field(&session.value, member, to);
	return true;
}

uint64_t get_session_ttl_ns(struct daemon_client *st, struct span id)
{
	struct buf text = {0};
	struct err ignored;
	uint64_t ns = 0;

	(void)get_session_field(st, id, "TTL", &text);
	buf_add_char(&text, '\0');
	out_check_memory(&text);
	(void)text_duration_ns(text.data, &ns, &ignored);
	buf_done(&text);
	return ns;
}

/* ---- The session verb */

static void copy_session_string(struct buf *b, const struct json_value *session, const char *from,
                                const char *to)
{
	struct buf text = {0};

	if (json_each_text(session, from, &text))
		json_add_span(b, to, buf_span(&text));
	out_check_memory(&text);
	buf_done(&text);
}

static bool read_session_number(const struct json_value *session, const char *from, uint64_t *ret)
{
	struct json_value v = json_each_find(session, from);
	struct err e;

	return json_get_u64(&v, ret, &e) == 0;
}

static void put_session_line(struct buf *b, const struct json_value *session)
{
	uint64_t n;

	buf_add_char(b, '{');
	copy_session_string(b, session, "ID", "id");
	copy_session_string(b, session, "Name", "name");
	copy_session_string(b, session, "Node", "node");
	copy_session_string(b, session, "TTL", "ttl");
	copy_session_string(b, session, "Behavior", "behavior");
	if (read_session_number(session, "LockDelay", &n)) {
		json_out_key(b, "lock_delay");
		raftd_put_duration(b, n);
	}
	if (read_session_number(session, "CreateIndex", &n))
		json_add_u64_string(b, "created", n);
	buf_add_char(b, '}');
}

static int run_session_create(struct daemon_client *st, const struct raftd_session *s)
{
	struct buf id = {0};
	struct err e;

	(void)client_check(raftd_session_create(&st->remote, s, false, &id, &e), &e);
	out_line(&id, '\n');
	buf_done(&id);
	return TOOL_OK;
}

static int run_session_renew(struct daemon_client *st, const char *id)
{
	struct err e;

	if (client_check(raftd_session_renew(&st->remote, span_str(id), &e), &e) == 1)
		return TOOL_OK;
	explain_no("no session '%s'", id);
	return TOOL_NO;
}

static int run_session_info(struct daemon_client *st, const char *id)
{
	struct json_member session;
	struct buf line = {0};
	struct json_each it;

	begin_session_list(st, span_str(id), &it);
	if (!json_each_next(&it, &session)) {
		explain_no("no session '%s'", id);
		return TOOL_NO;
	}
	put_session_line(&line, &session.value);
	out_line(&line, '\n');
	buf_done(&line);
	return TOOL_OK;
}

static int run_session_ls(struct daemon_client *st, bool json)
{
	struct buf line = {0};
	struct json_member m;
	struct json_each it;

	begin_session_list(st, (struct span){NULL, 0}, &it);
	while (json_each_next(&it, &m)) {
		if (json)
			put_session_line(&line, &m.value);
		else
			read_text_field(&m.value, "ID", &line);
		out_line(&line, '\n');
	}
	buf_done(&line);
	return TOOL_OK;
}

struct session_call {
	struct daemon_client st;
	struct raftd_session spec;
	bool json;
	/* Name of a given option that is valid only for `create`, or NULL if there is none. */
	const char *create_only_option;
};

static void parse_session_options(struct session_call *c, struct opts *o)
{
	for (int id; (id = opts_next(o)) != -1;) {
		switch (id) {
		case OPT_TTL:
			c->spec.ttl_ns = (uint64_t)opts_duration_ns(o);
			break;
		case OPT_BEHAVIOR:
			if (strcmp(o->arg, "release") != 0 && strcmp(o->arg, "delete") != 0)
				opts_bad(o, "'%s' is neither release nor delete", o->arg);
			c->spec.behavior = o->arg;
			break;
		case OPT_LOCK_DELAY:
			c->spec.lock_delay_ns = (uint64_t)opts_duration_ns(o);
			c->spec.has_lock_delay = true;
			break;
		case OPT_NAME:
			c->spec.name = span_str(o->arg);
			break;
		case OPT_JSON:
			c->json = true;
			continue;
		default:
			client_option(&c->st, o, id);
			continue;
		}
		c->create_only_option = o->now->name;
	}
	opts_need(o, 1, 2, "create, renew, destroy, info or ls");
}

int raftctl_session(struct opts *o)
{
	struct session_call c = {.json = false};
	const char *action, *id;
	int status = TOOL_OK;
	bool creates, lists;
	struct err e;

	parse_session_options(&c, o);
	action = o->operands[0];
	id = o->operands[1];
	creates = strcmp(action, "create") == 0;
	lists = strcmp(action, "ls") == 0;
	opts_need(o, creates || lists ? 1 : 2, creates || lists ? 1 : 2, "ID");
	if (!creates && c.create_only_option != NULL)
		tool_usage("--%s applies only to create", c.create_only_option);
	if (!lists && strcmp(action, "info") != 0 && c.json)
		tool_usage("--json applies only to ls and info");
	if (!creates && !lists && *id == '\0')
		tool_usage("the ID is empty");
	raftd_open(&c.st);
	if (creates)
		status = run_session_create(&c.st, &c.spec);
	else if (lists)
		status = run_session_ls(&c.st, c.json);
	else if (strcmp(action, "renew") == 0)
		status = run_session_renew(&c.st, id);
	else if (strcmp(action, "info") == 0)
		status = run_session_info(&c.st, id);
	else
		(void)client_check(raftd_session_destroy(&c.st.remote, span_str(id), &e), &e);
	client_close(&c.st);
	return status;
}
