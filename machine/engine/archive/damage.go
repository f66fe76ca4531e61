package archive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path"
	"slices"
	"strings"

	"ddocker/internal/durable"
	"ddocker/machine/engine/archive/layers"
	"ddocker/machine/files/tree"
	"ddocker/machine/image"
)

// A member's layer and log have checksums, with which a request compares what it is about to read. Volumes have none, because
// they stay in the engine, where other containers may change them.

// damageError names the damaged files of a member.
type damageError struct {
	member, host string
	// paths begin at the member's directory, or for its code at the archive's.
	paths []string
}

func (e *damageError) Error() string {
	var names []string
	for _, at := range e.paths {
		if inContainer, is := strings.CutPrefix(at, partLayer+"/"); is {
			at = "/" + inContainer
		}
		names = append(names, at)
	}
	return fmt.Sprintf(`the archived container %s on host %s is damaged: bytes are changed or missing in %s (see "ddocker doctor")`,
		e.member, e.host, layers.QuoteSome(names))
}

// listParts returns [Damage.Parts], given the member's ID.
func (e *damageError) listParts(id string) (parts []string) {
	for _, at := range e.paths {
		if within(partLayer)(at) {
			at = partLayer
		}
		if !within(dirCode)(at) {
			at = path.Join(dirMembers, id, at)
		}
		parts = append(parts, at)
	}
	return slices.Compact(parts)
}

// noteDamage returns the error for damaged files of a member, and remembers it for [Archive.ListDamage].
func (a *Archive) noteDamage(m *member, paths ...string) error {
	err := &damageError{m.Name, a.cfg.Host, paths}
	a.setDamage(m.id, err)
	return err
}

// within selects the files of some parts of a member.
func within(parts ...string) func(path string) bool {
	return func(at string) bool {
		part, _, _ := strings.Cut(at, "/")
		return slices.Contains(parts, part)
	}
}

// withDir calls do with a path that leads to a member's present directory, even if that is exchanged or removed meanwhile.
func (m *member) withDir(do func(dir string) error) error {
	dir, err := os.Open(m.dir)
	if errors.Is(err, fs.ErrNotExist) {
		return m.refuseAsChanged()
	} else if err != nil {
		return err
	}
	defer dir.Close()

	pinned := fmt.Sprint("/proc/self/fd/", dir.Fd())
	if err = do(pinned); err == nil {
		return nil
	}
	before, _ := dir.Stat() // without one of the two, the files differ
	after, _ := os.Stat(m.dir)
	if !os.SameFile(before, after) {
		return m.refuseAsChanged()
	}
	return err
}

func (m *member) refuseAsChanged() error {
	return refuse(http.StatusConflict, "container %s has changed meanwhile: try again", m.Name)
}

// recordChecksums reads the files of a member that has no checksums yet. It does not need the member's turn.
func (m *member) recordChecksums(ctx context.Context) error {
	return m.withDir(func(dir string) error {
		if _, err := os.Stat(dir + "/" + fileChecksums); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		parts := []string{partLayer}
		if _, err := os.Stat(dir + "/" + partLog); err == nil {
			parts = append(parts, partLog)
		}

		if err := tree.AdoptProject(ctx, dir+"/"+partLayer); err != nil {
			return err
		}
		manifest, err := tree.MakeManifest(ctx, dir, parts...)
		if err != nil {
			return err
		}
		return durable.Write(dir+"/"+fileChecksums, manifest)
	})
}

// RecordChecksums completes a member that was too large to be read during [Archive.Put].
func (a *Archive) RecordChecksums(ctx context.Context, id string) error {
	m, err := a.read(id)
	if err != nil {
		return err
	}
	return m.recordChecksums(ctx)
}

// verify compares the selected files of a member with their checksums, and may return a [*damageError]. Without checksums, they pass.
func (a *Archive) verify(ctx context.Context, m *member, selects func(path string) bool) error {
	return a.verifyFrom(ctx, m, selects, nil)
}

// verifyFrom is verify with the offsets of [tree.FindDamaged].
func (a *Archive) verifyFrom(ctx context.Context, m *member, selects func(path string) bool, from map[string]int64) error {
	err := m.withDir(func(dir string) error {
		manifest, err := os.Open(dir + "/" + fileChecksums)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		} else if err != nil {
			return err
		}
		defer manifest.Close()

		damaged, err := tree.FindDamaged(ctx, dir, manifest, selects, from)
		if errors.Is(err, tree.ErrChanged) {
			damaged = []string{fileChecksums}
		}
		if len(damaged) > 0 {
			return &damageError{m.Name, a.cfg.Host, damaged}
		}
		return err
	})
	if !a.Has(m.id) { // on a full disk, its files are deleted in place
		return m.refuseAsChanged()
	}
	if damage, is := errors.AsType[*damageError](err); is {
		a.setDamage(m.id, damage)
	}
	return err
}

// checkCode reads all of a member's code.
func (a *Archive) checkCode(ctx context.Context, m *member) error {
	if m.Image.Code == "" {
		return nil
	}
	return a.blameCode(m, a.cfg.CheckCode(ctx, m.Image.Code))
}

// blameCode turns the error about a file of a member's code into the member's damage.
func (a *Archive) blameCode(m *member, err error) error {
	if damaged, is := errors.AsType[CodeError](err); is {
		return a.noteDamage(m, path.Join(dirCode, m.Image.Code, string(damaged)))
	}
	return err
}

// CodeError is the name of a damaged file in a directory of archived code.
type CodeError string

// Error names the file.
func (e CodeError) Error() string { return "the archived code has a damaged " + string(e) }

func isDamage(err error) bool {
	_, is := errors.AsType[*damageError](err)
	return is
}

// CheckRetry returns why a member certainly cannot run again. It returns nil for any other container.
func (a *Archive) CheckRetry(ctx context.Context, id string) error {
	if !a.Has(id) {
		return nil
	}

	m, err := a.read(id)
	if err == nil {
		err = a.verify(ctx, m, within(partLayer, partLog))
	}
	if err == nil && a.IsDamaged(id) {
		err = a.noteDamage(m, fileInspections)
	}
	if err == nil {
		_, err = a.restoreImage(ctx, m)
	}
	if isDamage(err) || errors.Is(err, image.ErrNotFound) {
		return err
	}
	return nil
}
