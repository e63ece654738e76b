/*
 * guard: declarations shared by the files of the one program that implements all five guards.
 *
 * A command line such as "deadline 60s -- backoff -n 5 -- curl URL" is a chain.  Each guard is a
 * struct chain_link that runs the next link once or several times, and the last link runs the
 * command.  A chain of any length therefore needs only one process besides the command.
 *
 * Each link receives a struct guard_result from the next link, and may change it.  The result
 * includes the message for the user, which is printed only when the whole chain has ended.  A
 * failure that a later retry fixes is therefore not reported.
 *
 * If the deadline passes before a guard's buffered output has been read, the exit status is 124.
 * The output is still delivered, unless the guard runs in a process of its own, as in a script.
 */
#ifndef SHOAL_CMD_GUARD_H
#define SHOAL_CMD_GUARD_H

#include <stdint.h>

#include "base/id.h"
#include "guard/rate_store.h"
#include "os/proc/command.h"
#include "tool/opt.h"
#include "tool/report/metrics.h"
#include "tool/report/status.h"
#include "tool/store/state_store.h"
#include "tool/wrap/job_notice.h"

#define KILL_AFTER_NS (COMMAND_KILL_AFTER_MS * INT64_C(1000000))

#define CHAIN_BULKHEADS_MAX 8
/* A bulkhead on a server needs two descriptors. */
#define CHAIN_KEEP_MAX      (CHAIN_BULKHEADS_MAX + 1)

/* A server that has not replied within this time counts as unreachable. */
#define STORE_REPLY_MS 5000

/* The result of running the command or a link of the chain. */
struct guard_result {
	int status; /* The exit status. */
	int signal; /* The signal that ended the command and that we will also die of, or 0. */
	int command_status; /* The command's own status, even after a timeout. */
	bool ran;           /* The command was started. */
	/* A time limit of this chain ended the command, or prevented it from starting. */
	bool timed_out;
	bool stopped; /* A signal has asked the chain to stop. */
	/* The time limit passed while the command's output was still waiting for its reader. */
	bool is_output_late;
	/* The command has failed because the reader of our output has exited. */
	bool has_lost_reader;
	/* A guard refused to run the command.  wait_ns is how long it expects to keep refusing. */
	bool refused;
	int64_t wait_ns;
	int64_t took_ns; /* How long the command ran, not counting the waits in guards. */
	/* Why the command was skipped, if a guard has a specific reason or ran a fallback. */
	enum skip_reason skip;
	/* Name of the guard that wrote the message `why`, or NULL if there is no message. */
	const char *name;
	char why[ERR_MSG_MAX];
};

/* The time limit of the command. */
struct time_limit {
	int64_t end_ns;  /* When the command is stopped, by clock_boot_ns(), or DEADLINE_NEVER. */
	int stop_signal; /* The first signal that the command gets at end_ns, or 0 for TERM. */
	int64_t kill_after_ns;
	const char
	    *mark; /* The id of the processes to stop at end_ns, or NULL for the whole chain. */
	/*
	 * The value of the DEADLINE variable, by clock_wall_ns(): our limit or an earlier inherited
	 * deadline, or DEADLINE_NEVER.
	 */
	int64_t due_ns;
	bool owns_due;  /* A deadline in this chain has set due_ns. */
	int due_signal; /* The --signal of the deadline in this chain that has set due_ns, or 0. */
};

/* A callback that is called when the command has been running for a given time. */
struct chain_alarm {
	int64_t after_ns;
	void (*callback)(struct chain_alarm *a); /* Called at most once. */
	bool is_for_outer_timeout;               /* See chain_check_outer_timeout(). */
	bool has_fired;
	struct chain_alarm *next;
};

struct chain {
	struct chain_link *first;
	struct chain_link **end; /* Points to the pointer that receives the next link. */
	void *parsing_link;      /* The guard whose options are being parsed. */
	int option_count;        /* The number of options that this guard has been given. */
	char **command;
	struct status status;
	struct sig sig;
	/* Random id in the command's environment, by which its processes are found. */
	char id[ID_HEX_LEN + 1];
	pid_t term_sender; /* The process whose TERM has stopped the command, or 0. */
	bool has_listener; /* A wrapper around the chain listens for its verdict. */
	bool has_started;  /* A command, a fallback or a hook may have done work. */
	bool has_tempfail; /* The job of an attempt has run, and has exited with status 75. */
	struct job_evidence evidence; /* The notices and results of the attempts so far. */
	/*
	 * Descriptor of the handoff file (handoff.c), or 0 unless we continue the chain of another
	 * process.
	 */
	int handoff;
	/* The deadline from the DEADLINE variable that we inherited, or DEADLINE_NEVER. */
	int64_t inherited_due_ns;
	int64_t outer_timeout_ns; /* The result of tool_timeout_ns() when the chain started. */
	/* The following members apply to the next start of the command. */
	struct time_limit limit;
	struct chain_alarm *alarms;
	/* Descriptors that must stay open while the command runs, terminated by 0. */
	int keep[CHAIN_KEEP_MAX + 1];
	/* For each descriptor in `keep`: the command must not inherit it. */
	bool is_hidden[CHAIN_KEEP_MAX];
	uint32_t attempt; /* Number of the attempt, or 0 if the chain has no backoff. */
	int in;           /* Descriptor of the command's standard input. */
	/* The input pipes that must be served while the command runs. */
	struct input_pipe *pipes;
	size_t pipe_count;
	/* Provides the command's stdout and stderr, or NULL if it uses ours. */
	struct relay *relay;
	/*
	 * A second id that attempts have and the command of --between lacks, or NULL.  A deadline
	 * for each attempt uses it, and so spares a service that --between has restarted.
	 */
	const char *attempt_id;
	/* The command that ran last, whose leftovers can still be stopped or awaited. */
	struct command last;
	bool holds_place; /* The command's descendants hold a bulkhead's place in a directory. */
	bool spares_daemons;
	bool hides_deadline; /* Do not set DEADLINE in the command's environment. */
};

