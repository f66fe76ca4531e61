package durable

import (
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"regexp"
)

// unfinishedName matches the name that a file has until [Write] has finished it.
var unfinishedName = regexp.MustCompile(`^\..+-[A-Z2-7]{26,}$`)

// Write replaces a file with one that only its owner can read. After a crash the file has either
// the old content or the new one. Once Write has returned nil, it has the new one.
func Write(path string, data []byte) error {
	fresh := filepath.Join(filepath.Dir(path), "."+filepath.Base(path)+"-"+rand.Text())
	err := Create(fresh, data)
	if err == nil {
		err = Replace(path, fresh)
	}
	if err != nil {
		os.Remove(fresh) // fails if there is none any more, which is fine
	}
	return err
}

// RemoveUnfinished removes what crashes during [Write] have left in a directory, and in those directly below it.
// No Write may run there meanwhile.
func RemoveUnfinished(dir string) error { return removeUnfinished(dir, 1) }

func removeUnfinished(dir string, depth int) error {
	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		path := filepath.Join(dir, entry.Name())
		switch {
		case entry.IsDir() && depth > 0:
			err = errors.Join(err, removeUnfinished(path, depth-1))
		case entry.Type().IsRegular() && unfinishedName.MatchString(entry.Name()):
			err = errors.Join(err, os.Remove(path))
		}
	}
	return err
}

// Create writes a new file. Its name survives a crash only after Replace or Sync.
func Create(path string, data []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// Replace gives the file fresh the name path, in place of the file that had it.
func Replace(path, fresh string) error {
	if err := os.Rename(fresh, path); err != nil {
		return err
	}
	return Sync(filepath.Dir(path))
}

// Sync makes the new, renamed and deleted names in a directory survive a crash.
func Sync(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}
