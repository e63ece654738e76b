#include "vigil/notify/receiver.h"

#include <errno.h>
#include <string.h>

#include "base/hash.h"
#include "base/patterns.h"

#define BLANKS        " \t"
#define ALPHANUMERICS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
#define OPTION(name)  (1u << RECEIVER_##name)
#define FILTERS       (OPTION(JOB) | OPTION(HOST))

#define ROUTING_KEY_LEN 32
/* A text that shares this many consecutive bytes with a secret is assumed to quote it. */
#define SECRET_PART_LEN 8

static const struct {
	const char *name, *usage;
	unsigned required, optional;
} kinds[RECEIVER_KINDS] = {
    [RECEIVER_COMMAND] = {"command", "COMMAND", 0, 0},
    [RECEIVER_WEBHOOK] = {"webhook", "URL [token=TOKEN]", 0, OPTION(TOKEN)},
    [RECEIVER_SLACK] = {"slack", "URL", 0, 0},
    [RECEIVER_DISCORD] = {"discord", "URL", 0, 0},
    [RECEIVER_TELEGRAM] = {"telegram", "TOKEN chat=ID [url=URL]", OPTION(CHAT), OPTION(URL)},
    [RECEIVER_NTFY] = {"ntfy", "URL [token=TOKEN]", 0, OPTION(TOKEN)},
    [RECEIVER_PAGERDUTY] = {"pagerduty", "KEY [url=URL]", 0, OPTION(URL)},
    [RECEIVER_SMTP] = {"smtp",
                       "URL from=ADDRESS to=ADDRESS [user=USER password=PASSWORD] [tls=off]",
                       OPTION(FROM) | OPTION(TO), OPTION(USER) | OPTION(PASSWORD) | OPTION(TLS)},
};

static const char *const option_names[RECEIVER_OPTIONS] = {
    [RECEIVER_URL] = "url",           [RECEIVER_CHAT] = "chat",
    [RECEIVER_TOKEN] = "token",       [RECEIVER_TO] = "to",
    [RECEIVER_FROM] = "from",         [RECEIVER_USER] = "user",
    [RECEIVER_PASSWORD] = "password", [RECEIVER_TLS] = "tls",
    [RECEIVER_JOB] = "job",           [RECEIVER_HOST] = "host",
};

const char *receiver_kind_name(enum receiver_kind kind)
{
	return kinds[kind].name;
}

enum receiver_kind receiver_kind_named(struct span name)
{
	unsigned kind = 0;

	while (kind < RECEIVER_KINDS && !span_is(name, span_str(kinds[kind].name)))
		kind++;
	return (enum receiver_kind)kind;
}

/* ---- Checking values */

static bool is_made_of(struct span text, const char *allowed)
{
	for (size_t i = 0; i < text.len; i++)
		if (strchr(allowed, text.p[i]) == NULL)
			return false;
	return text.len > 0;
}

static bool is_mail_address_list(const char *text)
{
	for (struct span rest = span_str(text); rest.p != NULL;) {
		struct span domain = span_cut(&rest, ',');
		const struct span local = span_cut(&domain, '@');

		if (!is_made_of(local, ALPHANUMERICS ".!#$%&'*+-/=?^_`{|}~") ||
		    !is_made_of(domain, ALPHANUMERICS ".-"))
			return false;
	}
	return strlen(text) <= RECEIVER_TO_MAX;
}

/* The optional path is the name with which we greet the server. */
static bool is_smtp_url(const char *url, const char *scheme)
{
	return strncmp(url, scheme, strlen(scheme)) == 0 &&
	       is_made_of(span_str(url + strlen(scheme)), ALPHANUMERICS ".-_:[]/");
}

static int check_smtp_receiver(const struct receiver *r, struct err *e)
{
	const bool is_smtps = is_smtp_url(r->address, "smtps://");
	const char *tls = r->option[RECEIVER_TLS];
	const char *from = r->option[RECEIVER_FROM];

	if (!is_smtps && !is_smtp_url(r->address, "smtp://"))
		return err_set(e, EINVAL, "the URL must be smtp://HOST:PORT or smtps://HOST:PORT");
	if (!is_mail_address_list(from) || strchr(from, ',') != NULL)
		return err_set(e, EINVAL, "from= must be an address such as vigil@example.org");
	if (!is_mail_address_list(r->option[RECEIVER_TO]))
		return err_set(e, EINVAL,
		               "to= must be addresses with commas between them, "
		               "of at most %d bytes",
		               RECEIVER_TO_MAX);
	if ((r->option[RECEIVER_USER] == NULL) != (r->option[RECEIVER_PASSWORD] == NULL))
		return err_set(e, EINVAL, "a login needs both user= and password=");
	if (tls != NULL && (strcmp(tls, "off") != 0 || is_smtps))
		return err_set(e, EINVAL, "tls= can only be 'off', and only with smtp://");
	if (tls != NULL && r->option[RECEIVER_USER] != NULL)
		return err_set(e, EINVAL, "a password is never sent unencrypted: remove tls=off");
	return 0;
}

static int check_receiver_values(const struct receiver *r, struct err *e)
{
	struct span address = span_str(r->address);

	if (r->kind == RECEIVER_SMTP)
		return check_smtp_receiver(r, e);
	if (r->kind == RECEIVER_PAGERDUTY &&
	    (address.len != ROUTING_KEY_LEN || !is_made_of(address, ALPHANUMERICS)))
		return err_set(e, EINVAL, "the integration key must have %d letters and digits",
		               ROUTING_KEY_LEN);
	if (r->kind == RECEIVER_TELEGRAM) {
		const struct span bot = span_cut(&address, ':');

		if (!is_made_of(bot, "0123456789") || !is_made_of(address, ALPHANUMERICS "-_"))
			return err_set(e, EINVAL, "the bot token must look like 123456:AbCd");
	}
	return 0;
}

