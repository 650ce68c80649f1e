package raftstore_test

import (
	"context"
	"errors"
	"syscall"
	"testing"

	"quorumshift.dev/integrations/go/internal/hosttest"
	"quorumshift.dev/integrations/go/raftstore"
)

func TestRefuseInUseLeavesARunningNodeAloneAlsoAfterARestartOfTheHost(t *testing.T) {
	host := hosttest.Start(t, "local")
	node := open(t, host, "local")
	must(t, node.SetUint64([]byte("CurrentTerm"), 1))
	options := raftstore.Options{Socket: host.Socket, Cluster: hosttest.Cluster, Member: "local", RefuseInUse: true}
	restart := func() {
		host.End(syscall.SIGKILL)
		host.Run()
	}
	for i, before := range []func(){func() {}, restart} {
		before()
		if _, err := raftstore.Open(context.Background(), options); !errors.Is(err, raftstore.ErrInUse) {
			t.Fatalf("got %v, want ErrInUse", err)
		}
		must(t, node.StoreLog(entry(uint64(i+1), 1)))
	}
	must(t, node.Close())
	requireLog(t, openWith(t, host, options), entries(1, 2, 1)...)
}
