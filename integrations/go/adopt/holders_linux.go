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
	// regular lists the paths that are not directories, on which a lease can be taken.
	regular map[string]bool
}

// idFormat is the notation of /proc/<pid>/maps.
const idFormat = "%02x:%02x %d"

func fileID(info fs.FileInfo) string {
	stat := info.Sys().(*syscall.Stat_t)
	return fmt.Sprintf(idFormat, unix.Major(uint64(stat.Dev)), unix.Minor(uint64(stat.Dev)), stat.Ino)
}

// requireUnused returns errInUse if another process has a file of the stores open or mapped, and
// errCannotTell if neither /proc nor a lease rules that out. An open directory or a working
// directory counts too, because it moves with the store, and so leads past the fence.
func (n Node) requireUnused(directory string) error {
	files := storeFiles{map[string]string{}, map[string]bool{}, map[string]bool{}}
	for _, name := range n.Names {
		if err := filepath.Walk(filepath.Join(directory, name), files.add); err != nil {
			return err
		}
	}
	self, _ := os.Readlink("/proc/self")
	parents := parentsOf(self)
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
		if path := files.behind(filepath.Join("/proc", pid, "cwd")); path != "" && !parents[pid] {
			return fmt.Errorf("%w, because %s is the working directory of process %s", errInUse, path, pid)
		}
		seesAll = seesAll && isInspected
	}
	if err := files.requireLeases(); !seesAll || errors.Is(err, errInUse) {
		return err
	}
	return nil
}

// parentsOf returns the ancestors of a process, such as the operator's shell and sudo.
func parentsOf(pid string) map[string]bool {
	parents := map[string]bool{}
	for {
		status, _ := os.ReadFile(filepath.Join("/proc", pid, "status"))
		_, rest, found := strings.Cut(string(status), "\nPPid:\t")
		if pid, _, _ = strings.Cut(rest, "\n"); !found || parents[pid] {
			return parents
		}
		parents[pid] = true
	}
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
	for path := range f.regular {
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
		f.regular[path] = true
	}
	if err == nil && (info.Mode().IsRegular() || info.IsDir()) {
		f.paths[fileID(info)], f.names[info.Name()] = path, true
	}
	// A running node deletes files.
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// behind returns the path in the stores to which a link in /proc leads, or "".
func (f storeFiles) behind(link string) string {
	if target, _ := os.Readlink(link); f.names[filepath.Base(target)] {
		if info, err := os.Stat(link); err == nil {
			return f.paths[fileID(info)]
		}
	}
	// A container may mount a store under another name. But an unrelated file may be on a server that
	// hangs, so this asks only for cached attributes (statx(2)).
	var stat unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, link, unix.AT_STATX_DONT_SYNC, unix.STATX_INO, &stat) != nil {
		return ""
	}
	return f.paths[fmt.Sprintf(idFormat, stat.Dev_major, stat.Dev_minor, stat.Ino)]
}

// heldBy lists the files that a process has open or mapped. A process that has ended has none.
func (f storeFiles) heldBy(process string) (held []string, isInspected bool) {
	descriptors, listErr := os.ReadDir(process + "/fd")
	for _, entry := range descriptors {
		if path := f.behind(filepath.Join(process, "fd", entry.Name())); path != "" {
			held = append(held, path)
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
