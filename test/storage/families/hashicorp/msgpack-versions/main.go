// A node on raft-boltdb and the file snapshot store. It is built once for each version of
// go-msgpack: 2 with go.mod, and the others with -modfile.
//
//	run DIRECTORY COUNT   starts, applies COUNT commands with a snapshot among them, and stops
//	odd DIRECTORY         stores entries whose times and lengths are at the limits of the encodings
//	dump DIRECTORY        prints each entry, as it is stored and as it is decoded
package main

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"log"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
)

func main() {
	directory := os.Args[2]
	check(os.MkdirAll(directory, 0o755))
	path := filepath.Join(directory, "raft.db")
	store := must(raftboltdb.NewBoltStore(path))
	switch os.Args[1] {
	case "run":
		run(store, directory, must(strconv.Atoi(os.Args[3])))
	case "odd":
		storeOdd(store)
	case "dump":
		printDecoded(store)
		defer printStored(path)
	}
	check(store.Close())
}

// run prints the number of commands that the node has ever applied.
func run(store *raftboltdb.BoltStore, directory string, count int) {
	config := raft.DefaultConfig()
	config.LocalID, config.LogOutput = "n1", io.Discard
	config.HeartbeatTimeout = 20 * time.Millisecond
	config.ElectionTimeout, config.LeaderLeaseTimeout = config.HeartbeatTimeout, config.HeartbeatTimeout
	snapshots := must(raft.NewFileSnapshotStore(directory, 2, io.Discard))
	address, transport := raft.NewInmemTransport("an-address-of-more-than-31-bytes.example:8300")
	if !must(raft.HasExistingState(store, store, snapshots)) {
		alone := raft.Configuration{Servers: []raft.Server{{ID: config.LocalID, Address: address}}}
		check(raft.BootstrapCluster(config, store, store, snapshots, transport, alone))
	}
	var applied counter
	node := must(raft.NewRaft(config, &applied, store, store, snapshots, transport))
	<-node.LeaderCh()
	for i := range count {
		check(node.Apply([]byte("add"), 0).Error())
		if i == count/2 {
			check(node.Snapshot().Error())
		}
	}
	check(node.Barrier(0).Error())
	check(node.Shutdown().Error())
	fmt.Print(applied)
}

type counter int

func (c *counter) Apply(*raft.Log) any                 { *c++; return nil }
func (c *counter) Snapshot() (raft.FSMSnapshot, error) { return *c, nil }
func (c *counter) Restore(from io.ReadCloser) error {
	_, err := fmt.Fscan(from, c)
	return err
}
func (c counter) Release() {}
func (c counter) Persist(sink raft.SnapshotSink) error {
	must(fmt.Fprint(sink, int(c)))
	return sink.Close()
}

func storeOdd(store *raftboltdb.BoltStore) {
	times := []time.Time{{}}
	for _, seconds := range []int64{-1, 0, 1<<32 - 1, 1 << 32, 1<<34 - 1, 1 << 34} {
		times = append(times, time.Unix(seconds, 0).UTC(), time.Unix(seconds, 999_999_999).UTC())
	}
	var entries []*raft.Log
	for _, size := range []int{1, 31, 32, 127, 128, 255, 256, 65535, 65536} {
		data := bytes.Repeat([]byte{0xff}, size)
		for _, at := range times {
			entry := raft.Log{Index: uint64(len(entries) + 1), Term: uint64(size), Data: data, AppendedAt: at}
			if at.IsZero() {
				entry.Data, entry.Extensions = nil, data
			}
			entries = append(entries, &entry)
		}
	}
	check(store.SetUint64([]byte("CurrentTerm"), 65536))
	check(store.StoreLogs(entries))
}

func printDecoded(store *raftboltdb.BoltStore) {
	for i := must(store.FirstIndex()); i <= must(store.LastIndex()); i++ {
		var e raft.Log
		check(store.GetLog(i, &e))
		fmt.Println(e.Index, e.Term, e.Type, e.AppendedAt.UTC(), len(e.Data), len(e.Extensions))
	}
}

func printStored(path string) {
	db := must(bbolt.Open(path, 0, &bbolt.Options{ReadOnly: true}))
	check(db.View(func(tx *bbolt.Tx) error {
		return tx.Bucket([]byte("logs")).ForEach(func(key, value []byte) error {
			_, err := fmt.Printf("stored %x %x\n", key, sha256.Sum256(value))
			return err
		})
	}))
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
