package raftstore

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"strings"
	"unicode/utf8"

	"quorumshift.dev/integrations/go/hostpb"
)

// Keys are text at the host. One that is not, or that begins like this, is kept in hexadecimal after
// it: each key has one text, and each text one key.
const hexKeyPrefix = "hex:"

func keyText(key []byte) string {
	if utf8.Valid(key) && !strings.HasPrefix(string(key), hexKeyPrefix) {
		return string(key)
	}
	return hexKeyPrefix + hex.EncodeToString(key)
}

// stableValues are the keys that the host holds.
func stableValues(state *hostpb.ReplicaState) map[string][]byte {
	values := make(map[string][]byte)
	for text, value := range state.GetMetadata().GetAuxiliary() {
		values[text] = value
	}
	return values
}

// Set saves a value, and returns nil once it is durable. The keys that hashicorp/raft uses itself
// (CurrentTerm, LastVoteTerm and LastVoteCand) are stored under their names, and the storage host
// derives the term and vote from them. Term and vote never go back, so Set returns nil for a value
// that is older than the stored one, without storing it.
func (s *Store) Set(key, value []byte) error {
	text := keyText(key)
	kept := append([]byte{}, value...)
	queue := s.session.queue
	save := func() error {
		w := metadataWrite(&hostpb.MetadataUpdate{SetAuxiliary: map[string][]byte{text: kept}}, func() {
			queue.stable[text] = kept
		})
		s.session.give(w)
		return w.Error()
	}
	switch text {
	case currentTermKey, lastVoteTermKey, lastVoteCandidateKey:
		return s.votes.set(text, kept, queue.value, save)
	}
	return save()
}

// Get returns a saved value, which may be empty. If the key was never set, it returns
// [ErrKeyNotFound], unwrapped. It does no I/O.
func (s *Store) Get(key []byte) ([]byte, error) {
	queue := s.session.queue
	queue.mu.Lock()
	defer queue.mu.Unlock()
	if queue.failure != nil {
		return nil, queue.failure
	}
	value, ok := queue.stable[keyText(key)]
	if !ok {
		return nil, ErrKeyNotFound
	}
	return append([]byte{}, value...), nil
}

// SetUint64 saves a number as eight big-endian bytes, with [Store.Set].
func (s *Store) SetUint64(key []byte, value uint64) error {
	return s.Set(key, binary.BigEndian.AppendUint64(nil, value))
}

// GetUint64 returns the number that [Store.SetUint64] saved. If the key was never set, it returns 0
// and [ErrKeyNotFound], unwrapped.
func (s *Store) GetUint64(key []byte) (uint64, error) {
	value, err := s.Get(key)
	if err != nil {
		return 0, err
	}
	if len(value) != 8 {
		return 0, &Error{Message: fmt.Sprintf(
			"Cannot read stable key %q as a number: it must have 8 bytes: it has %d", key, len(value))}
	}
	return binary.BigEndian.Uint64(value), nil
}
