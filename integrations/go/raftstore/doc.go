// Package raftstore keeps the durable state of a [github.com/hashicorp/raft] node in a Quorumshift
// storage host: a [raft.LogStore], a [raft.StableStore] and a [raft.SnapshotStore] over one session.
// The host can then move the state to another storage backend while the node runs.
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
// Use it under [raft.NewLogCache]: a leader reads each entry again for its followers.
//
// # Durability
//
// A call that returned nil is durable. Appends given together ([Store.Append], or more than one
// goroutine) travel in a pipeline and are made durable in groups; they are answered in order.
//
// # When the host is away
//
// The library panics when it cannot save its term. So a call waits while the host restarts, and
// whatever was not acknowledged is sent again; the host applies it once. [Store.Close] ends the
// wait. [Options.AppendTimeout] ends that of appends, so that another node can lead.
//
// A call that returns an error was refused, and trying again would not help; or the disk failed
// during an append or a deletion, and the leader steps down; or the session has ended.
//
// # One owner
//
// Opening a replica fences every earlier session of it. A fenced store fails with [ErrFenced] for
// ever and is not opened again. Otherwise two processes that both believe they are the replica would
// take it from each other again and again.
package raftstore
