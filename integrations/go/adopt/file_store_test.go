package adopt_test

import (
	"encoding/json"
	"errors"
	"os"

	"github.com/hashicorp/raft"
)

type flaws struct{ forgetsKeys, beginsAtOne bool }

// A fileStore is a service's own store. It takes no lock, and has its file open only for a write.
type fileStore struct {
	*raft.InmemStore `json:"-"`
	flaws
	path    string
	Entries []*raft.Log
	Numbers map[string]uint64
}

func openFileStore(path string, flaws flaws) (*fileStore, error) {
	s := &fileStore{InmemStore: raft.NewInmemStore(), flaws: flaws, path: path, Numbers: map[string]uint64{}}
	text, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return s, s.save()
	}
	err = errors.Join(err, json.Unmarshal(text, s))
	for key, value := range s.Numbers {
		err = errors.Join(err, s.InmemStore.SetUint64([]byte(key), value))
	}
	return s, errors.Join(err, s.InmemStore.StoreLogs(s.Entries))
}

func (s *fileStore) save() error {
	text, err := json.Marshal(s)
	return errors.Join(err, os.WriteFile(s.path, text, 0o600))
}

func (s *fileStore) StoreLogs(entries []*raft.Log) error {
	if s.beginsAtOne && len(s.Entries) == 0 && entries[0].Index != 1 {
		return errors.New("out of order")
	}
	s.Entries = append(s.Entries, entries...)
	return errors.Join(s.InmemStore.StoreLogs(entries), s.save())
}

func (s *fileStore) SetUint64(key []byte, value uint64) error {
	if !s.forgetsKeys {
		s.Numbers[string(key)] = value
	}
	return errors.Join(s.InmemStore.SetUint64(key, value), s.save())
}
