package adopt

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// storeFiles identifies files by device and inode, because a container sees them at other paths.
type storeFiles struct {
	paths map[string]string
	names map[string]bool
}

// fileID has the notation of /proc/<pid>/maps.
func fileID(info fs.FileInfo) string {
	stat := info.Sys().(*syscall.Stat_t)
	return fmt.Sprintf("%02x:%02x %d", unix.Major(uint64(stat.Dev)), unix.Minor(uint64(stat.Dev)), stat.Ino)
}

// findHolder returns another process that has a file of the stores open or mapped, as far as /proc
// shows it to this user.
func (n Node) findHolder(directory string) (pid, file string, err error) {
	files := storeFiles{map[string]string{}, map[string]bool{}}
	for _, name := range n.Names {
		if err := filepath.Walk(filepath.Join(directory, name), files.add); err != nil {
			return "", "", err
		}
	}
	self, err := os.Readlink("/proc/self")
	processes, listErr := os.ReadDir("/proc")
	if err := errors.Join(err, listErr); err != nil {
		n.logf("Warning: cannot look for processes that use the stores: %v", err)
		return "", "", nil
	}
	for _, process := range processes {
		pid := process.Name()
		if _, err := strconv.Atoi(pid); err != nil || pid == self {
			continue
		}
		if file := files.heldBy(filepath.Join("/proc", pid)); file != "" {
			return pid, file, nil
		}
	}
	return "", "", nil
}

func (f storeFiles) add(path string, info fs.FileInfo, err error) error {
	if err == nil && info.Mode().IsRegular() {
		f.paths[fileID(info)], f.names[info.Name()] = path, true
	}
	// A running node deletes files.
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// heldBy ignores errors, because the process may have ended, or belong to another user.
func (f storeFiles) heldBy(process string) string {
	descriptors, _ := filepath.Glob(process + "/fd/*")
	for _, descriptor := range descriptors {
		// An unrelated file may be on a disk that hangs.
		if target, _ := os.Readlink(descriptor); !f.names[filepath.Base(target)] {
			continue
		}
		if info, err := os.Stat(descriptor); err == nil && f.paths[fileID(info)] != "" {
			return f.paths[fileID(info)]
		}
	}
	mappings, _ := os.ReadFile(process + "/maps")
	for _, line := range strings.Split(string(mappings), "\n") {
		if fields := strings.Fields(line); len(fields) > 5 {
			if path := f.paths[fields[3]+" "+fields[4]]; path != "" {
				return path
			}
		}
	}
	return ""
}