struct chain_link {
	void (*run)(struct chain *c, struct chain_link *l, struct guard_result *ret);
	const char *name;
	bool ends_chain;          /* The guards after this link run in a separate process. */
	bool has_relay;           /* This link may hold back or copy the command's output. */
	struct chain_link *inner; /* The next link, or NULL if the command comes next. */
};

/* ---- chain.c */

/* Sets a variable in our own environment, or removes it if `value` is NULL. */
void set_guard_variable(const char *name, const char *value);

void chain_make_id(char ret[ID_HEX_LEN + 1]);

/*
 * Appends a guard to the chain after its options have been parsed.  If `command` starts with
 * another guard, that guard is parsed and appended too.  Then runs the chain and returns its exit
 * status.
 */
int chain_add(struct chain *c, struct chain_link *l, char **command, int count);

/*
 * Returns the guard that `command` invokes, if it is named without a path and wraps a command after
 * "--".  Otherwise returns NULL.
 */
const struct tool_spec *inner_guard(char **command);

/* Returns the chain of this process. */
struct chain *current_chain(void);
/*
 * Allocates zeroed memory for a guard of the chain, which stays allocated until the process exits.
 */
void *chain_alloc(size_t size);

/* Runs the rest of the chain after the link `l`: the next guard, or the command. */
void chain_run_inner(struct chain *c, const struct chain_link *l, struct guard_result *ret);

/*
 * Returns the time of clock_boot_ns() by which everything must have ended, considering both our
 * time limit and an inherited DEADLINE, or DEADLINE_NEVER.
 */
int64_t chain_end_ns(const struct chain *c, int64_t boot_ns);

/* Returns the time that remains until chain_end_ns(), or DEADLINE_NEVER. */
int64_t chain_left_ns(const struct chain *c);

/* Returns the end of the chain's own time limit as a deadline of clock_mono_ns(). */
int64_t chain_deadline_ns(const struct chain *c);

/* Returns the deadline for a request to a store, which is never later than the chain's own. */
int64_t chain_request_deadline_ns(const struct chain *c);

/*
 * Returns true if the deadline has passed, so that nothing may be started, and then records that in
 * *ret.
 */
bool chain_deadline_passed(const struct chain *c, struct guard_result *ret);

/*
 * Exits with a usage error (status 64) if `name` is NULL.  This is for guards that take -N NAME and
 * have no operands of their own.
 */
void require_guard_name(const struct opts *o, const char *name);

