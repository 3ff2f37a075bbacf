raft_snapshot_bytes = 65536
