package twofiles

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"quorumshift.dev/integrations/go/internal/hosttest"
)

// The archive has the service's directory with its fences, and the replica with the join's key. The
// node applied two commands before it joined with 0.10.0, and two afterwards.
func TestANodeThatAnEarlierReleaseJoinedStartsAndLeaves(t *testing.T) {
	host := hosttest.Start(t, "boltdb")
	host.End(syscall.SIGTERM)
	for _, name := range []string{"state", "boltdb"} {
		if err := os.RemoveAll(filepath.Join(host.Directory, name)); err != nil {
			t.Fatal(err)
		}
	}
	unpack := exec.Command("tar", "-xzf", "../../../golden/adopted-node-1.tar.gz", "-C", host.Directory)
	if output, err := unpack.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
	host.Run()
	s := &service{T: t, host: host, directory: filepath.Join(host.Directory, "service"), member: "boltdb", acknowledged: 4}
	s.startsOnly("new")
	s.must("join")
	s.must("leave")
	s.startsOnly("original")
}
