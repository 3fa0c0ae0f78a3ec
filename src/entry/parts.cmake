# Which sources below src/ are in libtenure-node. libtenure has all of them but TN_NODE_ONLY.
# tools/tidy.py reads these lists, too.
set(TN_NODE_FOLDERS base wire store lease log convert replica start os net flags node backup entry)
set(TN_SERVER_FOLDERS http etcd kv service locks api)

# The server's files in the node's folders: the store's backups, YAML, and the takeover from etcd.
set(TN_SERVER_FILES backup/backup.c backup/backup_disk.c backup/backup_load.c
    backup/backup_schedule.c flags/flags_file.c node/disk/node_later.c start/takeover.c
    start/takeover_rule.c)

# The node's files in the server's folders: its replies to members that are servers, and the check
# of an option.
set(TN_NODE_FILES locks/lease_forward_decline.c locks/lease_forward_note.c service/etcd_note.c
    service/etcd_witness.c etcd/stated_version.c)

set(TN_NODE_ONLY entry/without_server.c)
