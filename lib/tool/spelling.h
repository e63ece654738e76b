/*
 * spelling: finds the verb, sub-verb or option that a word means, or suggests one.
 *
 * "ls" and "list" are synonyms, and so are "rm" and "del".  A table names one word of a pair, and
 * the other word then works too.  A suggestion is only printed, and never run.
 */
#ifndef SHOAL_TOOL_SPELLING_H
#define SHOAL_TOOL_SPELLING_H

#include "tool/opt.h"

#define SPELLING_MAX 64

/* Returns the synonym of a word, or NULL if it has none. */
const char *spelling_synonym(const char *word);

/* Returns the verb with this name or synonym, or NULL. */
const struct verb *spelling_find_verb(const struct verb *verbs, const char *word);

/* Returns the name of the verb that the word is probably a typo of, or NULL. */
const char *spelling_similar_verb(const struct verb *verbs, const char *word);

/* Exits with status 64 and "unknown verb", and suggests a similar verb if there is one. */
[[noreturn]] void spelling_refuse_verb(const struct verb *verbs, const char *word);

/* Returns the long option that a word with a leading dash is probably a typo of, or NULL. */
const char *spelling_similar_option(const struct verb *verb, const struct opt *common,
                                    const char *word);

/*
 * Exits with status 64 because of an unknown option, and suggests a similar option if there is one.
 * verb is NULL if the option came before the verb.  `word` is the whole argument, and `shown` is
 * the refused part, such as "-z" of "-qz".
 */
[[noreturn]] void spelling_refuse_option(const struct verb *verb, const struct opt *common,
                                         const char *word, const char *shown);

/*
 * Writes the sub-verb that `word` selects to ret and returns true.  Exits with status 64 if it
 * selects none.  Returns false if the verb has no sub-verbs.
 */
bool spelling_find_subverb(const struct verb *verb, const char *word, char ret[SPELLING_MAX]);

/* Returns the option that opts_next() returned last, as the user typed it: "-s" or "--store". */
const char *spelling_of_option(const struct opts *o, char room[SPELLING_MAX]);

#endif
