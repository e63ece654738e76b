# A raftd directory whose indexes were raised by a restore, and its backup, written by b2da2d5.
start_raftd
raftctl put k v --timeout 60s
raftctl snapshot save backup.snap
raftctl snapshot restore backup.snap
raftctl get --json k | jq -r .index >index
raftctl snapshot save backup.snap
end_daemons
