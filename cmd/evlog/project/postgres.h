/*
 * postgres: read models in PostgreSQL, for the verbs project and query.
 *
 * The server's side is lib/evlog/projection/read_model.sql.
 */
#ifndef SHOAL_EVLOG_CMD_POSTGRES_H
#define SHOAL_EVLOG_CMD_POSTGRES_H

#include "evlog/projection/key_query.h"
#include "net/pg/pg.h"
#include "project_impl.h"

/* ---- pg_model.c: the location of a model, and reading from it. */

struct pg_model {
	struct pg *pg;
	const char *schema; /* The value of ?store=, or NULL to follow the role's search path. */
	/* The schema in quotes and a dot, or "", to put before the name of a table or function. */
	char prefix[72];
	int64_t deadline_ns;   /* For each query, or 0 for no deadline. */
	char sqlstate[6];      /* The code of the last query's error, or "". */
	const char *old_store; /* The UUID of the store of --moved-from, or NULL. */
	struct buf sql;
};

/*
 * Appends the URL of a model as it is recorded in the store, as a C string.  It has only the
 * parameters that locate the model.  Exits if the URL is invalid or contains a password.
 */
void pg_model_put_location(struct buf *ret, const char *into);

/*
 * Returns true if two recorded locations are URLs of the same server, database and schema.  The
 * user and the connection settings may differ.
 */
bool pg_model_is_same_location(const char *a, const char *b);

/* Creates the client without connecting. */
int pg_model_init(struct pg_model *m, const char *into, struct err *e);
/* Does the same for a location that was read from the store s, and is therefore not trusted. */
int pg_model_init_recorded(struct pg_model *m, const char *location, struct evlog *s,
                           struct err *e);
void pg_model_done(struct pg_model *m); /* Accepts a zeroed struct. */

/* Prints the error, and returns its exit status. */
int pg_model_report(const struct err *e);

/* Runs q->sql, in which "@m" stands for m->prefix unless q->is_literal is set. */
int pg_model_run(struct pg_model *m, struct pg_query *q, struct err *e);

/*
 * Reads the checkpoint of a projection, which is zero if the projection is new.  Fails with
 * EVLOG_FOREIGN if the model was built from another store.
 */
int pg_model_read_checkpoint(struct pg_model *m, const char *name, const char *store,
                             struct checkpoint *ret, struct err *e);

struct row_key {
	const char *projection;
	const char *table; /* NULL means the model's only table. */
	struct key_operands operands;
};

/* Appends the matching rows as lines of JSON.  Returns PROJECT_CONTINUE or a status. */
int pg_model_read_rows(struct pg_model *m, const struct row_key *key, struct buf *ret);

/* ---- pg_batch.c: turns the outputs of a batch into parameters of evlog_apply(). */

#define PG_BATCH_SLOTS 64 /* Statements that are prepared at a time, as in evlog_apply(). */

struct pg_shape {
	struct buf name; /* From sql_put_shape(), or empty if the slot is unused. */
	bool is_sent;    /* The current batch has defined this slot. */
	bool is_known;   /* The server has recorded the tables that this shape writes to. */
};

struct pg_output {
	size_t event;    /* Index in the batch. */
	unsigned number; /* Number among the outputs of the event, from 1. */
	size_t slot;
	size_t ends[4]; /* Where each of the output's texts ends in pg_batch.texts. */
};

/* Must be zero-initialized. */
struct pg_batch {
	struct pg_output *outputs;
	size_t count, cap;
	bool has_new_shapes;
	/* private: */
	struct pg_shape shapes[PG_BATCH_SLOTS];
	size_t next_slot;
	struct buf texts, scratch;
};

/* Encodes a change.  Returns false if events have turned out to be poison, and marks them. */
bool pg_batch_encode(struct pg_batch *b, const struct target_change *c);
/* Adds the five arrays that describe the outputs. */
void pg_batch_add_params(const struct pg_batch *b, struct pg_query *q);
/* Notes that the server has applied the batch. */
void pg_batch_confirm(struct pg_batch *b);
void pg_batch_done(struct pg_batch *b);

#endif
