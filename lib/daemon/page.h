/*
 * page: serves a daemon's status page, a single HTML file that loads no external resources.
 *
 * cmd/NAME/page.html is compiled into the program NAME.  The Makefile generates page_html
 * from it, and replaces these markers with the parts that all pages share:
 *
 *	<!-- lib/daemon/page_head.html -->     everything up to and including the shared style
 *	(the page's own style)
 *	<!-- lib/daemon/page_body.html -->     the title, the state, and the access token field
 *	(the content) </main> <footer class="soft">
 *	<!-- lib/daemon/page_foot.html -->     the common links and the shared script
 *	async function look() { ... }          get() the data, say() the state, show the rest
 *	show(look);
 *	</script>
 *
 * A page must have no other <style> or <script> element.
 *
 * A page polls its daemon once a second, and loads nothing from other servers.
 */
#ifndef SHOAL_DAEMON_PAGE_H
#define SHOAL_DAEMON_PAGE_H

#include <stddef.h>

#include "net/server/http_server.h"

extern const struct span page_html;

/*
 * Replies to GET /.  A browser, recognized by its Accept header, gets the status page, and other
 * clients get `text`.  The Content-Security-Policy lets only the page's own script run, allows
 * requests only to the daemon itself, and forbids framing.
 */
void page_send(struct http_call *c, struct span html, const char *text);

#endif
