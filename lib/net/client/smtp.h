/* smtp: submits a mail to a server, through libcurl.  The call blocks and is never retried. */
#ifndef SHOAL_NET_CLIENT_SMTP_H
#define SHOAL_NET_CLIENT_SMTP_H

#include <stdint.h>

#include "base/err.h"
#include "base/span.h"

#define SMTP_TIMEOUT_MS 30000

struct smtp_request {
	const char *url;   /* smtp://HOST:PORT, which requires STARTTLS, or smtps://HOST:PORT. */
	bool is_plaintext; /* Do not use STARTTLS. */
	const char *user, *password; /* Both are NULL if the server needs no login. */
	const char *from;
	const char *to;   /* The addresses of the recipients, separated by commas. */
	struct span mail; /* The headers and the body.  Each line ends in CRLF. */
	const char
	    *ca_file; /* Certificates that are trusted in addition to the system's, or NULL. */
	/*
	 * A bit for each recipient that has the mail.  The call skips these recipients and updates
	 * the set.  All recipients from the 64th on share the last bit.
	 */
	uint64_t done;

	struct err refusal; /* Result: the error of a refused recipient, or zeros. */
	bool is_deferred;   /* Result: true if a recipient was refused only temporarily. */
	unsigned status; /* Result: the code of the server's last reply, or 0 if there was none. */
};

/*
 * Sends the mail to the recipients that the server accepts, and succeeds if any recipient has it.
 * A path in the URL is the name for EHLO, which is otherwise the host name with its domain.  Fails
 * with ENOTSUP if libcurl is missing, EKEYREJECTED if the server's certificate is not trusted,
 * ENOMEM or EIO.
 */
int smtp_send(struct smtp_request *s, struct err *e);

#endif
