/* job_checkpoint: any accepted checkpoint lists ascending sequences, and survives a round trip. */
#include <string.h>

#include "fuzz.h"
#include "sagarun/job/checkpoint.h"

#define CHECKPOINT_SEQ 10000u /* Sequence of the checkpoint's event, which limits its jobs. */

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct job_checkpoint c, again;
	struct buf text = {0};

	if (!job_checkpoint_decode((struct span){(const char *)data, size}, CHECKPOINT_SEQ, &c))
		return 0;
	CHECK(c.through < CHECKPOINT_SEQ);
	for (size_t i = 0; i < c.count; i++)
		CHECK(c.seqs[i] > (i > 0 ? c.seqs[i - 1] : 0) && c.seqs[i] <= c.through);
	job_checkpoint_encode(&text, &c);
	CHECK(job_checkpoint_decode(buf_span(&text), CHECKPOINT_SEQ, &again));
	CHECK(again.through == c.through && again.count == c.count);
	CHECK(memcmp(again.store, c.store, ID_LEN) == 0);
	CHECK(memcmp(again.seqs, c.seqs, c.count * sizeof(*c.seqs)) == 0);
	free(c.seqs);
	free(again.seqs);
	buf_done(&text);
	return 0;
}
