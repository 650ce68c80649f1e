package adopt

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

type owner struct{ user, group int }

// giveToService gives what a command has created as root to the service's user.
func (n Node) giveToService(id string) error {
	service := n.serviceOwner(id)
	if os.Geteuid() != 0 || service.user == 0 {
		return nil
	}
	for _, name := range append([]string{filepath.Base(n.workDirectory(id))}, n.Names...) {
		if err := service.take(unix.AT_FDCWD, n.path(name)); err != nil {
			return fmt.Errorf("adopt: cannot give %s to user %d (run the command as that user): %w",
				n.path(name), service.user, err)
		}
	}
	return nil
}

// serviceOwner is the owner of the first store, or else of its fence, or else of the directory.
func (n Node) serviceOwner(id string) owner {
	for _, path := range []string{filepath.Join(n.oldDirectory(id), n.Names[0]), n.path(n.Names[0]), n.Directory + "/"} {
		var stat unix.Stat_t
		// A fence of root's shows only who ran the command.
		if unix.Lstat(path, &stat) == nil && (stat.Uid != 0 || stat.Mode&unix.S_IFMT != unix.S_IFLNK) {
			return owner{int(stat.Uid), int(stat.Gid)}
		}
	}
	return owner{}
}

// take changes the owner of root's files in a tree. The service can write there, so it works through
// descriptors, follows no symbolic link, and skips a file that also has another name.
func (o owner) take(parent int, name string) error {
	fd, err := unix.Openat(parent, name, unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if errors.Is(err, unix.ENOENT) {
		return nil
	} else if err != nil {
		return err
	}
	defer unix.Close(fd)
	var stat unix.Stat_t
	if err := unix.Fstat(fd, &stat); err != nil {
		return err
	}
	isDirectory := stat.Mode&unix.S_IFMT == unix.S_IFDIR
	if isDirectory {
		err = o.takeEntries(fd)
	}
	if err != nil || stat.Uid != 0 || !isDirectory && stat.Nlink > 1 {
		return err
	}
	return unix.Fchownat(fd, "", o.user, o.group, unix.AT_EMPTY_PATH)
}

func (o owner) takeEntries(directory int) error {
	fd, err := unix.Openat(directory, ".", unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	listing := os.NewFile(uintptr(fd), ".")
	defer listing.Close()
	names, err := listing.Readdirnames(0)
	for _, name := range names {
		err = errors.Join(err, o.take(directory, name))
	}
	return err
}
