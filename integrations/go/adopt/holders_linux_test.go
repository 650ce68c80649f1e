package adopt

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

func TestAJoinMayBeStartedInsideAStore(t *testing.T) {
	const variable = "ADOPT_TEST_STORE"
	if store := os.Getenv(variable); store != "" {
		node := Node{Directory: filepath.Dir(store), Names: []string{filepath.Base(store)}}
		if err := node.requireStopped(); err != nil {
			t.Fatal(err)
		}
		return
	}
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	// The second command keeps each shell alive as a parent.
	const script = `"$@"; exit $?`
	shells := exec.Command("sh", "-c", script, "sh", "sh", "-c", script, "sh", program, "-test.run="+t.Name())
	shells.Dir = t.TempDir()
	shells.Env = append(os.Environ(), variable+"="+shells.Dir)
	if output, err := shells.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
}
