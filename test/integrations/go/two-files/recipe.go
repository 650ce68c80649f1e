// Package twofiles tests the Go guide's recipe on a service that keeps its log and its stable keys
// in two BoltDB files. The guide shows this file, which must compile alone.
package twofiles

import (
	"context"
	"errors"
	"log"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"quorumshift.dev/integrations/go/adopt"
	"quorumshift.dev/integrations/go/raftstore"
)

func openStores(dir string) (raftstore.Stores, func() error, error) {
	wait := &bbolt.Options{Timeout: time.Second} // A running node holds the locks.
	logs, err1 := raftboltdb.New(raftboltdb.Options{Path: filepath.Join(dir, "logs.dat"), BoltOptions: wait})
	stable, err2 := raftboltdb.New(raftboltdb.Options{Path: filepath.Join(dir, "stable.dat"), BoltOptions: wait})
	snapshots, err3 := raft.NewFileSnapshotStore(dir, 2, os.Stderr)
	closeAll := func() error { return errors.Join(logs.Close(), stable.Close()) }
	return raftstore.Stores{Logs: logs, Stable: stable, Snapshots: snapshots}, closeAll, errors.Join(err1, err2, err3)
}

func describe(dir string) adopt.Node {
	return adopt.Node{
		Directory: dir,
		Names:     []string{"snapshots", "logs.dat", "stable.dat"}, // The snapshots come first.
		Open:      openStores,
		Keys:      raftstore.CopyOptions{NumberKeys: []string{"schema"}, ByteKeys: []string{"cluster-id"}},
		Logf:      log.Printf,
	}
}

// newRaft is your call of raft.NewRaft.
type newRaft func(raft.LogStore, raft.StableStore, raft.SnapshotStore) (*raft.Raft, error)

// Exit when run returns, with a failure if it returns an error.
func run(ctx context.Context, command string, node adopt.Node, options raftstore.Options, start newRaft) error {
	options.AppendTimeout = 10 * time.Second
	// A command that names a running member must not stop that node.
	options.RefuseInUse = command == "join" || command == "leave" || command == "create"
	store, err := raftstore.Open(ctx, options)
	if err != nil {
		return err
	}
	defer store.Close()
	switch command {
	case "join":
		return node.Join(ctx, store)
	case "leave":
		return node.Leave(ctx, store)
	case "create":
		return node.Create(store)
	}
	if err := node.Check(store); err != nil {
		return err
	}
	logs, err := raft.NewLogCache(512, store)
	if err != nil {
		return err
	}
	running, err := start(logs, store, store.Snapshots())
	if err != nil {
		return err
	}
	select {
	case <-ctx.Done():
	case <-store.Done(): // The store has failed for good.
		err = store.Err()
	}
	stopped := running.Shutdown()
	return errors.Join(err, store.Close(), stopped.Error())
}
