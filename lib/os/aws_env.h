/* aws_env: reads the environment variables that say how to reach S3. */
#ifndef SHOAL_OS_AWS_ENV_H
#define SHOAL_OS_AWS_ENV_H

#define AWS_COMMAND_VARIABLE "SHOAL_AWS_CREDENTIAL_PROCESS"

/* A member is NULL if its variables are unset or empty. */
struct aws_env {
	const char *key_id, *secret, *session_token;
	const char *token_file, *role, *session_name; /* For web identity. */
	const char *command;
	const char *region, *s3_endpoint, *sts_endpoint;
	const char *ca, *extra_ca; /* Trusted instead of, and besides, the system's certificates. */
};

struct aws_env aws_env_read(void);

#endif
