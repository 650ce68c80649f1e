package raftstore

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"
)

type stableKey struct {
	name     string
	isNumber bool
}

// raftKeys are in the order in which hashicorp/raft writes them.
var raftKeys = []stableKey{{currentTermKey, true}, {lastVoteTermKey, true}, {lastVoteCandidateKey, false}}

// keys returns raftKeys, followed by the program's own keys.
func (o CopyOptions) keys() ([]stableKey, error) {
	keys := slices.Clone(raftKeys)
	for i, name := range slices.Concat(o.NumberKeys, o.ByteKeys) {
		key := stableKey{name, i < len(o.NumberKeys)}
		if slices.Contains(keys, stableKey{name, !key.isNumber}) {
			return nil, fmt.Errorf("the key %q cannot be both a number and bytes", name)
		}
		if !slices.Contains(keys, key) {
			keys = append(keys, key)
		}
	}
	return keys, nil
}

type stableValue struct {
	stableKey
	isSet  bool
	number uint64
	bytes  string
}

func (v stableValue) isZero() bool { return v.number == 0 && v.bytes == "" }

func (v stableValue) write(store raft.StableStore) error {
	switch {
	case !v.isSet:
		return nil
	case v.isNumber:
		return store.SetUint64([]byte(v.name), v.number)
	}
	return store.Set([]byte(v.name), []byte(v.bytes))
}

func (k stableKey) read(store raft.StableStore) (stableValue, error) {
	value, err := k.get(store)
	if err != nil || !value.isSet || !value.isZero() {
		return value, err
	}
	// Some stores answer every unknown key with zero instead of an error.
	unknown, err := stableKey{"quorumshift/never-set", k.isNumber}.get(store)
	value.isSet = !unknown.isSet && !slices.Contains(raftKeys, k)
	return value, err
}

func (k stableKey) get(store raft.StableStore) (value stableValue, err error) {
	defer func() {
		// raft-boltdb panics on a number of fewer than eight bytes.
		if cause := recover(); cause != nil {
			err = fmt.Errorf("%v", cause)
		}
	}()
	value.stableKey = k
	raw, err := store.Get([]byte(k.name))
	if k.isNumber {
		value.number, err = store.GetUint64([]byte(k.name))
		if err == nil && len(raw) > 8 && binary.BigEndian.Uint64(raw) == value.number {
			err = fmt.Errorf("it has %d bytes, so it is not a number", len(raw))
		}
	} else {
		value.bytes = string(raw)
	}
	// hashicorp/raft recognizes this error by its text too.
	if err != nil && err.Error() == ErrKeyNotFound.Error() {
		return stableValue{stableKey: k}, nil
	}
	value.isSet = true
	return value, err
}
