package raftstore

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"
)

// ErrTargetNotEmpty is in the chain of the error with which [Copy] refuses a target that has state.
var ErrTargetNotEmpty = errors.New("the target already has state")

// A batch of a copy ends at either limit. Some stores bound the size of a transaction.
const (
	copyBatchEntries = 1024
	copyBatchBytes   = 1 << 20
)

// Stores are the three stores of one node, as [raft.NewRaft] takes them. Do not wrap the log in a
// [raft.LogCache], because [Copy] would read the cache back instead of the store.
type Stores struct {
	Logs      raft.LogStore
	Stable    raft.StableStore
	Snapshots raft.SnapshotStore
}

func (s Stores) hasNil() bool { return s.Logs == nil || s.Stable == nil || s.Snapshots == nil }

// Stores returns the replica as a source or target of [Copy].
func (s *Store) Stores() Stores { return Stores{s, s, s.Snapshots()} }

// CopyOptions names the program's own stable keys. A [raft.StableStore] cannot list its keys, and
// each store encodes numbers in its own way.
type CopyOptions struct {
	// NumberKeys are written with SetUint64, and ByteKeys with Set.
	NumberKeys, ByteKeys []string
}

// CopyReport describes the state that [Copy] has written and read back.
type CopyReport struct {
	Term uint64
	// FirstIndex and LastIndex are 0 if the log is empty.
	FirstIndex, LastIndex uint64
	// SnapshotIndex is 0 if there is no snapshot.
	SnapshotIndex uint64
	// Warnings name what the target does not have. A node needs none of it.
	Warnings []string
}

// Copy copies a stopped node's state between any stores, and reads the target back. It carries the
// log, the latest snapshot, the term, the vote and the keys that the options name. It never writes
// to the source.
//
// Of a log with gaps, it copies the entries after the last gap, which the snapshot must cover. A log
// that ends below its snapshot becomes empty. Before its first write, it refuses a target that has
// state, and a source that is empty, unreadable or incomplete.
//
// An open store may answer from its memory, so close and reopen the target, and then call [Compare].
//
// Copy is not atomic. After a crash or a later error, discard the target. The caller must keep nodes
// from starting on an unfinished target and on the outdated source, as the recipe in
// docs/integrate/go-integration.md does. The context is checked between calls of the stores.
func Copy(ctx context.Context, target, source Stores, options CopyOptions) (CopyReport, error) {
	if target.hasNil() || source.hasNil() {
		return notCopied(errors.New("a store is nil"), "set all three stores of both sides")
	}
	keys, err := options.keys()
	if err != nil {
		return notCopied(err, "correct the options")
	}
	if err := requireEmpty(target, keys); err != nil {
		return notCopied(err, "nothing was written; copy into new stores")
	}
	state, err := readState(ctx, source, keys)
	if err != nil {
		return notCopied(fmt.Errorf("in the source, %w", err),
			"nothing was written; open the same three stores as the node does")
	}
	const discard = "discard the target, and start no node on it"
	if err := writeState(ctx, target, source, state); err != nil {
		return notCopied(err, discard)
	}
	if err := state.requireCurrent(source, keys); err != nil {
		return notCopied(err, "stop the node, discard the target, and copy again")
	}
	copied, err := readState(ctx, target, keys)
	if err == nil {
		err = state.requireSame(copied)
	}
	if err != nil {
		return notCopied(fmt.Errorf("in the target, %w", err), discard)
	}
	if copied.timesDigest != state.timesDigest {
		state.warn("the target does not keep the exact AppendedAt, which raft uses only for a metric")
	}
	return state.CopyReport, nil
}

func notCopied(cause error, remedy string) (CopyReport, error) {
	return CopyReport{}, &Error{
		Code: codeOf(cause), Cause: cause,
		Message: fmt.Sprintf("Cannot copy the node: %v (%s)", cause, remedy),
	}
}

func requireEmpty(target Stores, keys []stableKey) error {
	found, err := readOutline(target, keys)
	if err != nil {
		return fmt.Errorf("in the target, %w", err)
	}
	if found.storedLast > 0 {
		return fmt.Errorf("%w, with entries up to %d", ErrTargetNotEmpty, found.storedLast)
	}
	if found.snapshotID != "" {
		return fmt.Errorf("%w, with the snapshot %s", ErrTargetNotEmpty, found.snapshotID)
	}
	for _, value := range found.values {
		if !value.isZero() {
			return fmt.Errorf("%w, with the key %q", ErrTargetNotEmpty, value.name)
		}
	}
	return nil
}

// writeState writes in a node's order, which every store supports: the term, entries of that term,
// and then a snapshot of those entries.
func writeState(ctx context.Context, target, source Stores, state *nodeState) error {
	for _, value := range state.values {
		if err := value.write(target.Stable); err != nil {
			return fmt.Errorf("writing the key %q failed: %w", value.name, err)
		}
	}
	var batch []*raft.Log
	size := 0
	err := state.eachEntry(ctx, source.Logs, func(log *raft.Log) error {
		batch, size = append(batch, log), size+canonicalBytes(log)
		if len(batch) < copyBatchEntries && size < copyBatchBytes && log.Index < state.LastIndex {
			return nil
		}
		if err := target.Logs.StoreLogs(batch); err != nil {
			return fmt.Errorf("writing entries %d..%d failed: %w", batch[0].Index, log.Index, err)
		}
		batch, size = nil, 0
		return nil
	})
	if err != nil || state.snapshotID == "" {
		return err
	}
	if err := copySnapshot(ctx, target.Snapshots, source.Snapshots, state.snapshotID); err != nil {
		return fmt.Errorf("writing the snapshot failed: %w", err)
	}
	return nil
}

func copySnapshot(ctx context.Context, target, source raft.SnapshotStore, id string) error {
	meta, reader, err := source.Open(id)
	if err != nil {
		return err
	}
	defer reader.Close()
	// A store uses the transport only to encode addresses for the obsolete field Peers.
	_, transport := raft.NewInmemTransport("")
	sink, err := target.Create(
		meta.Version, meta.Index, meta.Term, meta.Configuration, meta.ConfigurationIndex, transport)
	if err != nil {
		return err
	}
	if _, err := io.Copy(sink, cancellable{ctx, reader}); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return sink.Close()
}

type cancellable struct {
	ctx    context.Context
	reader io.Reader
}

func (c cancellable) Read(to []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	return c.reader.Read(to)
}
