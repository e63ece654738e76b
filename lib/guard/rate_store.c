#include "guard/rate_store.h"

#include <errno.h>

#include "base/count.h"
#include "guard/rate_impl.h"

static const struct rate_backend *const kinds[] = {&rate_dir, &rate_redis, &rate_raftd,
                                                   &rate_postgres};

int rate_store_open(struct rate_store *s, const struct store_access *options, struct err *e)
{
	*s = (struct rate_store){.options = *options};
	for (size_t i = 0; i < COUNT(kinds); i++)
		if ((kinds[i]->schemes >> options->url->scheme & 1) != 0) {
			s->kind = kinds[i];
			return s->kind->begin != NULL ? s->kind->begin(s, e) : 0;
		}
	return err_set(e, EOPNOTSUPP,
	               "%s: cannot store rate limits: use a directory, http:// (raftd), redis:// "
	               "or postgresql://",
	               url_scheme_name(options->url->scheme));
}

void rate_store_close(struct rate_store *s)
{
	if (s->kind != NULL && s->kind->end != NULL)
		s->kind->end(s);
	s->kind = NULL;
}

int rate_store_reserve(struct rate_store *s, struct rate_turn *t, int64_t deadline_ns,
                       struct err *e)
{
	t->wait_ns = 0;
	t->was_damaged = false;
	return s->kind->reserve(s, t, deadline_ns, e);
}

int rate_store_remove(struct rate_store *s, const char *name, int64_t deadline_ns, struct err *e)
{
	return s->kind->remove(s, name, deadline_ns, e);
}

int rate_store_list(struct rate_store *s, rate_show *show, void *arg, int64_t deadline_ns,
                    struct err *e)
{
	return s->kind->list(s, show, arg, deadline_ns, e);
}
