/* raftctl: the command-line client of raftd.  This file has the table of its verbs. */
#include <errno.h>

#include "offline_node.h"
#include "raftctl.h"
#include "tool/main/keygen.h"

static const struct opt common_options[] = {
    {'s', "store", "STORE", NULL, "http://HOST:PORT,... or unix:PATH; default: $RAFTD_STORE"},
    {OPT_TIMEOUT, "timeout", "DURATION", NULL,
     "time limit for the whole command (most verbs: 10s; watch: no limit)"},
    {0},
};

static const struct verb verbs[] = {
    {"get", raftctl_get, "KEY [--wait[=DURATION] | -w DURATION] [--json]",
     "print the value of a key", get_options, 0, "@key, -", "raftctl get config/motd"},
    {"put", raftctl_put, "KEY VALUE|- [--ttl DURATION] [--flags N]", "set the value of a key",
     put_options, VERB_VALUE_SECOND, "@key, -", "raftctl put config/motd hello"},
    {"cas", raftctl_cas, "KEY INDEX VALUE|- [--flags N]",
     "set the value only if the index is INDEX", cas_options, VERB_VALUE_THIRD, "@key, -",
     "raftctl cas setup/owner 0 \"$(hostname)\" && ./setup.sh"},
    {"del", raftctl_del,
     "KEY...\n"
     "KEY -x INDEX\n"
     "KEY --recurse\n"
     "--all",
     "delete keys", del_options, 0, "@key, -", "raftctl del config/ --recurse"},
    {"ls", raftctl_ls, "[PREFIX] [--separator TEXT | --json] [-0]", "list keys", ls_options, 0,
     "@key, -", "raftctl ls config/"},
    {"watch", raftctl_watch,
     "KEY [--since INDEX] [--once] [-- CMD [ARGUMENT]...]\n"
     "--prefix PREFIX [--since INDEX] [--synced] [--once] [-- CMD [ARGUMENT]...]",
     "report changes, or run a command for each", watch_options, VERB_DASHES | VERB_PRINTS_JSON,
     "@key, -", "raftctl watch config/ --batch -- ./reload.sh"},
    {"txn", raftctl_txn, "", "execute several operations atomically", NULL, VERB_PRINTS_JSON, NULL,
     "echo '[{\"KV\":{\"Verb\":\"set\",\"Key\":\"a\",\"Value\":\"MQ==\"}},\n"
     "  {\"KV\":{\"Verb\":\"delete\",\"Key\":\"b\"}}]' | raftctl txn"},
    {"elect", raftctl_elect, "NAME [--ttl DURATION] [-w DURATION] -- CMD [ARGUMENT]...",
     "run a command on one of several hosts", elect_options, VERB_DASHES, NULL,
     "raftctl elect scheduler -- ./scheduler.sh"},
    {"session", raftctl_session,
     "create [--ttl DURATION] [--behavior WHAT] [--lock-delay DURATION] [--name NAME]\n"
     "renew ID\n"
     "destroy ID\n"
     "info ID\n"
     "ls [--json]",
     "create, renew and destroy sessions", session_options, 0, "create renew destroy info ls",
     "raftctl session create --ttl 30s --name worker"},
    {"export", raftctl_export, "[PREFIX]", "print keys and values as lines of JSON", NULL,
     VERB_PRINTS_JSON, "@key, -", "raftctl export config/ >config.json"},
    {"import", raftctl_import, "[FILE|-]", "set keys from an export or a backup", NULL, 0, "file",
     "raftctl import config.json"},
    {"snapshot", raftctl_snapshot,
     "save FILE|- [--keep N]\n"
     "restore FILE|-\n"
     "verify FILE",
     "back up and restore all keys", snapshot_options, VERB_PRINTS_JSON, "save restore verify",
     "raftctl snapshot save keys.snap --keep 7"},
    {"status", raftctl_status, "[--json]", "show the leader and the members", status_options, 0,
     NULL, "raftctl status"},
    {"member", raftctl_member,
     "add HOST:PORT\n"
     "promote NAME\n"
     "rm NAME",
     "add and remove members", NULL, 0, "add promote rm", "raftctl member rm node3"},
    {"transfer", raftctl_transfer, "[NAME]", "make another member the leader", NULL, 0, NULL,
     "raftctl transfer node2"},
    {"doctor", raftctl_doctor, "[-w DURATION] [--json]",
     "find problems in the cluster and suggest fixes", doctor_options, 0, NULL, "raftctl doctor"},
    {"bench", raftctl_bench, "[-n COUNT] [--for DURATION] [--clients N] [--size BYTES] [--json]",
     "measure puts and gets", bench_options, 0, NULL, "raftctl bench -n 100 --clients 4"},
    {"wal", raftctl_wal,
     "check DIR\n"
     "repair DIR [--yes]",
     "check or repair the log of a stopped node", recover_options, VERB_PRINTS_JSON, "check repair",
     "raftctl wal check /var/lib/shoal/raftd"},
    {"recover", raftctl_recover, "DIR [--yes]",
     "make a new cluster from the only node that is left", recover_options, 0, "dir",
     "raftctl recover /var/lib/shoal/raftd"},
    {"keygen", keygen_run, "[FILE]\n--tls HOST[,NAME]...", "create a cluster key, or certificates",
     key_options, 0, "file", "raftctl keygen cluster.key"},
    {"key", raftctl_key_change,
     "change [FILE] [--without NODE]... [--keep-old]\n"
     "status [--json]",
     "change the cluster key on all nodes", key_change_options, 0, "change status",
     "raftctl key change"},
    {"token", raftctl_token,
     "add NAME [--write PREFIX]... [--read PREFIX]... [--file FILE]\n"
     "add NAME read|write|--admin [--file FILE]\n"
     "ls [--file FILE] [--json]\n"
     "rm NAME [--file FILE]",
     "manage access tokens", token_options, VERB_REPORTS, "add ls rm",
     "raftctl token add ci --write shop/ --read shared/ >ci.token"},
    {0},
};

