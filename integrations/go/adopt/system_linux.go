package adopt

import (
	"errors"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

func exchange(a, b string) error {
	return unix.Renameat2(unix.AT_FDCWD, a, unix.AT_FDCWD, b, unix.RENAME_EXCHANGE)
}

// isMountPoint needs Linux 5.8. On an older kernel, the exchange reports a mount point.
func isMountPoint(path string) bool {
	var stat unix.Statx_t
	return unix.Statx(unix.AT_FDCWD, path, 0, 0, &stat) == nil && stat.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0
}

// lockDirectory creates the directory if necessary. Opening the replica does not stop an earlier
// Leave from writing or deleting files there, so only one may run.
func lockDirectory(path string) (io.Closer, error) {
	if err := os.MkdirAll(path, 0o700); err != nil {
		return nil, err
	}
	directory, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	err = unix.Flock(int(directory.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	if err == nil {
		return directory, nil
	}
	if errors.Is(err, unix.EWOULDBLOCK) {
		err = errors.New("adopt: another Leave is running (wait until it has ended, and leave again)")
	}
	return nil, errors.Join(err, directory.Close())
}
