/* main: the table of dcache's verbs. */
#include <errno.h>

#include "dcache.h"
#include "os/proc/proc.h"

static const struct verb verbs[] = {
    {"run", dcache_run, "[OPTION]... TTL -- COMMAND [ARGUMENT]...",
     "print a command's output; run it at most once per TTL", run_options, VERB_DASHES, NULL,
     "dcache run 10m -- curl -fsS https://example.com/rates"},
    {"why", dcache_why, "[OPTION]... -- COMMAND [ARGUMENT]...",
     "show what the cached result of a command depends on", why_options, VERB_DASHES, NULL,
     "dcache why -- curl -fsS https://example.com/rates"},
    {"forget", dcache_forget,
     "[OPTION]... -- COMMAND [ARGUMENT]...\n"
     "--tag TAG\n"
     "--all",
     "remove a command's result, those with a tag, or all", forget_options, VERB_DASHES, NULL,
     "dcache forget -- curl -fsS https://example.com/rates"},
    {"get", dcache_get, "KEY", "print a value", NULL, 0, "@key", "dcache get greeting"},
    {"set", dcache_set, "KEY [TTL [VALUE|-]]", "store a value, or standard input", NULL, 0,
     "@key, -", "dcache set greeting 10m hello"},
    {"del", dcache_del, "KEY...", "remove values", NULL, 0, "@key", "dcache del greeting"},
    {"touch", dcache_touch, "KEY TTL", "change when a value expires", NULL, 0, "@key, -",
     "dcache touch greeting 1h"},
    {"incr", dcache_incr, "KEY [N [TTL]]", "add to a counter, and print it", NULL, 0, "@key, -",
     "dcache incr visits"},
    {"stat", dcache_stat, "[KEY]... [--json]", "show the size of values, and when they expire",
     json_options, 0, "@key", "dcache stat greeting"},
    {"ls", dcache_ls, "[PREFIX] [--json]\n--results [--json]",
     "list the values, or the results, with their sizes", ls_options, 0, "@key", "dcache ls user/"},
    {"pipe", dcache_pipe, "", "execute requests from standard input, one per line", NULL, 0, NULL,
     "printf 'get greeting\\nincr visits 1\\n' | dcache pipe"},
    {"nodes", dcache_nodes, "[KEY] [--json]", "list the servers and their state, or those of a key",
     json_options, 0, "@key", "dcache -s memcached://cache1,cache2 nodes"},
    {"keygen", dcache_keygen, "FILE", "create a key for signing, and print its public key", NULL, 0,
     "file", "dcache keygen ci.key >ci.pub"},
    {0},
};

static const struct verb_group groups[] = {
    {"cache a command's results", "run why forget"},
    {"read and write values", "get set del incr touch stat ls pipe"},
    {0},
};

static const struct error_status statuses[] = {
    {PROC_NOT_FOUND, TOOL_NOCOMMAND},
    {PROC_NOT_EXECUTABLE, TOOL_NOEXEC},
    /* These errors come from the store; other files are handled separately. */
    {ENOENT, TOOL_CANTCREAT},
    {ENOTDIR, TOOL_CANTCREAT},
    {CACHE_UNAVAILABLE, TOOL_UNAVAILABLE},
    {CACHE_UNSUPPORTED, TOOL_CONFIG},
    {DCACHE_NO_STORE, TOOL_CONFIG},
    {DCACHE_LATE, TOOL_TIMEOUT},
    {0},
};

static const struct name_list names[] = {
    {"key", "ls --json %", ".key"},
    {0},
};

static const struct hint hints[] = {
    {NULL, "[0-9]*", "write 'dcache run TTL -- COMMAND'"},
    {NULL, "put|setex", "use 'set KEY TTL VALUE'"},
    {NULL, "delete|remove", "use 'del' for a value, or 'forget' for a result"},
    {NULL, "clear|flush*|purge", "use 'forget' for results, or 'del' for values"},
    {NULL, "keys|scan", "use 'ls'"},
    {NULL, "ttl|exists", "use 'stat'"},
    {NULL, "expire", "use 'touch'"},
    {NULL, "ping|info|status", "use 'nodes'"},
    {"run", "--ttl", "the TTL is an operand, as in 'dcache run 10m -- COMMAND'"},
    {"run", "--path|--paths|--outputs", "use --output"},
    {"run", "--force|--refresh", "use 'dcache forget -- COMMAND' first, or --no-cache"},
    {"set", "--ttl|* is not a duration *|unexpected operand *", "write 'dcache set KEY TTL VALUE'"},
    {0},
};

static const struct tool_spec spec = {
    .name = "dcache",
    .summary = "cache the output of a slow command, on one host or across many",
    .synopsis = "[-s STORE] VERB [ARGUMENT]...",
    .verbs = verbs,
    .groups = groups,
    .options = store_options,
    .names = names,
    .statuses = statuses,
    .has_span = true,
    .hints = hints,
};

int main(int argc, char **argv)
{
	return tool_main(&spec, argc, argv);
}
