package adopt

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// fenceText is the content of a fence, which is a symbolic link that leads through itself. No
// library can open it, create anything there, or take it for a missing file.
func fenceText(name, id string) string { return name + "/moved-to-quorumshift-" + id }

func (n Node) path(name string) string { return filepath.Join(n.Directory, name) }

func (n Node) workDirectory(id string) string { return n.path("quorumshift-" + id) }

func (n Node) oldDirectory(id string) string { return filepath.Join(n.workDirectory(id), "old") }

func isFence(path, id string) bool {
	text, _ := os.Readlink(path)
	return text == fenceText(filepath.Base(path), id)
}

func (n Node) unfenced(id string) []string {
	return slices.DeleteFunc(slices.Clone(n.Names), func(name string) bool { return isFence(n.path(name), id) })
}

// requireMovable runs before the stores are opened, which would create a missing one.
func (n Node) requireMovable() error {
	for _, name := range n.Names {
		path := n.path(name)
		text, _ := os.Readlink(path)
		if strings.HasPrefix(text, fenceText(name, "")) {
			return fmt.Errorf("adopt: %s is the fence of another replica, and the kept files may be"+
				" outdated (open that replica; if it is lost, replace the member)", path)
		}
		if _, err := os.Stat(path); err != nil {
			return fmt.Errorf("adopt: a store is missing (check Directory, Names and the mount): %w", err)
		}
		if text != "" || isMountPoint(path) {
			return fmt.Errorf("adopt: cannot fence %s, which is a link or a mount point"+
				" (move the store itself to that path)", path)
		}
	}
	return nil
}

// requireNames checks that Names lists exactly what Open has created in a new directory.
func (n Node) requireNames(directory string) error {
	entries, err := os.ReadDir(directory)
	var found []string
	for _, entry := range entries {
		found = append(found, entry.Name())
	}
	if err == nil && !slices.Equal(found, slices.Sorted(slices.Values(n.Names))) {
		return fmt.Errorf("adopt: Names is %q, but Open creates %q in its directory", n.Names, found)
	}
	return err
}

// fence exchanges a store with a durable link, because a program would create an empty store if the
// path were missing for a moment.
func (n Node) fence(name, id string) error {
	path, old := n.path(name), n.oldDirectory(id)
	// Only a new member has nothing at the path.
	if err := os.Symlink(fenceText(name, id), path); !errors.Is(err, fs.ErrExist) {
		return err
	}
	kept := filepath.Join(old, name)
	if !isFence(kept, id) {
		if err := errors.Join(os.MkdirAll(old, 0o700), os.Symlink(fenceText(name, id), kept)); err != nil {
			return err
		}
	}
	if err := syncPaths(old, filepath.Dir(old), n.Directory); err != nil {
		return err
	}
	n.logf("Fencing %s, and keeping it in %s", path, old)
	return exchangeDurably(kept, path)
}

func (n Node) replaceFences(id, from string) error {
	for _, name := range slices.Backward(n.Names) {
		path := n.path(name)
		if isFence(path, id) {
			n.logf("Replacing the fence at %s with the store in %s", path, from)
			if err := exchangeDurably(filepath.Join(from, name), path); err != nil {
				return err
			}
		}
		if _, err := os.Stat(path); err != nil {
			return fmt.Errorf("adopt: a store is missing (check Directory and its mount): %w", err)
		}
	}
	return syncPaths(n.Directory)
}

func exchangeDurably(a, b string) error {
	if err := exchange(a, b); err != nil {
		return fmt.Errorf("adopt: cannot exchange %s and %s: %w", a, b, err)
	}
	return syncPaths(filepath.Dir(a), filepath.Dir(b))
}

func syncTree(root string) error {
	return filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
		return errors.Join(err, syncPaths(path))
	})
}

func syncPaths(paths ...string) error {
	for _, path := range paths {
		file, err := os.Open(path)
		if err != nil {
			return err
		}
		if err := errors.Join(file.Sync(), file.Close()); err != nil {
			return err
		}
	}
	return nil
}
