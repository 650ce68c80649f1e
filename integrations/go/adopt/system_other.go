//go:build !linux

package adopt

import (
	"errors"
	"io"
)

// A storage host needs Linux, but a program that imports this package compiles anywhere.
func exchange(string, string) error { return errors.ErrUnsupported }

func lockDirectory(string) (io.Closer, error) { return nil, errors.ErrUnsupported }

func isMountPoint(string) bool { return false }

func (Node) requireUnused(string) error { return errors.ErrUnsupported }

func (Node) giveToService(string) error { return nil }