/* Sets the message that is printed when the chain ends, replacing any earlier message. */
void guard_result_set_message(struct guard_result *end, const char *name, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

/* Records an error that prevented us from starting or supervising the command. */
void guard_result_set_error(struct guard_result *end, const char *name, const struct err *e);

/* Records that the time limit has passed. */
void guard_result_set_timeout(struct guard_result *end);

/* Records that a signal asked us to stop while no command was running. */
void guard_result_set_stopped(struct guard_result *end, int signal);

/*
 * Sleeps for pause_ns.  Returns 0 after the full time, the number of a termination signal that
 * interrupted the sleep, or -1 on error.
 */
int chain_pause(const struct chain *c, int64_t pause_ns, struct err *e);

/*
 * Writes the pending status line.  If the reader has exited or stalls past the deadline, no further
 * lines are written.
 */
void chain_write_status(struct chain *c);

/* ---- command.c */

void chain_run_command(struct chain *c, struct guard_result *ret);

/*
 * Call this when a signal has asked the running command to stop.  If the time limit of an enclosing
 * wrapper has passed, it fires the alarms for that event at once, because KILL may follow.
 */
void chain_check_outer_timeout(const struct chain *c);

/* Runs a fallback string with /bin/sh in place of the chain's command. */
void chain_run_fallback(struct chain *c, const char *string, struct guard_result *ret);

/*
 * Writes the status line of a refusal for --status-fd, with the reason and the time until a retry.
 * A wait_ns of -1 means that the time is unknown.
 */
void write_refusal_status(struct chain *c, const char *name, int64_t wait_ns, const char *why);

/* ---- handoff.c: guards that continue a chain in another process */

/*
 * Creates the handoff file in the outer process.  Returns a descriptor for the inner process to
 * inherit, or -1.
 */
int handoff_begin(const struct chain *c);

/*
 * Replaces *end with the result of the inner guards, if they have reported a result, and closes fd.
 */
void handoff_end(int fd, struct guard_result *end);

/*
 * Adopts the settings of the outer chain, if this process continues the chain of another process.
 */
void handoff_accept(struct chain *c);

/*
 * Passes the result to the outer chain.  Returns true on success, in which case the outer chain
 * prints the message.
 */
bool handoff_report(const struct chain *c, const struct guard_result *end);

/* ---- verdict.c */

/* Adds an attempt to c->evidence.  `inside` holds the notices that the attempt's command sent. */
void verdict_add_command(struct chain *c, const struct job_evidence *inside,
                         const struct guard_result *end);

/*
 * Sends the verdict of the finished chain to an enclosing wrapper, if such a wrapper is listening.
 */
void verdict_send(struct chain *c, const struct guard_result *end);

/* ---- store.c */

/* The options that all guards have.  A guard's own options begin at GUARD_OPTIONS. */
enum { OPT_METRICS = OPT_LONG, OPT_STATUS_FD, GUARD_OPTIONS };

#define COMMON_GUARD_OPTIONS                                                                \
	METRICS_OPTION(OPT_METRICS),                                                        \
	{                                                                                   \
		OPT_STATUS_FD, "status-fd", "N", NULL, "write a line of JSON for each step" \
	}

/* The initializer of the tool_spec for a guard's table of verbs. */
#define GUARD_VERBS(tool, text, table)                                               \
	{                                                                            \
		.name = (tool), .synopsis = "VERB [ARGUMENT]...", .summary = (text), \
		.verbs = (table), .statuses = guard_statuses                         \
	}

/* Works like opts_next(), but handles the common options itself. */
int next_guard_option(struct opts *o);

#define ON_AWAY_OPTION(id)                                        \
	{                                                         \
		id, "on-away", "ACTION", "refuse run",            \
		    "if the store fails: refuse (default) or run" \
	}

/*
 * Parses the argument of --on-away.  Returns true if the command should run even when the guard's
 * server does not reply.
 */
bool parse_on_away_option(const struct opts *o);

/* Parses NAME, --store and, if the verb has it, --metrics-file.  Returns the store, or NULL. */
const char *parse_store_and_name(struct opts *o);

/*
 * Returns true if the first operand is a verb, and not a command or a rate.  Exits with status 64
 * for a mistyped verb.
 */
bool is_guard_verb(const struct opts *o);
/* Runs a verb.  Only the store's option may come before it, and `store` is its argument or NULL. */
int run_guard_verb(const struct opts *o, const char *store);

/* ---- status.c: the state of all named guards */

/* Closes the JSON object in *line, prints it as one line, and frees the buffer. */
void print_guard_json_line(struct buf *line);

/*
 * Prints the state of the guards that the operands name, or of all guards.  Returns the exit
 * status.
 */
int show_guards(const struct opts *o, bool json);

/* The table entry of the verb `status`, for every guard except breaker. */
#define STATUS_VERB(tool)                                                                  \
	{                                                                                  \
		"status", run_status_verb, "[NAME]... [--json]",                           \
		    "list all named guards and their state", status_verb_options, 0, NULL, \
		    tool " status"                                                         \
	}
int run_status_verb(struct opts *o);
extern const struct opt status_verb_options[];

/* ---- budget.c: retry budgets that processes share */

#define BUDGET_SUFFIX ".budget"

struct budget_option {
	char name[65]; /* Name of the budget, or "" if no budget is used. */
	const char *store;
	uint32_t share; /* Fraction of a retry that each first attempt earns, in millionths. */
};

/* Parses an argument of --budget such as "api:20%". */
void parse_budget_option(struct budget_option *b, const struct opts *o);
/*
 * Credits the budget for a first attempt, or deducts a retry from it.  Returns false if no retry is
 * left.
 */
bool use_budget(const struct chain *c, const struct budget_option *b, bool is_first);

/* ---- backoff_options.c, breaker.c, bulkhead.c, deadline.c, ratelimit.c */

extern const struct tool_spec backoff_spec;
extern const struct tool_spec breaker_spec;
extern const struct tool_spec bulkhead_spec;
extern const struct tool_spec deadline_spec;
extern const struct tool_spec ratelimit_spec;

/* ---- specs.c */

/* Returns the guard with the given name, or NULL if there is none. */
const struct tool_spec *find_guard_spec(const char *name);

extern const struct error_status guard_statuses[];

#endif
