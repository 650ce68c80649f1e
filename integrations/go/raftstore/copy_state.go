package raftstore

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"reflect"
	"time"

	"github.com/hashicorp/raft"
)

// An outline is what stores report without reading an entry or a snapshot.
type outline struct {
	values                  []stableValue
	storedFirst, storedLast uint64
	// snapshotID is empty if there is no snapshot.
	snapshotID string
}

func readOutline(stores Stores, keys []stableKey) (outline, error) {
	first, firstErr := stores.Logs.FirstIndex()
	last, lastErr := stores.Logs.LastIndex()
	list, listErr := stores.Snapshots.List()
	found := outline{storedFirst: first, storedLast: last}
	if err := errors.Join(firstErr, lastErr, listErr); err != nil {
		return found, fmt.Errorf("a store is unreadable: %w", err)
	}
	if len(list) > 0 {
		found.snapshotID = list[0].ID
	}
	for _, key := range keys {
		value, err := key.read(stores.Stable)
		if err != nil {
			return found, fmt.Errorf("the key %q is unreadable: %w", key.name, err)
		}
		found.values = append(found.values, value)
	}
	return found, nil
}

func (o outline) requireCurrent(source Stores, keys []stableKey) error {
	now, err := readOutline(source, keys)
	if err == nil && !reflect.DeepEqual(now, o) {
		return errors.New("the source has changed during the copy")
	}
	return err
}

// A nodeState is what a node would use of its stores. [Copy] reads both sides into one.
type nodeState struct {
	outline
	CopyReport
	// highestTerm is that of the entries and the snapshot.
	highestTerm                            uint64
	logDigest, timesDigest, snapshotDigest string
}

// readState reads every byte, and refuses a state on which no node should start.
func readState(ctx context.Context, stores Stores, keys []stableKey) (*nodeState, error) {
	found, err := readOutline(stores, keys)
	if err != nil {
		return nil, err
	}
	s := &nodeState{outline: found, CopyReport: CopyReport{Term: found.values[0].number}}
	if s.storedLast == 0 && s.snapshotID == "" {
		return nil, errors.New("there is neither an entry nor a snapshot")
	}
	if err := s.readSnapshot(ctx, stores.Snapshots); err != nil {
		return nil, fmt.Errorf("the snapshot %s is unreadable: %w", s.snapshotID, err)
	}
	if err := s.findRange(ctx, stores.Logs); err != nil {
		return nil, err
	}
	if err := s.readLog(ctx, stores.Logs); err != nil {
		return nil, err
	}
	if s.Term < s.highestTerm {
		return nil, fmt.Errorf("the stable store has term %d, but the log or snapshot has term %d",
			s.Term, s.highestTerm)
	}
	for _, value := range s.values[len(raftKeys):] {
		if !value.isSet {
			s.warn("the source has no key %q", value.name)
		}
	}
	return s, nil
}

func (s *nodeState) readSnapshot(ctx context.Context, store raft.SnapshotStore) error {
	if s.snapshotID == "" {
		return nil
	}
	meta, reader, err := store.Open(s.snapshotID)
	if err != nil {
		return err
	}
	defer reader.Close()
	if meta.Version != snapshotVersion {
		return fmt.Errorf("it has version %d instead of %d", meta.Version, snapshotVersion)
	}
	digest := sha256.New()
	fmt.Fprintf(digest, "%d %d %d %q\n", meta.Index, meta.Term, meta.ConfigurationIndex, meta.Configuration.Servers)
	size, err := io.Copy(digest, cancellable{ctx, reader})
	if err == nil && size != meta.Size {
		return fmt.Errorf("it has %d bytes instead of %d", size, meta.Size)
	}
	s.SnapshotIndex, s.highestTerm, s.snapshotDigest = meta.Index, meta.Term, string(digest.Sum(nil))
	return err
}

// findRange chooses the entries that count, by the rules of FAM-12. It searches down from the
// snapshot, because a gap may span billions of indexes.
func (s *nodeState) findRange(ctx context.Context, logs raft.LogStore) error {
	if s.storedLast == 0 {
		return nil
	}
	if s.storedLast < s.SnapshotIndex {
		s.warn("entries up to %d are skipped, because the snapshot is at %d", s.storedLast, s.SnapshotIndex)
		return nil
	}
	s.FirstIndex, s.LastIndex = s.SnapshotIndex+1, s.storedLast
	lowest := max(s.storedFirst, 1)
	if _, isReplica := logs.(*Store); isReplica {
		// A replica has no gaps, and reading it backwards would defeat its read-ahead.
		s.FirstIndex = min(s.FirstIndex, lowest)
	}
	for ; s.FirstIndex > lowest; s.FirstIndex-- {
		_, err := readEntry(ctx, logs, s.FirstIndex-1)
		if errors.Is(err, raft.ErrLogNotFound) && s.FirstIndex <= s.LastIndex {
			s.warn("entries before %d are skipped, because the snapshot covers a gap there", s.FirstIndex)
			return nil
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *nodeState) readLog(ctx context.Context, logs raft.LogStore) error {
	entries, times := sha256.New(), sha256.New()
	var buffer []byte
	err := s.eachEntry(ctx, logs, func(log *raft.Log) error {
		s.highestTerm = max(s.highestTerm, log.Term)
		times.Write(binary.BigEndian.AppendUint64(buffer[:0], uint64(log.AppendedAt.UnixNano())))
		log.AppendedAt = time.Time{}
		buffer = appendCanonical(buffer[:0], log)
		entries.Write(buffer)
		return nil
	})
	s.logDigest, s.timesDigest = string(entries.Sum(nil)), string(times.Sum(nil))
	return err
}

func (s *nodeState) eachEntry(ctx context.Context, logs raft.LogStore, use func(*raft.Log) error) error {
	for index := max(s.FirstIndex, 1); index <= s.LastIndex; index++ {
		log, err := readEntry(ctx, logs, index)
		if errors.Is(err, raft.ErrLogNotFound) {
			return fmt.Errorf("entry %d is missing, and no snapshot covers it", index)
		}
		if err != nil {
			return err
		}
		if err := use(log); err != nil {
			return err
		}
	}
	return nil
}

func readEntry(ctx context.Context, logs raft.LogStore, index uint64) (*raft.Log, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	log := new(raft.Log)
	if err := logs.GetLog(index, log); err != nil {
		return nil, fmt.Errorf("entry %d is unreadable: %w", index, err)
	}
	if log.Index != index {
		return nil, fmt.Errorf("entry %d has the index %d", index, log.Index)
	}
	return log, nil
}

func (s *nodeState) requireSame(copied *nodeState) error {
	for i, value := range s.values {
		if other := copied.values[i]; other.number != value.number || other.bytes != value.bytes {
			return fmt.Errorf("the key %q differs from the source", value.name)
		}
	}
	if copied.snapshotDigest != s.snapshotDigest {
		return errors.New("the snapshot differs from the source")
	}
	if copied.logDigest != s.logDigest {
		return errors.New("the log differs from the source")
	}
	return nil
}

func (s *nodeState) warn(format string, values ...any) {
	s.Warnings = append(s.Warnings, fmt.Sprintf(format, values...))
}
