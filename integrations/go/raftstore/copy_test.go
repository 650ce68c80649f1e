package raftstore_test

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"quorumshift.dev/integrations/go/internal/hosttest"
	"quorumshift.dev/integrations/go/raftstore"
)

var ownKeys = raftstore.CopyOptions{NumberKeys: []string{"number"}, ByteKeys: []string{"bytes"}}

func emptyStores(t *testing.T) raftstore.Stores {
	snapshots, err := raft.NewFileSnapshotStore(t.TempDir(), 2, io.Discard)
	must(t, err)
	return raftstore.Stores{Logs: raft.NewInmemStore(), Stable: raft.NewInmemStore(), Snapshots: snapshots}
}

// stoppedNode has voted in term 3. It has no snapshot if that index is 0.
func stoppedNode(t *testing.T, snapshot uint64, runs ...[]*raft.Log) raftstore.Stores {
	stores := emptyStores(t)
	must(t, stores.Logs.StoreLogs(slices.Concat(runs...)))
	for key, number := range map[string]uint64{"CurrentTerm": 3, "LastVoteTerm": 3, "number": 258} {
		must(t, stores.Stable.SetUint64([]byte(key), number))
	}
	must(t, stores.Stable.Set([]byte("LastVoteCand"), []byte("127.0.0.1:7001")))
	must(t, stores.Stable.Set([]byte("bytes"), []byte("value")))
	if snapshot > 0 {
		sink, err := stores.Snapshots.Create(1, snapshot, 2, members, 3, &raft.InmemTransport{})
		must(t, err)
		_, err = io.WriteString(sink, "state")
		must(t, errors.Join(err, sink.Close()))
	}
	return stores
}

func TestCopyToEveryFamilyAndBack(t *testing.T) {
	t.Parallel()
	const far = 1 << 40
	cases := map[string]struct {
		snapshot      uint64
		skipped, kept []*raft.Log
	}{
		"whole":    {0, nil, entries(1, 5, 2)},
		"trailing": {1100, nil, entries(10, 1110, 2)},
		"gap":      {far, entries(1, 5, 1), entries(far+1, far+3, 2)},
		"gaps":     {21, slices.Concat(entries(1, 5, 1), entries(7, 9, 1)), entries(20, 21, 2)},
		"below":    {20, entries(1, 5, 1), nil},
		"empty":    {20, nil, nil},
	}
	names := []string{"sqlite-whole", "wal-trailing", "boltdb-gaps", "rocksdb-below", "local-empty"}
	for _, family := range hosttest.Families {
		names = append(names, family+"-gap")
	}
	host := hosttest.Start(t, names...)
	for _, member := range names {
		c, store := cases[strings.Split(member, "-")[1]], open(t, host, member)
		source := stoppedNode(t, c.snapshot, c.skipped, c.kept)
		report, err := raftstore.Copy(context.Background(), store.Stores(), source, ownKeys)
		if err != nil || report.SnapshotIndex != c.snapshot || len(report.Warnings) != min(len(c.skipped), 1) {
			t.Fatalf("%s: %+v, %v", member, report, err)
		}
		must(t, store.Close())
	}
	host.End(syscall.SIGKILL)
	host.Run()
	for _, member := range names {
		t.Run(member, func(t *testing.T) {
			c, store, back := cases[strings.Split(member, "-")[1]], open(t, host, member), emptyStores(t)
			report, err := raftstore.Copy(context.Background(), back, store.Stores(), ownKeys)
			must(t, err)
			requireLog(t, back.Logs, c.kept...)
			for key, want := range map[string]uint64{"CurrentTerm": 3, "LastVoteTerm": 3, "number": 258} {
				if got, _ := back.Stable.GetUint64([]byte(key)); got != want {
					t.Errorf("%s is %d", key, got)
				}
			}
			for key, want := range map[string]string{"LastVoteCand": "127.0.0.1:7001", "bytes": "value"} {
				if got, _ := back.Stable.Get([]byte(key)); string(got) != want {
					t.Errorf("%s is %q", key, got)
				}
			}
			if c.snapshot > 0 {
				requireSnapshot(t, store, raft.SnapshotMeta{ID: latestID(t, store), Index: c.snapshot, Term: 2}, "state")
			}
			must(t, store.StoreLog(entry(max(report.LastIndex, c.snapshot)+1, 3)))
		})
	}
}

