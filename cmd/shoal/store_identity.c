#include "store_identity.h"

#include <limits.h>
#include <string.h>
#include <unistd.h>

#include "base/hash.h"
#include "base/url/url.h"
#include "host/store.h"
#include "tool/out.h"

struct identity {
	struct buf text;
	bool is_local; /* At least one of the locations belongs to this host. */
};

static void put_host_prefix(struct identity *id)
{
	char own[HOST_NAME_MAX + 1] = "";
	const char *named = tool_env("VIGIL_HOST");

	if (named == NULL)
		named = gethostname(own, sizeof(own) - 1) == 0 ? own : "localhost";
	buf_printf(&id->text, "%s:", named);
	id->is_local = true;
}

static void put_store_url(struct identity *id, const char *text)
{
	struct url url;
	struct err ignored;

	/* An invalid URL is left out, because it may contain a password. */
	if (url_parse(&url, text, &ignored) < 0) {
		put_host_prefix(id);
		return;
	}
	if (url_is_local(&url))
		put_host_prefix(id);
	url_put_identity(&id->text, &url);
	url_done(&url);
}

/* The part "postgresql", which has no variable, has a list of URLs that spaces separate. */
static struct identity identify_store(const struct part_view *l)
{
	struct identity id = {0};

	if (l->is_dir) {
		put_host_prefix(&id);
		buf_add_str(&id.text, l->store);
	}
	for (const char *at = l->store; !l->is_dir && *at != '\0'; at += strspn(at, " ")) {
		const size_t len = strcspn(at, l->part->variable == NULL ? " " : "");

		buf_add_str(&id.text, id.text.len > 0 ? " " : "");
		put_store_url(&id, format_permanent("%.*s", (int)len, at));
		at += len;
	}
	out_check_memory(&id.text);
	return id;
}

const char *store_identity_label(const struct part_view *l)
{
	struct identity id = identify_store(l);

	return keep_printable(span_str(keep_text(&id.text)));
}

const char *store_identity_scope(const struct part_view *l)
{
	static const unsigned char key[HASH_SIP_KEY_LEN];
	struct identity id = identify_store(l);
	const uint64_t hash = hash_sip(key, id.text.data, id.text.len);

	buf_done(&id.text);
	return id.is_local ? "" : format_permanent("%016jx", (uintmax_t)hash);
}
