package adopt

import (
	"errors"
	"runtime"

	"golang.org/x/sys/unix"
)

// tryLease takes a lease on a file, and releases it. The kernel refuses a write lease with EAGAIN
// while any process in any container has the file open or mapped, and a read lease while one has it
// open for writing (fcntl(2), "Leases").
func tryLease(path string, kind int) error {
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	control := func(command, argument int) error {
		_, err := unix.FcntlInt(uintptr(fd), command, argument)
		return err
	}
	// A process that opens the file now causes a signal, and Go programs expect stray ones of this kind.
	if err := control(unix.F_SETSIG, int(unix.SIGURG)); err != nil {
		return err
	}
	lease := func() error {
		if err := control(unix.F_SETLEASE, kind); err != nil {
			return err
		}
		return control(unix.F_SETLEASE, unix.F_UNLCK)
	}
	if err := lease(); !errors.Is(err, unix.EACCES) {
		return err
	}
	return asOwner(fd, lease)
}

// asOwner acts as the file's owner, if the process may. Another user needs CAP_LEASE for a lease,
// which root does not have in most containers.
func asOwner(fd int, act func() error) error {
	var stat unix.Stat_t
	if err := unix.Fstat(fd, &stat); err != nil {
		return err
	}
	// The call changes only this thread. It does not report a refusal (setfsuid(2)).
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	previous, err := unix.SetfsuidRetUid(int(stat.Uid))
	if err != nil {
		return err
	}
	defer unix.Setfsuid(previous)
	return act()
}
