#include "os/fast_hash.h"

#include <sodium.h>
#include <sys/random.h>

/* Querying the processor is slow in a virtual machine, so a smaller input would gain little. */
#define FAST_HASH_SIZE_MIN (1u << 20)

void fast_hash_enable_for(uint64_t size)
{
	static bool has_tried;
	char byte;

	if (size < FAST_HASH_SIZE_MIN || has_tried)
		return;
	has_tried = true;
	/*
	 * sodium_init() reads random bytes.  It would block early in the boot, and may abort the
	 * process in a sandbox that forbids getrandom(2).
	 */
	if (getrandom(&byte, 1, GRND_NONBLOCK) == 1)
		(void)!sodium_init();
}
