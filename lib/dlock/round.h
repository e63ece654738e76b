/*
 * round: decides what follows when a command has run under its locks.
 *
 * A round acquires the locks, runs the command and releases the locks.  The caller decides once
 * while it still has the locks, and again after the release, which can reveal that a lock was lost.
 *
 * Pure.
 */
#ifndef SHOAL_DLOCK_ROUND_H
#define SHOAL_DLOCK_ROUND_H

enum round_outcome {
	ROUND_COMMAND, /* The command ran. */
	ROUND_LATE,    /* --max-hold has stopped the command. */
	ROUND_LOST,    /* A lock was lost while the command ran. */
	ROUND_HELD,    /* Another process holds a lock. */
	ROUND_DONE,    /* The job has already run in its time slot. */
	ROUND_FAILED   /* An error occurred. */
};

/* Returns the name of an outcome in the status lines. */
const char *round_outcome_name(enum round_outcome outcome);

struct round_facts {
	int code;         /* The exit status of the command. */
	int signal;       /* The signal that ended the command, or 0. */
	int stop_request; /* The signal that asked dlock to stop while the command ran, or 0. */
	bool is_lost;     /* A lock was lost. */
	bool is_late;     /* --max-hold has stopped the command. */
	bool is_stopped;  /* A signal from outside has stopped dlock or the command. */
	bool was_killed; /* The command got KILL, as from the OOM killer, without a stop request. */
	bool has_early_success; /* A success was recorded before all processes had ended. */
	bool was_interrupted;   /* A termination signal has arrived after the command had ended. */
	bool has_ctrl_c;        /* That signal was Ctrl-C on a terminal. */
	bool restarts_always;   /* Status 0 does not end the rounds either. */
};

/* The record of a run in the time slot of --once. */
enum round_record {
	ROUND_RECORD_NOTHING,
	ROUND_RECORD_RESULT, /* The command's own result, which may be a skip. */
	ROUND_RECORD_FAILURE /* dlock has stopped the work, whatever the command has reported. */
};

struct round_decision {
	enum round_outcome outcome;
	int status; /* The exit status of dlock. */
	enum round_record record;
	int recorded_status; /* The status for the run history. */
	bool may_wait;       /* dlock may wait for --min-hold, and for the end of an outage. */
	bool restarts;       /* With --restart, another round follows. */
};

struct round_decision round_decide(const struct round_facts *facts);

#endif
