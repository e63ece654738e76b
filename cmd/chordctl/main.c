/* chordctl: the command-line client of chordd.  This file has the table of verbs. */
#include "chordctl.h"

#include "tool/main/keygen.h"

static const struct opt common_options[] = {
    {'s', "store", "STORE", NULL, "http://HOST:PORT,... or unix:PATH; default: $CHORDD_STORE"},
    {OPT_TIMEOUT, "timeout", "DURATION", NULL, "time limit for the whole command; default: 10s"},
    {0},
};

static const struct verb verbs[] = {
    {"put", chordctl_put, "NAME [VALUE|-] [--ttl DURATION] [--w N] [--if-version VERSION|none]",
     "write the value of a name", put_options, VERB_VALUE_SECOND, "@name, -",
     "chordctl put motd hello --ttl 1d"},
    {"get", chordctl_get, "NAME [--json]", "print the value of a name", get_options, 0, "@name, -",
     "chordctl get motd"},
    {"add", chordctl_add, "[FILE|-] [--ttl DURATION] [--w N]", "store a file, and print its id",
     add_options, 0, "file", "id=$(chordctl add report.pdf)"},
    {"cat", chordctl_cat, "ID", "print the value with that id", NULL, 0, NULL,
     "chordctl cat \"$id\" >report.pdf"},
    {"del", chordctl_del,
     "NAME...\n"
     "NAME --if-version VERSION\n"
     "--id ID",
     "delete names or a value", del_options, 0, "@name, -", "chordctl del motd"},
    {"ls", chordctl_ls, "[PREFIX] [--json] [-0] [--partial]", "list names", ls_options, 0,
     "@name, -", "chordctl ls build/"},
    {"trace", chordctl_trace,
     "NAME [--json]\n"
     "--id ID [--json]",
     "show which nodes are contacted to find a key", trace_options, 0, "@name, -",
     "chordctl trace motd"},
    {"ring", chordctl_ring, "[-o text|dot|json] [--json] [--fingers ADDRESS]",
     "list the nodes of the ring", ring_options, VERB_REPORTS, NULL,
     "chordctl ring -o dot >ring.dot"},
    {"check", chordctl_check, "[-w DURATION] [-q] [--nodes N] [--forget] [--json]",
     "check the ring and its copies", check_options, 0, NULL, "chordctl check -w 30s"},
    {"export", chordctl_export, "[PREFIX] [--partial]", "print names and values, for import",
     export_options, VERB_PRINTS_JSON, "@name, -", "chordctl export >records.json"},
    {"import", chordctl_import, "[FILE|-] [--lost]", "load records from the output of export",
     import_options, 0, "file", "chordctl import records.json"},
    {"leave", chordctl_leave, "HOST:PORT", "make a node hand over its records, and exit", NULL, 0,
     NULL, "chordctl leave node3:8510"},
    {"keygen", keygen_run, "[FILE]\n--tls HOST[,NAME]...", "create a cluster key, or certificates",
     key_options, 0, "file", "chordctl keygen cluster.key"},
    {0},
};

static const struct verb_group groups[] = {
    {"read and write records", "put get del ls add cat"},
    {"manage the ring", "ring check trace leave"},
    {"back up and restore", "export import"},
    {0},
};

static const struct name_list names[] = {
    {"name", "ls -0 -- %", NULL},
    {0},
};

static const struct hint hints[] = {
    {NULL, "fingers|finger", "use 'ring --fingers ADDRESS'"},
    {NULL, "lookup", "use 'trace'"},
    {NULL, "set", "use 'put'"},
    {NULL, "delete|remove", "use 'del'"},
    {NULL, "status|nodes|members", "use 'ring' or 'check'"},
    {NULL, "doctor", "use 'check'"},
    {NULL, "cas", "use 'put --if-version'"},
    {0},
};

static const struct tool_spec spec = {
    .name = "chordctl",
    .summary = "client for chordd, a distributed hash table",
    .synopsis = "[-s STORE] VERB [ARGUMENT]...",
    .verbs = verbs,
    .groups = groups,
    .options = common_options,
    .names = names,
    .has_span = true,
    .hints = hints,
};

int main(int argc, char **argv)
{
	return tool_main(&spec, argc, argv);
}