static const struct verb_group groups[] = {
    {"read and write keys", "get put del ls cas txn watch"},
    {"coordinate hosts", "elect session"},
    {"manage the cluster", "status doctor member transfer bench"},
    {"back up and recover", "snapshot export import wal recover"},
    {"control access", "keygen key token"},
    {0},
};

static const struct name_list names[] = {
    /* Shell completion lists keys up to the next '/', as it does for directories. */
    {"key", "ls -0 --separator / -- %", NULL},
    {0},
};

/*
 * Exit statuses for errors in a node's data directory.  Those for a daemon's replies are in
 * daemon_client.h.
 */
static const struct error_status statuses[] = {
    {WAL_DAMAGED, STATUS_DAMAGED},
    {NODEDIR_NO_IDENTITY, STATUS_DAMAGED},
    {EBADMSG, STATUS_DAMAGED},
    {WAL_BUSY, TOOL_TEMPFAIL},
    {NODEDIR_BUSY, TOOL_TEMPFAIL},
    {WAL_FOREIGN, TOOL_CONFIG},
    {WAL_NEWER, TOOL_CONFIG},
    {NODEDIR_NEWER, TOOL_CONFIG},
    {0},
};

static const struct hint hints[] = {
    {NULL, "set", "use 'put'"},
    {NULL, "delete|remove", "use 'del'"},
    {NULL, "keys|scan", "use 'ls'"},
    {NULL, "members|leader|endpoint|health", "use 'status' or 'doctor'"},
    {NULL, "check", "use 'doctor', or 'wal check' for the log of a stopped node"},
    {NULL, "lease", "use 'session', or 'put --ttl'"},
    {NULL, "lock", "use dlock, or 'elect'"},
    {NULL, "move-leader", "use 'transfer'"},
    {NULL, "backup|restore", "use 'snapshot save' or 'snapshot restore'"},
    {NULL, "kv", "leave out 'kv'"},
    {NULL, "--endpoints", "use -s"},
    {"member", "member list|member ls", "'raftctl status' lists the members"},
    {"get", "--prefix|--recurse", "use 'raftctl ls PREFIX --json'"},
    {"del", "--prefix|-r", "use --recurse"},
    {"put", "--lease", "use --ttl"},
    {0},
};

static const struct tool_spec spec = {
    .name = "raftctl",
    .summary = "use the keys of raftd, or of a store with Consul's API",
    .synopsis = "[-s STORE] VERB [ARGUMENT]...",
    .verbs = verbs,
    .groups = groups,
    .options = common_options,
    .names = names,
    .statuses = statuses,
    .has_span = true,
    /* Scripts take the indented lines of the help that begin in lower case for verbs. */
    .example = "RAFTD_STORE=http://node1:8500 raftctl put config/motd hello",
    .has_verb_pages = true,
    .hints = hints,
};

int main(int argc, char **argv)
{
	return tool_main(&spec, argc, argv);
}
