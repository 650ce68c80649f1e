// Package raftstore keeps the durable state of a [github.com/hashicorp/raft] node in a Quorumshift
// storage host. It provides a [raft.LogStore], a [raft.StableStore] and a [raft.SnapshotStore] over
// one session. The storage host can then move the state to another storage backend while the node
// runs.
//
//	store, err := raftstore.Open(ctx, raftstore.Options{
//		Socket: "/run/quorumshift/host.sock", Cluster: "kv", Member: "n1",
//		AppendTimeout: 10 * time.Second,
//	})
//	…
//	logs, err := raft.NewLogCache(512, store)
//	…
//	node, err := raft.NewRaft(config, fsm, logs, store, store.Snapshots(), transport)
//
// Wrap the store in [raft.NewLogCache], because a leader reads each entry again for its followers.
//
// [Copy] moves a stopped node's state from any other stores to a storage host, and back.
//
// # Durability
//
// A write is durable once its call has returned nil. Concurrent appends, from [Store.Append] or
// from several goroutines, are pipelined and made durable in groups. They are acknowledged in
// order.
//
// # When the storage host is down
//
// Calls wait while the storage host restarts, because hashicorp/raft panics when it cannot save its
// term. The store then sends all unacknowledged writes again, and the storage host applies each of
// them once. [Store.Close] ends the wait. [Options.AppendTimeout] limits the wait of appends, so
// that another node can lead.
//
// Apart from that timeout, a call returns an error in three cases: it was refused, and trying again
// would not help; the disk failed during an append or a deletion, and the leader steps down; or the
// session has ended.
//
// # One owner
//
// Opening a replica fences every earlier session of it. A fenced store fails permanently with
// [ErrFenced] and does not reopen its session. Otherwise two processes that both believe they are
// the replica would take it from each other again and again.
package raftstore
