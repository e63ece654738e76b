#include "guard/breaker_file.h"

#include <errno.h>

#include "os/clock.h"
#include "os/file.h"
#include "os/wait.h"

#define PROBE_BYTE 1

int breaker_open(struct breaker_file *f, int dir, const char *name, bool create, struct err *e)
{
	*f = (struct breaker_file){.fd = -1, .deadline_ns = WAIT_FOREVER};
	if (clock_boot_id(f->boot_id, e) < 0)
		return -1;
	f->fd = guard_file_open(dir, name, BREAKER_SUFFIX, create, e);
	return f->fd < 0 ? -1 : 0;
}

void breaker_close(struct breaker_file *f)
{
	file_close(&io_os, f->fd);
	f->fd = -1;
}

int breaker_lock(struct breaker_file *f, struct err *e)
{
	int n = state_file_lock(f->fd, &f->b, sizeof(f->b), f->deadline_ns, e);

	f->was_damaged = false;
	if (n < 0)
		return -1;
	if (n == (int)sizeof(f->b) && breaker_validate(&f->b, f->boot_id, e) == 0)
		return 0;
	if (n == (int)sizeof(f->b) && e->code != EBADMSG) {
		struct err ignored;

		(void)state_file_unlock(f->fd, NULL, 0, &ignored);
		return -1;
	}
	f->was_damaged = n > 0;
	breaker_init(&f->b, f->boot_id);
	return 0;
}

int breaker_unlock(struct breaker_file *f, bool was_changed, struct err *e)
{
	if (was_changed)
		breaker_update_crc(&f->b);
	return state_file_unlock(f->fd, was_changed ? &f->b : NULL, sizeof(f->b), e);
}

int breaker_claim_probe(struct breaker_file *f, struct err *e)
{
	uint32_t place = f->b.probe;
	int n = file_try_lock(f->fd, PROBE_BYTE + (off_t)place, FILE_LOCK_EXCLUSIVE, e);

	if (n == 0 && breaker_probe_is_overdue(&f->b, clock_boot_ns())) {
		place = (place + 1) % BREAKER_PROBES;
		n = file_try_lock(f->fd, PROBE_BYTE + (off_t)place, FILE_LOCK_EXCLUSIVE, e);
	}
	if (n <= 0)
		return n;
	f->b.probe = place;
	f->b.probed_ns = clock_boot_ns();
	return 1;
}
