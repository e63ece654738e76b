/* store_variable: reads the variables that name stores, with SHOAL_STORE as their default. */
#ifndef SHOAL_TOOL_STORE_VARIABLE_H
#define SHOAL_TOOL_STORE_VARIABLE_H

/* Returns true for the variables of the tools that can keep their data in PostgreSQL. */
bool variable_follows_shoal_store(const char *name);

/*
 * Exits with status 78 if `name` is the store variable of evlog, sagarun, dlock or a guard, or is
 * SHOAL_STORE, and is empty in the environment.  CI systems expand a missing secret to an empty
 * string, and a local store would cover only one runner.  An empty value in a settings file is
 * deliberate, and selects the default.
 */
void refuse_empty_store_variable(const char *name);

/* Returns SHOAL_STORE, or NULL if it is not set.  Exits unless it is a URL of PostgreSQL. */
const char *read_shoal_store(void);

/*
 * Returns the value of a variable from the environment.  If it is a URL of PostgreSQL or Redis with
 * a password, the result is the URL without it, so no message or command line can show the
 * password.  The password stays available to this process and its children (see
 * secret_keep_password()).
 */
const char *hide_store_password(const char *value);

#endif
