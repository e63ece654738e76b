/*
 * journal_transcript: copies events between the processes of a worker, which run the same program.
 */
#include <errno.h>
#include <string.h>

#include "base/count.h"
#include "sagarun/journal/journal_impl.h"

/* A longer transcript would cost more memory and time than a new supervisor. */
#define TRANSCRIPT_MAX (1u << 20)

/* An event is a struct frame, whose pointers have no meaning, and then the texts of its spans. */
void journal_put_event(struct buf *transcript, const struct frame *f)
{
	const struct span parts[] = {f->stream, f->type, f->id, f->attrs, f->data};
	struct frame head;

	memset(&head, 0, sizeof(head)); /* The padding is copied too. */
	head.kind = f->kind;
	head.version = f->version;
	head.seq = f->seq;
	head.time_ns = f->time_ns;
	head.stream.len = f->stream.len;
	head.type.len = f->type.len;
	head.id.len = f->id.len;
	head.attrs.len = f->attrs.len;
	head.data.len = f->data.len;
	buf_add(transcript, &head, sizeof(head));
	for (size_t i = 0; i < COUNT(parts); i++)
		buf_add(transcript, parts[i].p, parts[i].len);
}

static bool take_event(struct span *transcript, struct frame *ret)
{
	struct span *const parts[] = {&ret->stream, &ret->type, &ret->id, &ret->attrs, &ret->data};

	if (transcript->len < sizeof(*ret))
		return false;
	memcpy(ret, span_take(transcript, sizeof(*ret)).p, sizeof(*ret));
	for (size_t i = 0; i < COUNT(parts); i++) {
		if (parts[i]->len > transcript->len)
			return false;
		*parts[i] = span_take(transcript, parts[i]->len);
	}
	return true;
}

void journal_add_to_transcript(struct saga_journal *j, const struct frame *f)
{
	if (j->transcript.len > TRANSCRIPT_MAX)
		buf_clear(&j->transcript);
	journal_put_event(&j->transcript, f);
}

struct span journal_get_transcript(const struct saga_journal *j, uint32_t version)
{
	struct span rest = buf_span(&j->transcript);
	struct frame f;

	for (struct span from = rest; !j->transcript.failed && take_event(&rest, &f); from = rest)
		if (f.version == version)
			return from;
	return span_str("");
}

int journal_apply_transcript(struct saga_journal *j, struct span transcript, struct err *e)
{
	struct frame f;

	while (take_event(&transcript, &f))
		if (journal_apply_event(j, &f, e) < 0)
			return -1;
	return transcript.len == 0 ? 0 : err_set(e, EBADMSG, "a transcript is incomplete");
}
