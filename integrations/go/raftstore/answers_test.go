package raftstore_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"quorumshift.dev/integrations/go/internal/hosttest"
)

func TestAppendThatNobodyWaitsForIsCounted(t *testing.T) {
	t.Parallel()
	store := open(t, hosttest.Start(t, "local"), "local")
	must(t, store.StoreLogs(entries(1, 1, 1)))
	store.Append(entries(2, 3, 1))
	for last := uint64(0); last < 3; time.Sleep(time.Millisecond) {
		var err error
		last, err = store.LastIndex()
		must(t, err)
	}
}

// Whoever waits reads the answers of the others too, and some calls are answered without the host.
func TestCallsOfEveryKindWaitTogether(t *testing.T) {
	t.Parallel()
	const rounds = 200
	store := open(t, hosttest.Start(t, "local"), "local")
	var calls sync.WaitGroup
	call := func(once func(round int) error) {
		calls.Add(1)
		go func() {
			defer calls.Done()
			for round := range rounds {
				if err := once(round); err != nil {
					t.Error(err)
					return
				}
			}
		}()
	}
	call(func(round int) error {
		index := uint64(2*round) + 1
		first := store.Append(entries(index, index, 1))
		if err := store.StoreLogs(entries(index+1, index+1, 1)); err != nil {
			return err
		}
		return first.Error()
	})
	call(func(int) error { return store.DeleteRange(1<<40, 1<<41) })
	for _, key := range []string{"a", "b"} {
		call(func(round int) error { return store.Set([]byte(key), fmt.Append(nil, round)) })
	}
	calls.Wait()
	requireLog(t, store, entries(1, 2*rounds, 1)...)
}
