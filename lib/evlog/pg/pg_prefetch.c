/* pg_prefetch: sets the sequences that pg_read.c reads ahead.  A directory needs no such list. */
#include "evlog/pg/pg_log.h"
#include "evlog/read/prefetch.h"

void evlog_prefetch_seqs(struct evlog *s, const struct seqs *sorted)
{
	struct err ignored;

	if (s->pg == NULL)
		return;
	s->pg->wanted.len = 0;
	for (size_t i = 0; i < sorted->len; i++)
		(void)seqs_add(&s->pg->wanted, sorted->v[i], &ignored);
}
