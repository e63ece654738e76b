#include "tool/main/keygen.h"

#include <stdlib.h>

#include "tool/control_chars.h"
#include "tool/helper.h"
#include "tool/store/key.h"

#define KEY_TLS       (OPT_LONG + 1)
#define KEY_HOSTS_MAX 1000

const struct opt key_options[] = {
    {KEY_TLS, "tls", NULL, NULL, "create TLS certificates for the hosts, and a CA if none exists"},
    {0},
};

/* Creates TLS certificates by running a helper, so that the tool itself does not need OpenSSL. */
static int make_certificates(const struct opts *o)
{
	char **argv = tool_alloc(o->operand_count + 2, sizeof(*argv));
	int status;

	for (int i = 0; i < o->operand_count; i++)
		argv[i + 1] = o->operands[i];
	status = tool_run_helper("keygen-tls", argv, -1, -1);
	free(argv);
	return status;
}

int keygen_run(struct opts *o)
{
	bool tls = false;

	while (opts_next(o) != -1)
		tls = true;
	opts_need(o, tls, tls ? KEY_HOSTS_MAX : 1, tls ? "HOST" : "FILE");
	if (tls)
		return make_certificates(o);
	if (o->operand_count > 0)
		refuse_control_chars("the file name", o->operands[0]);
	key_generate(o->operands[0]);
	return TOOL_OK;
}