/* ---- Parsing */

/* Ends the string that begins at *rest after `len` bytes, and advances *rest to the next word. */
static char *take_string(char **rest, size_t len)
{
	char *string = *rest;

	*rest += len + (string[len] != '\0');
	*rest += strspn(*rest, BLANKS);
	string[len] = '\0';
	return string;
}

static char *take_word(char **rest)
{
	return take_string(rest, strcspn(*rest, BLANKS));
}

/* Returns a word or a quoted text, or NULL if it is empty or its closing quote is misplaced. */
static char *take_option_value(char **rest)
{
	const char quote = **rest;
	char *end;

	if (quote != '"' && quote != '\'')
		return strcspn(*rest, BLANKS) > 0 ? take_word(rest) : NULL;
	end = strchr(++*rest, quote);
	if (end == NULL || end == *rest || (end[1] != '\0' && strchr(BLANKS, end[1]) == NULL))
		return NULL;
	return take_string(rest, (size_t)(end - *rest));
}

/* Takes words with a '='.  Returns false if an option is invalid, repeated or missing. */
static bool take_options(char **rest, struct receiver *r, unsigned required, unsigned optional)
{
	while ((*rest)[strcspn(*rest, "=#" BLANKS)] == '=') {
		const struct span name = {*rest, strcspn(*rest, "=")};
		unsigned i = 0;

		while (i < RECEIVER_OPTIONS && !span_is(name, span_str(option_names[i])))
			i++;
		if (i == RECEIVER_OPTIONS || ((required | optional) & 1u << i) == 0 ||
		    r->option[i] != NULL)
			return false;
		*rest += name.len + 1;
		r->option[i] = take_option_value(rest);
		if (r->option[i] == NULL)
			return false;
		required &= ~(1u << i);
	}
	return required == 0;
}

int receiver_parse(char *line, struct receiver *ret, struct err *e)
{
	char *rest = line + strspn(line, BLANKS);
	enum receiver_kind kind;

	for (const char *p = line; *p != '\0'; p++)
		if (((unsigned char)*p < ' ' && *p != '\t') || *p == '\x7f')
			return err_set(e, EINVAL, "the line contains a control character");
	*ret = (struct receiver){0};
	if (!take_options(&rest, ret, 0, FILTERS))
		return err_set(e, EINVAL, "only job=GLOB and host=GLOB can precede the receiver");
	kind = ret->kind = receiver_kind_named(span_str(take_word(&rest)));
	if (kind == RECEIVER_KINDS)
		return err_set(e, EINVAL,
		               "the line must begin with slack, discord, telegram, ntfy, "
		               "pagerduty, smtp, webhook or command");
	ret->address =
	    kind == RECEIVER_COMMAND ? take_string(&rest, strlen(rest)) : take_word(&rest);
	if (ret->address[0] == '\0' ||
	    !take_options(&rest, ret, kinds[kind].required, kinds[kind].optional | FILTERS) ||
	    (*rest != '\0' && *rest != '#'))
		return err_set(e, EINVAL, "expected '%s %s'", kinds[kind].name, kinds[kind].usage);
	return check_receiver_values(ret, e);
}

/* ---- Properties */

bool receiver_matches(const struct receiver *r, struct span host, struct span job)
{
	return (r->option[RECEIVER_HOST] == NULL ||
	        patterns_match(r->option[RECEIVER_HOST], host)) &&
	       (r->option[RECEIVER_JOB] == NULL || patterns_match(r->option[RECEIVER_JOB], job));
}

const char *receiver_http_url(const struct receiver *r)
{
	if (r->kind == RECEIVER_COMMAND || r->kind == RECEIVER_SMTP)
		return NULL;
	if (r->option[RECEIVER_URL] != NULL)
		return r->option[RECEIVER_URL];
	if (r->kind == RECEIVER_TELEGRAM)
		return "https://api.telegram.org";
	if (r->kind == RECEIVER_PAGERDUTY)
		return "https://events.pagerduty.com/v2/enqueue";
	return r->address;
}

uint64_t receiver_hash(const struct receiver *r)
{
	static const unsigned char zeros[HASH_SIP_KEY_LEN];
	const char *recipient = r->option[r->kind == RECEIVER_SMTP ? RECEIVER_TO : RECEIVER_CHAT];
	const uint64_t hash = hash_sip(zeros, r->address, strlen(r->address));

	return recipient != NULL ? hash ^ hash_sip(zeros, recipient, strlen(recipient)) : hash;
}

/* A reply may be truncated in the middle of a secret, so any longer part of the secret counts. */
static bool contains_part_of(struct span text, const char *secret)
{
	const size_t len = secret != NULL ? strlen(secret) : 0;
	const size_t part = len < SECRET_PART_LEN ? len : SECRET_PART_LEN;

	for (size_t i = 0; part > 0 && text.len > 0 && i + part <= len; i++)
		if (memmem(text.p, text.len, secret + i, part) != NULL)
			return true;
	return false;
}

bool receiver_secret_is_in(const struct receiver *r, struct span text)
{
	const bool is_key = r->kind == RECEIVER_TELEGRAM || r->kind == RECEIVER_PAGERDUTY;

	return contains_part_of(text, is_key ? r->address : NULL) ||
	       contains_part_of(text, r->option[RECEIVER_TOKEN]) ||
	       contains_part_of(text, r->option[RECEIVER_PASSWORD]);
}
