package adopt

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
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

// requireUnused returns errInUse if another process has a file of the stores open or mapped, and
// errCannotTell if neither /proc nor a lease rules that out.
func (n Node) requireUnused(directory string) error {
	files := storeFiles{map[string]string{}, map[string]bool{}}
	for _, name := range n.Names {
		if err := filepath.Walk(filepath.Join(directory, name), files.add); err != nil {
			return err
		}
	}
	self, _ := os.Readlink("/proc/self")
	processes, err := os.ReadDir("/proc")
	seesAll := err == nil && listsEveryProcess()
	for _, process := range processes {
		pid := process.Name()
		if _, err := strconv.Atoi(pid); err != nil || pid == self {
			continue
		}
		held, isInspected := files.heldBy(filepath.Join("/proc", pid))
		if len(held) > 0 {
			return fmt.Errorf("%w, because process %s has %s open", errInUse, pid, held[0])
		}
		seesAll = seesAll && isInspected
	}
	if err := files.requireLeases(); !seesAll || errors.Is(err, errInUse) {
		return err
	}
	return nil
}

// listsEveryProcess is false in a container, and where /proc hides the processes of other users.
func listsEveryProcess() bool {
	// The kernel gives its first PID namespace a fixed number, PROC_PID_INIT_INO.
	namespace, _ := os.Readlink("/proc/1/ns/pid")
	return namespace == "pid:[4026531836]"
}

// requireLeases finds a holder that /proc does not show.
func (f storeFiles) requireLeases() (doubt error) {
	own, _ := f.heldBy("/proc/self")
	for _, path := range f.paths {
		isOwn := slices.Contains(own, path)
		kind := unix.F_WRLCK
		if isOwn {
			// If this process only reads the file, a read lease still rules out every writer.
			kind = unix.F_RDLCK
		}
		switch err := tryLease(path, kind); {
		case err == nil || errors.Is(err, fs.ErrNotExist):
		case !errors.Is(err, unix.EAGAIN):
			doubt = fmt.Errorf("%w: some processes cannot be inspected, and a lease on %s fails: %w",
				errCannotTell, path, err)
		case isOwn:
			doubt = fmt.Errorf("%w: some processes cannot be inspected, and this program has %s open itself",
				errCannotTell, path)
		default:
			return fmt.Errorf("%w, because a process that cannot be inspected has %s open", errInUse, path)
		}
	}
	return doubt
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

// heldBy lists the files that a process has open or mapped. A process that has ended has none.
func (f storeFiles) heldBy(process string) (held []string, isInspected bool) {
	descriptors, listErr := os.ReadDir(process + "/fd")
	for _, entry := range descriptors {
		descriptor := filepath.Join(process, "fd", entry.Name())
		// An unrelated file may be on a disk that hangs.
		if target, _ := os.Readlink(descriptor); !f.names[filepath.Base(target)] {
			continue
		}
		if info, err := os.Stat(descriptor); err == nil && f.paths[fileID(info)] != "" {
			held = append(held, f.paths[fileID(info)])
		}
	}
	// This needs the same permission as the links above (proc(5)).
	mappings, mapsErr := os.ReadFile(process + "/maps")
	for _, line := range strings.Split(string(mappings), "\n") {
		if fields := strings.Fields(line); len(fields) > 5 {
			if path := f.paths[fields[3]+" "+fields[4]]; path != "" {
				held = append(held, path)
			}
		}
	}
	return held, !errors.Is(errors.Join(listErr, mapsErr), fs.ErrPermission)
}
