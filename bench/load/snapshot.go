package main

import (
	"crypto/rand"
	"io"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// timeSnapshot writes a snapshot durably and reads it, record by record. It returns microseconds.
func (t *target) timeSnapshot(records, bytes int) (map[string]int64, error) {
	state := make([]byte, records*bytes)
	rand.Read(state)
	t.dropped++
	members := raft.Configuration{Servers: []raft.Server{{ID: "n1", Address: "127.0.0.1:1"}}}
	began := time.Now()
	sink, err := t.snapshots.Create(raft.SnapshotVersionMax, t.dropped, 1, members, 1, &raft.InmemTransport{})
	if err != nil {
		return nil, err
	}
	for record := range slices.Chunk(state, bytes) {
		if _, err := sink.Write(record); err != nil {
			return nil, err
		}
	}
	if err := sink.Close(); err != nil {
		return nil, err
	}
	written := time.Now()
	_, reader, err := t.snapshots.Open(sink.ID())
	if err != nil {
		return nil, err
	}
	defer reader.Close()
	for record := range slices.Chunk(state, bytes) {
		if _, err := io.ReadFull(reader, record); err != nil {
			return nil, err
		}
	}
	return map[string]int64{
		"write": written.Sub(began).Microseconds(), "read": time.Since(written).Microseconds(),
	}, nil
}
