#include "guard/breaker_call.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "base/deadline.h"
#include "os/clock.h"

/* How long a caller should wait while another call is the probe. */
#define PROBE_WAIT_NS CLOCK_NS_PER_SEC

static int admit_breaker_call(struct breaker_store *s, void *arg, struct err *e)
{
	struct breaker_call *c = arg;
	const enum breaker_decision decision =
	    breaker_decide(&s->b, s->now.boot_ns, &c->ticket, &c->wait_ns);
	bool is_nested = false;
	int claimed = 0;

	if (decision == BREAKER_PROBE) {
		snprintf(c->probe_id, sizeof(c->probe_id), "(%s:%ju)", c->name,
		         (uintmax_t)s->b.generation);
		is_nested =
		    s->enclosing_probes != NULL && strstr(s->enclosing_probes, c->probe_id) != NULL;
		claimed = is_nested ? 0 : breaker_store_claim_probe(s, e);
	}
	if (claimed <= 0)
		c->probe_id[0] = '\0';
	if (claimed < 0)
		return -1;
	c->is_admitted = decision == BREAKER_RUN || is_nested || claimed > 0;
	c->probed_ns = claimed > 0 ? s->b.probed_ns : 0;
	c->is_probing = decision == BREAKER_PROBE && !c->is_admitted;
	if (c->is_probing)
		c->wait_ns = PROBE_WAIT_NS;
	if (!c->is_admitted)
		return BREAKER_WRITE_REFUSAL;
	return claimed > 0 || s->was_damaged ? BREAKER_WRITE_STATE : BREAKER_WRITE_NOTHING;
}

int breaker_begin(struct breaker_call *c, struct breaker_store *store, const char *name,
                  struct err *e)
{
	const struct breaker_update u = {name, BREAKER_CREATE, admit_breaker_call, c};

	*c = (struct breaker_call){.store = store, .name = name};
	return breaker_store_update(store, &u, e) < 0 ? -1 : c->is_admitted;
}

struct call_result {
	const struct breaker_call *call;
	const struct breaker_rules *rules;
	bool has_failed;
	enum breaker_change change;
};

static int record_call_result(struct breaker_store *s, void *arg, struct err *e)
{
	struct call_result *r = arg;

	(void)e;
	r->change = breaker_record(&s->b, r->rules, &r->call->ticket, r->has_failed, &s->now);
	if (!r->has_failed && r->change == BREAKER_SAME)
		s->plain_success = &r->call->ticket;
	return BREAKER_WRITE_STATE;
}

int breaker_report_result(struct breaker_call *c, const struct breaker_rules *rules,
                          bool has_failed, enum breaker_change *ret, struct err *e)
{
	struct call_result r = {.call = c, .rules = rules, .has_failed = has_failed};
	const struct breaker_update u = {c->name, BREAKER_CREATE, record_call_result, &r};

	if (breaker_store_update(c->store, &u, e) < 0)
		return -1;
	*ret = r.change;
	return 0;
}

static int release_shared_probe(struct breaker_store *s, void *arg, struct err *e)
{
	const struct breaker_call *c = arg;

	(void)e;
	if (s->b.probed_ns != c->probed_ns) /* This probe was overdue, and has been replaced. */
		return BREAKER_WRITE_NOTHING;
	s->b.probed_ns = 0;
	return BREAKER_WRITE_STATE;
}

/* If the release fails, the next probe starts when this probe is overdue. */
void breaker_end(struct breaker_call *c)
{
	const struct breaker_update u = {c->name, BREAKER_EXISTING, release_shared_probe, c};
	struct err ignored;

	if (c->probed_ns != 0 && c->store->is_shared)
		(void)breaker_store_update(c->store, &u, &ignored);
	c->probed_ns = 0;
}

void breaker_explain_refusal(const struct breaker_call *c, struct err *e)
{
	char text[DEADLINE_TEXT_SIZE];

	if (c->wait_ns < 0)
		err_set(e, EBUSY, "'%s' is open until you run 'breaker reset %s'", c->name,
		        c->name);
	else if (c->is_probing)
		err_set(e, EBUSY,
		        "'%s' is half-open, and another call is testing whether the service has "
		        "recovered; try again in %s",
		        c->name, deadline_format_wait(c->wait_ns, text));
	else
		err_set(e, EBUSY, "'%s' is open because calls have failed; try again in %s",
		        c->name, deadline_format_wait(c->wait_ns, text));
}
