/* def_shell: detects placeholders in shell code, where they are not expanded. */
#include <errno.h>
#include <string.h>

#include "base/count.h"
#include "base/json/json_each.h"
#include "sagarun/definition/def_impl.h"
#include "sagarun/definition/shell_text.h"

static const struct {
	const char *name;
	bool prefix; /* The entry matches all placeholders that begin with `name`. */
	/* Shell variable to suggest, to which the text after the prefix is appended, or NULL. */
	const char *instead;
} placeholders[] = {
    {"id", false, "$SAGA_ID"},
    {"key", false, "$SAGA_KEY"},
    {"failed_step", false, "$SAGA_FAILED_STEP"},
    {"params.", true, "$SAGA_PARAM_"},
    {"env.", true, "$"},
    {"steps.", true, NULL},
};

#define PLACEHOLDERS COUNT(placeholders)

#define LITERAL_HINT "; to pass the text on unchanged, write \\${ outside single quotes"

static int refuse_placeholder(struct span name, size_t which, struct err *e)
{
	size_t prefix = placeholders[which].prefix ? strlen(placeholders[which].name) : name.len;

	if (placeholders[which].instead != NULL)
		err_set(e, EBADMSG,
		        "placeholders are not allowed in shell code: instead of ${%.*s} write "
		        "%s%.*s" LITERAL_HINT,
		        (int)name.len, name.p, placeholders[which].instead,
		        (int)(name.len - prefix), name.p + prefix);
	else
		err_set(e, EBADMSG,
		        "placeholders are not allowed in shell code: read ${%.*s} from the file "
		        "$SAGA_CONTEXT or, in an undo, from $SAGA_OUT" LITERAL_HINT,
		        (int)name.len, name.p);
	return -1;
}

static bool is_placeholder(const struct saga_def *d, const char *text, struct span name,
                           size_t which, const char *(*variable)(const char *name))
{
	const char *known = placeholders[which].name;

	if (placeholders[which].prefix)
		return strncmp(name.p, known, strlen(known)) == 0;
	return span_is(name, span_str(known)) && !shell_text_has_env(d, name) &&
	       !shell_text_sets_variable(text, name) &&
	       (variable == NULL || variable(known) == NULL);
}

/* A "${" that follows a '$' or a backslash does not begin a placeholder. */
int saga_def_check_shell_code(const struct saga_def *d, const char *text,
                              const char *(*variable)(const char *name), struct err *e)
{
	for (const char *p = strstr(text, "${"); p != NULL; p = strstr(p + 2, "${")) {
		struct span name = {p + 2, strcspn(p + 2, "}")};

		if (p > text && (p[-1] == '$' || p[-1] == '\\'))
			continue;
		for (size_t i = 0; i < PLACEHOLDERS; i++)
			if (is_placeholder(d, text, name, i, variable) &&
			    !shell_text_is_comment(text, p))
				return refuse_placeholder(name, i, e);
	}
	return 0;
}

int def_check_shell_code(struct def_reader *r, const char *text, const char *at)
{
	return saga_def_check_shell_code(r->d, text, NULL, r->e) < 0 ? def_error_at(r, at) : 0;
}

int def_parse_shell_words(struct def_reader *r, const struct json_value *v, char *const **ret)
{
	size_t count = v->type == JSON_ARRAY ? json_each_count(v) : 0;
	struct json_each it;
	struct json_member m;
	char **words;

	if (count == 0 || count > SAGA_SHELL_WORDS) {
		err_set(r->e, EBADMSG,
		        "expected an array such as [\"bash\", \"-eo\", \"pipefail\", \"-c\"]");
		return def_error_at(r, v->p);
	}
	words = arena_alloc(&r->d->memory, count + 1, sizeof(*words), r->e);
	if (words == NULL)
		return -1;
	json_each_begin(&it, v);
	for (size_t i = 0; json_each_next(&it, &m); i++)
		if ((words[i] = def_parse_string(r, &m.value)) == NULL)
			return -1;
	*ret = words;
	return 0;
}
