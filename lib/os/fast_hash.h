/*
 * fast_hash: lets BLAKE2b (base/hash.h) and encryption use the processor's vector instructions.
 *
 * libsodium selects them in sodium_init(), which makes system calls and so cannot be called by the
 * pure module.  The results are the same either way.
 */
#ifndef SHOAL_OS_FAST_HASH_H
#define SHOAL_OS_FAST_HASH_H

#include <stdint.h>

/*
 * Enables the faster code for this process, if an input of `size` bytes repays the cost.  For a
 * stream, pass the number of bytes read so far.  The call never blocks or fails.  No other thread
 * may be using libsodium.
 */
void fast_hash_enable_for(uint64_t size);

#endif
