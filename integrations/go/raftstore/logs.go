package raftstore

import (
	"errors"
	"runtime"
	"strings"

	"github.com/hashicorp/raft"
)

// chunkBytes bounds one message of an append: the host commits chunks that wait together anyway.
const chunkBytes = 1 << 20

// IsMonotonic reports that the log cannot have gaps, so that hashicorp/raft empties it after
// InstallSnapshot.
func (s *Store) IsMonotonic() bool { return true }

// FirstIndex returns the index of the first durable entry, or 0 if the log is empty. It does no
// I/O.
func (s *Store) FirstIndex() (uint64, error) {
	at, _, err := s.session.queue.bounds()
	if err != nil || at.empty() {
		return 0, err
	}
	return at.first, nil
}

// LastIndex returns the index of the last durable entry, or 0 if the log is empty. It does no I/O.
func (s *Store) LastIndex() (uint64, error) {
	at, _, err := s.session.queue.bounds()
	if err != nil || at.empty() {
		return 0, err
	}
	return at.last, nil
}

// GetLog reads one entry, and prefetches those after it. If the entry is missing, it returns
// [raft.ErrLogNotFound], unwrapped.
func (s *Store) GetLog(index uint64, log *raft.Log) error {
	err := s.getLog(index, log)
	if errors.Is(err, ErrClosed) && appliesCommitted() {
		// The library would panic. Its node shuts down: this ends the goroutine as a return would.
		runtime.Goexit()
	}
	return err
}

// appliesCommitted says whether the library calls for an entry that it is about to apply.
func appliesCommitted() bool {
	var callers [16]uintptr
	frames := runtime.CallersFrames(callers[:runtime.Callers(1, callers[:])])
	for {
		frame, more := frames.Next()
		if strings.HasSuffix(frame.Function, "hashicorp/raft.(*Raft).processLogs") {
			return true
		}
		if !more {
			return false
		}
	}
}

func (s *Store) getLog(index uint64, log *raft.Log) error {
	at, truncations, err := s.session.queue.bounds()
	if err != nil {
		return err
	}
	if !at.holds(index) {
		return raft.ErrLogNotFound
	}
	if run, ok := s.readAhead.find(index, truncations); ok {
		return decodeAt(run, index, log)
	}
	run, err := s.readRun(index, min(index+readAheadEntries-1, at.last))
	if err != nil {
		return err
	}
	s.readAhead.keep(run, truncations)
	return decodeAt(run, index, log)
}

// StoreLog appends one entry, as [Store.StoreLogs] does.
func (s *Store) StoreLog(log *raft.Log) error {
	return s.StoreLogs([]*raft.Log{log})
}

// StoreLogs appends consecutive entries to the log, and returns nil once they are durable. If the
// log already holds the first index, they replace that entry and all after it. After a crash during
// the call, the log may hold only a prefix of them.
func (s *Store) StoreLogs(logs []*raft.Log) error {
	return s.Append(logs).Error()
}

// Append appends entries like [Store.StoreLogs], but returns a future instead of waiting until they
// are durable, so that further writes can be pipelined. If the append fails, so does every change
// of the log that was submitted after it and before its result. Append blocks only while the
// storage host's window of unacknowledged bytes is full. The caller may modify the entries once it
// has returned.
func (s *Store) Append(logs []*raft.Log) raft.Future {
	if err := checkRun(logs, s.session.maxWriteBytes()); err != nil {
		return answered{err}
	}
	writes := chunks(logs)
	if len(writes) == 0 {
		return answered{nil}
	}
	s.session.give(writes...)
	return all(writes)
}

// DeleteRange deletes lowest..highest inclusive, which must be a prefix or a suffix of the log, or
// all of it; indexes that it does not hold are ignored.
func (s *Store) DeleteRange(lowest, highest uint64) error {
	w := deleteWrite(lowest, highest)
	s.session.give(w)
	return w.Error()
}

func chunks(logs []*raft.Log) []*write {
	var writes []*write
	for len(logs) > 0 {
		size, count := canonicalBytes(logs[0]), 1
		for count < len(logs) && size+canonicalBytes(logs[count]) <= chunkBytes {
			size += canonicalBytes(logs[count])
			count++
		}
		canonical := make([]byte, 0, size)
		for _, log := range logs[:count] {
			canonical = appendCanonical(canonical, log)
		}
		writes = append(writes, appendWrite(canonical, logs[0].Index, logs[count-1].Index))
		logs = logs[count:]
	}
	return writes
}

// answered is a future whose answer is there.
type answered struct{ err error }

func (a answered) Error() error { return a.err }

// all is the future of writes that are answered in order.
type all []*write

func (writes all) Error() error {
	for _, w := range writes {
		if err := w.Error(); err != nil {
			return err
		}
	}
	return nil
}
