/* variables: decides which environment variables are part of a cache key. */
#include <ctype.h>
#include <unistd.h>

#include "base/patterns.h"
#include "cache_key.h"
#include "os/access/secret.h"
#include "os/aws_env.h"
#include "stamp_variables.h"
#include "tool/out.h"

/*
 * Variables that only identify a shell, a terminal, a login, a container, a systemd invocation, a
 * wrapper's call or a CI run.  dcache-builds(7) has this list.  A wider pattern, such as CI_* or
 * SSH_*, would also match variables that select a target.
 */
static const char call_variables[] =
    "_ PWD OLDPWD SHLVL TERM TERM_* COLORTERM TMUX TMUX_PANE STY WINDOWID GPG_TTY MAKE_TERM* "
    "HOME USER LOGNAME MAIL HOSTNAME SSH_CLIENT SSH_CONNECTION SSH_TTY SSH_AUTH_SOCK "
    "SSH_AGENT_PID SUDO_* XDG_SESSION_* XDG_RUNTIME_DIR DBUS_SESSION_BUS_ADDRESS "
    "INVOCATION_ID JOURNAL_STREAM SYSTEMD_EXEC_PID MANAGERPID NOTIFY_SOCKET WATCHDOG_PID "
    "MEMORY_PRESSURE_* TRIGGER_TIMER_* "
    "DCACHE_* DEADLINE TRACEPARENT TRACESTATE BACKOFF_TRY BACKOFF_RETRY_AFTER DLOCK_HELD "
    "DLOCK_OWNER DLOCK_TOKEN DLOCK_TURNS EVLOG_NOTICE VIGIL_NOTICE SAGA_ID SAGA_RUN SAGA_MARKS "
    "SAGA_KEY* SAGA_ATTEMPT SAGA_TOKEN SAGA_OUT SAGA_UNDO_DIR SHOAL_GUARD* SHOAL_TIMEOUT "
    "SHOAL_DEADLINE_SIGNAL SHOAL_BREAKER_PROBES SHOAL_STEP_SHELL "
    "GITHUB_RUN_* GITHUB_*SHA GITHUB_*ACTOR* GITHUB_ACTION GITHUB_TOKEN GITHUB_ENV GITHUB_PATH "
    "GITHUB_OUTPUT GITHUB_STATE GITHUB_STEP_SUMMARY GITHUB_EVENT_PATH GITHUB_WORKSPACE ACTIONS_* "
    "RUNNER_NAME RUNNER_TEMP RUNNER_TOOL_CACHE RUNNER_TRACKING_ID RUNNER_WORKSPACE "
    "CI_PIPELINE_*ID CI_PIPELINE_URL CI_JOB_ID CI_JOB_URL CI_JOB_TOKEN CI_*_AT CI_*_SHA "
    "CI_COMMIT_AUTHOR CI_COMMIT_DESCRIPTION CI_COMMIT_MESSAGE* CI_COMMIT_TI* CI_RUNNER_* "
    "CI_CONCURRENT_* CI_BUILDS_DIR CI_PROJECT_DIR CI_REPOSITORY_URL CI_REGISTRY_PASSWORD "
    "CI_DEPENDENCY_PROXY_PASSWORD CI_SERVER_TLS_* GITLAB_ENV GITLAB_USER_*";

static const char bucket_credentials[] =
    "AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY AWS_SESSION_TOKEN AWS_CREDENTIAL_EXPIRATION "
    "AWS_WEB_IDENTITY_TOKEN_FILE AWS_ROLE_ARN AWS_ROLE_SESSION_NAME";

/*
 * Without --git the command may be a query, whose result depends on the account.  If a command
 * provides the bucket's keys, those in the variables are for other programs.
 */
static bool is_store_credential(const struct cache_key *k, struct span name)
{
	if (k->git_count == 0)
		return false;
	if (store_scheme() == URL_CHORDD)
		return patterns_match("SHOAL_TOKEN SHOAL_TOKEN_FILE SHOAL_KEY_FILE", name);
	if (store_scheme() != URL_S3)
		return span_is(name, span_str(SECRET_PASSWORDS));
	return patterns_match(
	    aws_env_read().command != NULL ? AWS_COMMAND_VARIABLE : bucket_credentials, name);
}

bool cache_key_names_variable(const struct cache_key *k, struct span name)
{
	for (size_t i = 0; i < k->env_count; i++)
		if (span_is(name, span_str(k->env[i])))
			return true;
	return false;
}

static bool is_name_char(char c)
{
	return isalnum((unsigned char)c) || c == '_';
}

/* In sh -c 'echo $GITHUB_SHA', the variable is as much an argument as with double quotes. */
static bool is_expanded_in_argument(char *const *command, struct span name)
{
	for (; *command != NULL; command++)
		for (const char *p = *command; (p = strchr(p, '$')) != NULL;) {
			p += p[1] == '{' ? 2 : 1;
			if (strncmp(p, name.p, name.len) == 0 && !is_name_char(p[name.len]))
				return true;
		}
	return false;
}

static bool is_variable_omitted(const struct cache_key *k, struct span name)
{
	if (cache_key_names_variable(k, name))
		return false;
	for (size_t i = 0; i < k->ignored_env_count; i++)
		if (patterns_match(k->ignored_env[i], name))
			return true;
	if (stamp_variable_is_among(name, k->mentions))
		return false;
	return (patterns_match(call_variables, name) || is_store_credential(k, name)) &&
	       !is_expanded_in_argument(k->command, name);
}

/* GitHub's actions unpack their tools below RUNNER_TEMP, in directories with random names. */
static void add_path_variable(struct buf *to, const char *entry)
{
	const char *temp = tool_env("RUNNER_TEMP");

	buf_add_str(to, "PATH=");
	for (struct span rest = span_str(entry + strlen("PATH=")); rest.p != NULL;) {
		const struct span dir = span_cut(&rest, ':');
		struct span below = dir;

		if (temp == NULL || !span_take_prefix(&below, temp) ||
		    !span_take_prefix(&below, "/"))
			buf_printf(to, "%.*s:", (int)dir.len, dir.p);
	}
	buf_add_char(to, '\0');
}

void cache_key_list_variables(const struct cache_key *k, struct buf *ret)
{
	for (char **entry = environ; *entry != NULL; entry++) {
		const struct span name = {*entry, strcspn(*entry, "=")};

		if ((*entry)[name.len] != '=' || is_variable_omitted(k, name))
			continue;
		if (span_is(name, span_str("PATH")) && !cache_key_names_variable(k, name))
			add_path_variable(ret, *entry);
		else
			buf_add(ret, *entry, strlen(*entry) + 1);
	}
	buf_sort_names(ret);
	out_check_memory(ret);
}
