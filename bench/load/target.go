package main

import (
	"context"
	"flag"
	"fmt"
	"net"
	"path/filepath"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	wal "github.com/hashicorp/raft-wal"

	"quorumshift.dev/integrations/go/raftstore"
)

// target is a log store, and how to append to it without waiting.
type target struct {
	raft.LogStore
	append func([]*raft.Log) raft.Future
	// snapshots is nil where the store has none.
	snapshots raft.SnapshotStore
	// dropped is the highest index that keep has dropped: where an emptied log goes on.
	dropped uint64
}

func open() (*target, error) {
	kind := flag.String("store", "", "host, wal, boltdb, files or bare")
	socket := flag.String("socket", "", "of the host, or of the bare writer")
	member := flag.String("member", "", "of the cluster \"bench\"")
	directory := flag.String("directory", "", "of raft-wal or raft-boltdb")
	flag.Parse()
	switch *kind {
	case "host":
		store, err := raftstore.Open(context.Background(), raftstore.Options{
			Socket: *socket, Cluster: "bench", Member: *member, Logger: hclog.NewNullLogger(),
		})
		if err != nil {
			return nil, err
		}
		opened := &target{LogStore: store, append: store.Append, snapshots: store.Snapshots()}
		// An earlier load may have emptied the log.
		found, err := opened.snapshots.List()
		if len(found) > 0 {
			opened.dropped = found[0].Index
		}
		return opened, err
	case "wal":
		store, err := wal.Open(*directory)
		return waiting(store), err
	case "boltdb":
		store, err := raftboltdb.NewBoltStore(filepath.Join(*directory, "raft.db"))
		return waiting(store), err
	case "files":
		store, err := raft.NewFileSnapshotStoreWithLogger(*directory, 1, hclog.NewNullLogger())
		return &target{snapshots: store}, err
	case "bare":
		connection, err := net.Dial("unix", *socket)
		return waiting(&bare{LogStore: raft.NewInmemStore(), connection: connection}), err
	}
	return nil, fmt.Errorf("--store must be host, wal, boltdb, files or bare: it is %q", *kind)
}

// waiting makes a target of a store whose appends wait until they are durable.
func waiting(store raft.LogStore) *target {
	return &target{LogStore: store, append: func(logs []*raft.Log) raft.Future {
		return done{store.StoreLogs(logs)}
	}}
}

// bare gives the payload of an append of one entry to bench/host/bare-writer.ts. Its log stays empty.
type bare struct {
	raft.LogStore
	connection net.Conn
	answer     [1]byte
}

func (b *bare) StoreLogs(logs []*raft.Log) error {
	if _, err := b.connection.Write(logs[0].Data); err != nil {
		return err
	}
	_, err := b.connection.Read(b.answer[:])
	return err
}

type done struct{ err error }

func (d done) Error() error { return d.err }

// next is the index that an append begins with.
func (t *target) next() (uint64, error) {
	last, err := t.LastIndex()
	return max(last, t.dropped) + 1, err
}

// keep drops all but the newest entries, as a node does after a snapshot.
func (t *target) keep(newest uint64) error {
	first, err := t.FirstIndex()
	if err != nil || first == 0 {
		return err
	}
	last, err := t.LastIndex()
	if err != nil || last < first+newest {
		return err
	}
	if err := t.snapshot(last - newest); err != nil {
		return err
	}
	t.dropped = last - newest
	return t.DeleteRange(first, t.dropped)
}

// snapshot publishes an empty one. Without it, a host migrates no log whose beginning is gone.
func (t *target) snapshot(index uint64) error {
	if t.snapshots == nil {
		return nil
	}
	// The term of an entry that the library has not written cannot be read. No term is below this.
	const least = 1
	members := raft.Configuration{Servers: []raft.Server{{ID: "n1", Address: "127.0.0.1:1"}}}
	sink, err := t.snapshots.Create(raft.SnapshotVersionMax, index, least, members, 1, nil)
	if err != nil {
		return err
	}
	return sink.Close()
}