func TestCopyRefusesASourceBeforeItWrites(t *testing.T) {
	t.Parallel()
	withoutTerm := stoppedNode(t, 0, entries(1, 5, 2))
	withoutTerm.Stable = raft.NewInmemStore()
	for text, source := range map[string]raftstore.Stores{
		"neither an entry nor a snapshot": stoppedNode(t, 0),
		"entry 1 is missing":              stoppedNode(t, 0, entries(4, 5, 2)),
		"entry 8 is missing":              stoppedNode(t, 7, entries(1, 5, 2), entries(9, 10, 2)),
		"the stable store has term 0":     withoutTerm,
		"a store is nil":                  {},
	} {
		target := emptyStores(t)
		_, err := raftstore.Copy(context.Background(), target, source, ownKeys)
		requireError(t, err, text)
		if written, _ := raft.HasExistingState(target.Logs, target.Stable, target.Snapshots); written {
			t.Errorf("%s: the target was written", text)
		}
	}
	source := stoppedNode(t, 5)
	_, err := raftstore.Copy(context.Background(), emptyStores(t), source,
		raftstore.CopyOptions{ByteKeys: []string{"CurrentTerm"}})
	requireError(t, err, "both a number and bytes")
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if _, err := raftstore.Copy(ctx, emptyStores(t), source, ownKeys); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
}

func TestCopyRefusesATargetWithAnyState(t *testing.T) {
	t.Parallel()
	used, empty := stoppedNode(t, 3, entries(1, 5, 2)), emptyStores(t)
	targets := []raftstore.Stores{empty, empty, empty}
	targets[0].Logs, targets[1].Stable, targets[2].Snapshots = used.Logs, used.Stable, used.Snapshots
	for _, target := range targets {
		_, err := raftstore.Copy(context.Background(), target, stoppedNode(t, 9), ownKeys)
		if !errors.Is(err, raftstore.ErrTargetNotEmpty) {
			t.Fatal(err)
		}
	}
}

// alteringLog calls a function with each entry before it stores the entry.
type alteringLog struct {
	raft.LogStore
	alter func(*raft.Log)
}

func (a alteringLog) StoreLogs(logs []*raft.Log) error {
	for _, log := range logs {
		a.alter(log)
	}
	return a.LogStore.StoreLogs(logs)
}

func TestCopyReadsBothSidesAgain(t *testing.T) {
	t.Parallel()
	var source, target raftstore.Stores
	copyWith := func(alter func(*raft.Log)) (raftstore.CopyReport, error) {
		log := &raft.Log{Index: 1, Term: 2, Extensions: []byte("chunk"), AppendedAt: time.Now()}
		source, target = stoppedNode(t, 1, []*raft.Log{log}), emptyStores(t)
		target.Logs = alteringLog{target.Logs, alter}
		return raftstore.Copy(context.Background(), target, source, ownKeys)
	}
	for text, alter := range map[string]func(*raft.Log){
		"the log differs":        func(log *raft.Log) { log.Extensions = nil },
		`"LastVoteTerm" differs`: func(*raft.Log) { must(t, target.Stable.SetUint64([]byte("LastVoteTerm"), 2)) },
		"the source has changed": func(*raft.Log) { must(t, source.Logs.StoreLog(entry(2, 3))) },
	} {
		_, err := copyWith(alter)
		requireError(t, err, text)
	}
	report, err := copyWith(func(log *raft.Log) { log.AppendedAt = time.Time{} })
	if err != nil || !strings.Contains(strings.Join(report.Warnings, ""), "AppendedAt") {
		t.Fatalf("%+v, %v", report, err)
	}
	target = emptyStores(t)
	target.Snapshots = raft.NewDiscardSnapshotStore()
	_, err = raftstore.Copy(context.Background(), target, source, ownKeys)
	requireError(t, err, "the snapshot differs")
}
