package raftstore

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"quorumshift.dev/integrations/go/hostpb"
)

// snapshotReader gives a snapshot's bytes as they come, and checks that all come. The host ends a
// stream from which nothing is taken for a while, as by a state machine that computes between two
// reads, and every stream when it restarts: the reader then goes on where it was.
type snapshotReader struct {
	store *Store
	life  context.Context
	end   context.CancelFunc

	meta   *raft.SnapshotMeta
	stream hostpb.StorageHost_ReadSnapshotClient
	// rest is what came and is not read yet; left, what is still to be read.
	rest []byte
	left int64
	// skip counts bytes still to come that were read from an earlier stream.
	skip int64
	err  error
}

// openLatest opens the latest snapshot at the front of its bytes; nil when there is none. It waits
// while the host is away.
func openLatest(store *Store) (*snapshotReader, error) {
	life, end := context.WithCancel(store.life)
	r := &snapshotReader{store: store, life: life, end: end}
	if err := r.begin(); err != nil || r.meta == nil {
		end()
		return nil, err
	}
	r.left = r.meta.Size
	return r, nil
}

func (r *snapshotReader) begin() error {
	session := r.store.session
	return session.retry(r.life, func(ctx context.Context) (disposition, error) {
		stream, err := session.client.ReadSnapshot(ctx, &hostpb.ReadSnapshotRequest{
			Replica: session.replica, WholeTree: &wholeTree,
		})
		if err != nil {
			return fromHost(err, nil)
		}
		r.stream = stream
		r.meta, err = readHead(stream)
		if err == nil || errors.As(err, new(*Error)) {
			return refused, err
		}
		return fromHost(err, stream.Trailer())
	})
}

// readHead takes what stands before the bytes; nil when there is no snapshot.
func readHead(stream hostpb.StorageHost_ReadSnapshotClient) (*raft.SnapshotMeta, error) {
	head, err := stream.Recv()
	if err == io.EOF {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	file, err := stream.Recv()
	if err != nil && err != io.EOF {
		return nil, err
	}
	if file.GetFile().GetPath() != snapshotFile || file.GetFile().GetAbsent() {
		return nil, foreignSnapshot("it holds no " + snapshotFile)
	}
	return metaOf(head.GetMetadata(), file.GetFile().GetBytes())
}

func (r *snapshotReader) Read(to []byte) (int, error) {
	for len(r.rest) == 0 && r.left > 0 && r.err == nil {
		part, err := r.stream.Recv()
		if err != nil {
			r.err = r.resume(err)
			continue
		}
		bytes := part.GetBytes()
		known := min(r.skip, int64(len(bytes)))
		r.skip -= known
		r.rest = bytes[known:]
	}
	if r.err != nil {
		return 0, r.err
	}
	if r.left == 0 {
		return 0, io.EOF
	}
	n := copy(to, r.rest[:min(int64(len(r.rest)), r.left)])
	r.rest = r.rest[n:]
	r.left -= int64(n)
	return n, nil
}

// resume begins anew after the end of a stream; an error when the snapshot cannot be read on.
func (r *snapshotReader) resume(ended error) error {
	if ended == io.EOF {
		return fmt.Errorf("raftstore: snapshot %s ends %d bytes early: %w",
			r.meta.ID, r.left, io.ErrUnexpectedEOF)
	}
	meaning, failed := fromHost(ended, r.stream.Trailer())
	if meaning != interrupted || r.life.Err() != nil {
		return failed
	}
	// The caller has this one: it is not written to.
	opened := r.meta
	if err := r.begin(); err != nil {
		return err
	}
	if r.meta == nil || r.meta.ID != opened.ID {
		return &Error{Message: fmt.Sprintf("Cannot read on in snapshot %s: it must be the latest: "+
			"a later one has replaced it", opened.ID), Cause: failed}
	}
	r.skip = opened.Size - r.left
	return nil
}

// Close releases the snapshot.
func (r *snapshotReader) Close() error {
	r.end()
	return nil
}
