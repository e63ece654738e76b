#include "os/aws_env.h"

#include <stdlib.h>

/* CI systems set the variable of a missing secret to the empty string. */
static const char *read_aws_variable(const char *name, const char *fallback)
{
	const char *value = getenv(name);

	return value != NULL && value[0] != '\0' ? value : fallback;
}

struct aws_env aws_env_read(void)
{
	const char *endpoint = read_aws_variable("AWS_ENDPOINT_URL", NULL);

	return (struct aws_env){
	    .key_id = read_aws_variable("AWS_ACCESS_KEY_ID", NULL),
	    .secret = read_aws_variable("AWS_SECRET_ACCESS_KEY", NULL),
	    .session_token = read_aws_variable("AWS_SESSION_TOKEN", NULL),
	    .token_file = read_aws_variable("AWS_WEB_IDENTITY_TOKEN_FILE", NULL),
	    .role = read_aws_variable("AWS_ROLE_ARN", NULL),
	    .session_name = read_aws_variable("AWS_ROLE_SESSION_NAME", NULL),
	    .command = read_aws_variable(AWS_COMMAND_VARIABLE, NULL),
	    .region =
		read_aws_variable("AWS_REGION", read_aws_variable("AWS_DEFAULT_REGION", NULL)),
	    .s3_endpoint = read_aws_variable("AWS_ENDPOINT_URL_S3", endpoint),
	    .sts_endpoint = read_aws_variable("AWS_ENDPOINT_URL_STS", endpoint),
	    .ca = read_aws_variable("AWS_CA_BUNDLE", NULL),
	    .extra_ca = read_aws_variable("SHOAL_CA_FILE", NULL)};
}
