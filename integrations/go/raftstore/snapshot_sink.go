package raftstore

import (
	"context"
	"io"
	"sync"
	"time"

	"quorumshift.dev/integrations/go/hostpb"
)

// partBytes bounds one message: the host takes 64 of them in advance.
const partBytes = 256 << 10

// aliveEvery is far below the time after which a host ends an idle stream.
const aliveEvery = 250 * time.Millisecond

// sink streams one snapshot to the host.
type sink struct {
	store    *Store
	id       string
	metadata *hostpb.SnapshotMetadata
	stream   hostpb.StorageHost_WriteSnapshotClient
	cancel   context.CancelFunc

	mu sync.Mutex
	// unsent collects small writes, because a message costs far more than a copy.
	unsent []byte
	// done: closed, cancelled, or failed with err.
	done bool
	err  error
}

func newSink(store *Store, id string, metadata *hostpb.SnapshotMetadata) (*sink, error) {
	epoch, err := store.session.await()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(store.life)
	stream, err := store.session.client.WriteSnapshot(ctx)
	if err != nil {
		cancel()
		_, failed := fromHost(err, nil)
		return nil, failed
	}
	s := &sink{store: store, id: id, metadata: metadata, stream: stream, cancel: cancel}
	s.send(&hostpb.WriteSnapshotRequest{Part: &hostpb.WriteSnapshotRequest_Begin{
		Begin: &hostpb.SnapshotBegin{
			Replica: store.session.replica, Epoch: epoch, Metadata: metadata, WholeTree: &wholeTree,
		},
	}})
	s.send(&hostpb.WriteSnapshotRequest{Part: &hostpb.WriteSnapshotRequest_File{
		File: &hostpb.SnapshotFile{Path: snapshotFile},
	}})
	if s.err != nil {
		return s, s.err
	}
	go s.keepAlive(ctx)
	return s, nil
}

// keepAlive sends empty parts until the snapshot's end: a state machine may compute for any time
// before it writes, and between two writes.
func (s *sink) keepAlive(ctx context.Context) {
	ticker := time.NewTicker(aliveEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		s.mu.Lock()
		if !s.done {
			s.sendBytes(nil)
		}
		s.mu.Unlock()
	}
}

// ID names the snapshot for [raft.SnapshotStore.Open].
func (s *sink) ID() string { return s.id }

// Write buffers bytes, and sends each full part. They are not durable before Close, and a failure to
// send them may be reported only by a later Write or by Close.
func (s *sink) Write(bytes []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.done {
		return 0, s.ended()
	}
	for taken := 0; taken < len(bytes); {
		part := bytes[taken:min(taken+partBytes-len(s.unsent), len(bytes))]
		if len(part) == partBytes {
			s.sendBytes(part)
		} else if s.unsent = append(s.unsent, part...); len(s.unsent) == partBytes {
			s.flush()
		}
		if s.err != nil {
			return taken, s.err
		}
		taken += len(part)
	}
	return len(bytes), nil
}

func (s *sink) flush() {
	if len(s.unsent) > 0 {
		s.sendBytes(s.unsent)
		s.unsent = s.unsent[:0]
	}
}

// sendBytes has encoded the part when it returns, so its memory may be reused.
func (s *sink) sendBytes(part []byte) {
	s.send(&hostpb.WriteSnapshotRequest{Part: &hostpb.WriteSnapshotRequest_Bytes{Bytes: part}})
}

// Close publishes the snapshot. If it returns nil, the snapshot is complete and durable, and
// otherwise it is not stored. If the storage host goes down while it publishes, Close waits for it
// and checks whether the snapshot was published.
func (s *sink) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.done {
		return s.err
	}
	s.done = true
	defer s.cancel()
	if s.flush(); s.err != nil {
		return s.err
	}
	// Of a send that fails the answer says why.
	_ = s.stream.Send(&hostpb.WriteSnapshotRequest{Part: &hostpb.WriteSnapshotRequest_End{
		End: &hostpb.SnapshotEnd{Sequence: 1},
	}})
	if _, err := s.stream.CloseAndRecv(); err != nil {
		s.err = s.settle(err)
	}
	if s.err == nil {
		s.store.session.queue.published(uint64(s.metadata.LastIncludedIndex))
	}
	return s.err
}

// settle finds out what became of a publication whose answer is an error.
func (s *sink) settle(err error) error {
	meaning, failed := fromHost(err, s.stream.Trailer())
	if meaning == refused || notBegun[codeOf(failed)] {
		return failed
	}
	state, err := s.store.session.reopen()
	if err != nil {
		return err
	}
	if string(state.GetSnapshot().GetAuxiliary()[auxID]) == s.id {
		return nil
	}
	return failed
}

// Cancel discards the snapshot. It does nothing after Close.
func (s *sink) Cancel() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.done {
		return nil
	}
	s.done = true
	s.err = &Error{Message: "Cannot go on with snapshot " + s.id + ": it is cancelled"}
	s.cancel()
	return nil
}

// send sends one part; s.err says why it could not.
func (s *sink) send(request *hostpb.WriteSnapshotRequest) {
	if s.err != nil || s.stream.Send(request) == nil {
		return
	}
	// The reason is in the answer.
	_, err := s.stream.CloseAndRecv()
	_, s.err = fromHost(err, s.stream.Trailer())
	s.done = true
	s.cancel()
}

func (s *sink) ended() error {
	if s.err != nil {
		return s.err
	}
	return &Error{Message: "Cannot write to snapshot " + s.id + ": it is closed", Cause: io.ErrClosedPipe}
}
