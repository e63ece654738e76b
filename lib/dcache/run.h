/*
 * run: the state machine that decides what `dcache run` does next, for all stores.
 *
 *	struct run_state s = {.rules = ...};
 *	for (event = RUN_BEGIN;; event = the outcome of the action)
 *	        switch (run_next_action(&s, &event)) ...
 *
 * Pure.  A lease prevents a cache stampede: only the lease holder computes a missing result, while
 * other processes wait for it or use the previous result.  A failure of the command never replaces
 * a good result.  It is stored as a separate note for the processes that have waited.  If the store
 * fails, the command runs as if there were no cache.
 */
#ifndef SHOAL_DCACHE_RUN_H
#define SHOAL_DCACHE_RUN_H

#include <stdint.h>

struct run_rules {
	/* A result that is older than this has expired.  With 0, every result has. */
	int64_t ttl_ns;
	int64_t stale_ns; /* For this long after its expiry, a result may replace a failure. */
	bool early;       /* Print an old result at once, and refresh it in the background. */
	bool background;  /* This process is that background refresh, so it prints nothing. */
};

enum run_event_kind {
	RUN_BEGIN,
	RUN_FOUND,         /* After RUN_READ: a result exists; uses age_ns, took_ns and spread. */
	RUN_ABSENT,        /* After RUN_READ or RUN_READ_NOTE: nothing was found. */
	RUN_ACQUIRED,      /* After RUN_ACQUIRE: we hold the lease. */
	RUN_LEASE_BUSY,    /* After RUN_ACQUIRE: another process holds the lease. */
	RUN_CHANGED,       /* After RUN_WAIT: the result or the lease may have changed. */
	RUN_HOLDER_FAILED, /* After RUN_READ_NOTE: the holder's command has failed; uses age_ns. */
	/*
	 * After RUN_READ_NOTE: the holder's command succeeded, but its result could not be stored;
	 * uses age_ns.
	 */
	RUN_NOT_STORED,
	RUN_SUCCEEDED, /* After RUN_COMPUTE or RUN_UNCACHED: the command has succeeded. */
	/* The command failed or could not be started, or RUN_WAIT has reached the deadline. */
	RUN_FAILED,
	RUN_STORE_ERROR, /* The request to the store has failed. */
	RUN_LOCAL, /* The servers are down, so from now on the store is only a lock on this host. */
};

struct run_event {
	enum run_event_kind kind;
	int64_t now_ns;  /* Current time of clock_boot_ns(). */
	int64_t age_ns;  /* Time since the command of the result or note ended. */
	int64_t took_ns; /* How long the command of the result ran. */
	uint32_t spread; /* The result's random jitter; see dcache/result.h. */
	uint32_t random;
	/* With RUN_FAILED or RUN_HOLDER_FAILED: no stale result may replace this failure. */
	bool is_final;
};

enum run_action {
	/* After these actions, the caller passes their outcome as the next event. */
	RUN_READ,      /* Read the result from the store. */
	RUN_ACQUIRE,   /* Try to acquire the lease. */
	RUN_WAIT,      /* Wait for the lease holder. */
	RUN_READ_NOTE, /* Read the note on why the previous lease holder stored no result. */
	RUN_COMPUTE,   /* Run the command as the lease holder. */
	RUN_UNCACHED,  /* Run the command without the store. */
	/* These actions are final. */
	RUN_SERVE,       /* Print the result that was read last. */
	RUN_SERVE_EARLY, /* Print that result, and refresh it in the background. */
	RUN_SERVE_STALE, /* Print that result in place of a failure. */
	RUN_SHOW,        /* Pass on the output and exit status of our own command. */
	RUN_SHOW_NOTE,   /* Print the failure of the lease holder, which RUN_READ_NOTE has read. */
	RUN_END,         /* Print nothing.  Only used in the background. */
};

struct run_state {
	struct run_rules rules;
	/* private: */
	int64_t start_ns;
	/* Time until which the last result that was read may be served as stale, or 0. */
	int64_t stale_until_ns;
	bool has_lease, has_waited, is_local;
	/*
	 * has_failed: a command has failed.  is_noted: it was the lease holder's command, and not
	 * ours.
	 */
	bool has_failed, is_noted;
};

/*
 * Returns the effective TTL of a result, which its jitter makes up to a tenth shorter than ttl_ns.
 */
int64_t run_jittered_ttl(int64_t ttl_ns, uint32_t spread);

/*
 * Returns true if a stale result could replace a failure of the command.  In that case, RUN_COMPUTE
 * and RUN_UNCACHED must hold back the output until the command has ended.
 */
bool run_has_stale_fallback(const struct run_state *s, int64_t now_ns);

enum run_action run_next_action(struct run_state *s, const struct run_event *ev);

#endif
