package files

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"ddocker/machine/files/tree"
)

// maxDamaged is how many damaged files a check looks for.
const maxDamaged = 1000

// DamageError is an [ErrDamaged] that was found in files that somebody is about to use.
type DamageError struct {
	Host string `json:"host"`
	// Files are the paths of the damaged files, quoted as in Go because they need not be UTF-8. HasMore says that there are others.
	Files   []string `json:"files,omitempty"`
	HasMore bool     `json:"hasMore,omitempty"`
	// IsUnreadable says that no excerpt is left without the damaged files.
	IsUnreadable bool `json:"isUnreadable,omitempty"`
	// Stages are all of that host that have this damage.
	Stages []string `json:"stages"`
}

// Error names the first few files.
func (e *DamageError) Error() string {
	const named = 3
	if len(e.Files) == 0 {
		return fmt.Sprintf("the restore point on host %s is damaged: it has lost or gained files", e.Host)
	}

	list := strings.Join(e.Files[:min(named, len(e.Files))], ", ")
	if e.HasMore {
		list += " and many other files"
	} else if len(e.Files) > named {
		list += fmt.Sprintf(" and %d more", len(e.Files)-named)
	}
	return fmt.Sprintf("the restore point on host %s is damaged: the checksum is wrong for %s", e.Host, list)
}

// Unwrap returns [ErrDamaged].
func (e *DamageError) Unwrap() error { return ErrDamaged }

// Check makes a node compare an excerpt of its stages with their checksums: without a path, the whole stage but for its log. It may
// return a [*DamageError], and [Store.Verify] there then reports each stage with that damage. Files without checksums pass.
func (s *Store) Check(ctx context.Context, node string, x Excerpt) error {
	var answer io.ReadCloser
	var err error
	if node == s.cfg.Self {
		answer, err = s.beginCheck(ctx, x)
	} else {
		answer, err = s.download(ctx, node, pathCheck, x)
	}
	if err != nil {
		return err
	}
	defer answer.Close()

	var result checkResult
	switch err := json.NewDecoder(io.LimitReader(answer, maxMessage)).Decode(&result); {
	case err != nil:
		return err
	case result.Failure != "":
		return errors.New(result.Failure)
	case result.Damage != nil:
		return result.Damage
	}
	return nil
}

type checkResult struct {
	Damage  *DamageError `json:"damage,omitempty"`
	Failure string       `json:"failure,omitempty"`
}

// beginCheck returns a checkResult as JSON. A check may take hours, so spaces come first as signs of life.
func (s *Store) beginCheck(ctx context.Context, x Excerpt) (io.ReadCloser, error) {
	branches, err := s.listBranches(ctx, x)
	if err != nil {
		return nil, err
	}

	done := make(chan checkResult, 1)
	go func() {
		if damage, err := s.checkBranches(ctx, branches); err != nil {
			done <- checkResult{Failure: fmt.Sprintf("check a restore point on %s: %v", s.cfg.Name, err)}
		} else {
			done <- checkResult{Damage: damage}
		}
	}()

	in, out := io.Pipe()
	go func() {
		for {
			select {
			case result := <-done:
				out.CloseWithError(json.NewEncoder(out).Encode(result))
				return
			case <-time.After(stallTimeout / 3):
				_, _ = io.WriteString(out, " ") // if the reader has gone, ctx ends the check
			}
		}
	}()
	return in, nil
}

// branch is a file or directory in a part of a stage.
type branch struct {
	storedPart
	names []string // from the root of the part
	at    string   // its path for the user
}

func (s *Store) listBranches(ctx context.Context, x Excerpt) (branches []branch, err error) {
	if x.Path == "" {
		r, err := s.findWhole(ctx, s.cfg.Self, x.Stage)
		if err != nil || r.Bare {
			return nil, err
		}
		for _, p := range partsOf(r.Volumes) {
			if p.name != partLog { // a wrong line in the log is no reason to refuse a restore
				branches = append(branches, branch{storedPart{r, p}, nil, path.Join("/", p.volume)})
			}
		}
		return branches, nil
	}

	v, at, err := s.findExcerpt(ctx, x)
	if err != nil || v.stored == nil {
		return nil, err
	}
	in, names := v.split(at)
	branches = []branch{{v.stored(in), names, at}}
	for _, p := range partsOf(v.volumes) {
		if isBelow(p.volume, at) {
			branches = append(branches, branch{v.stored(p), nil, p.volume})
		}
	}
	return branches, nil
}

// checkBranches returns nil if all are sound. It takes no turn while it reads.
func (s *Store) checkBranches(ctx context.Context, branches []branch) (*DamageError, error) {
	damage := &DamageError{Host: s.cfg.Name}
	for _, b := range branches {
		changed, err := b.findChanged(ctx, b.names)
		if err != nil {
			return nil, err
		}
		isMiscounted, err := b.isMiscounted(ctx)
		if err != nil {
			return nil, err
		}
		if len(changed) == 0 && !isMiscounted {
			continue
		}
		if _, err := s.findUnchanged(ctx, s.cfg.Self, b.r.stage, b.r); err != nil { // a drop is no damage
			return nil, err
		}

		for _, names := range changed {
			below := names[len(b.names):]
			damage.Files = append(damage.Files, strconv.Quote(path.Join(b.at, path.Join(below...))))
			damage.IsUnreadable = damage.IsUnreadable || len(below) == 0
		}
		if len(changed) == maxDamaged {
			damage.HasMore, damage.IsUnreadable = true, true
		}
		for _, r := range append(s.findSharers(ctx, b.storedPart, changed), b.r) {
			damage.Stages = append(damage.Stages, r.stage)
			r.Damage = damage.Error()
			if err := s.recordCheck(ctx, r); err != nil {
				s.cfg.Logger.Warn("cannot mark a restore point as damaged", "stage", r.stage, "err", err)
			}
		}
	}

	if len(damage.Stages) == 0 {
		return nil, nil
	}
	if s.cfg.OnDamage != nil {
		s.cfg.OnDamage()
	}
	return damage, nil
}

// findChanged returns the damaged files at and below a path of the part.
func (p storedPart) findChanged(ctx context.Context, names []string) ([][]string, error) {
	file := tree.File{Source: tree.Source{Dir: p.dir()}, Names: names}
	changed, err := file.FindChanged(ctx, p.r.index(p.r.Generation, p.part), maxDamaged)
	if errors.Is(err, fs.ErrNotExist) { // only the image has the directories above a volume
		return nil, nil
	}
	return changed, err
}

// isMiscounted reports whether the branch is the top of a stage that has lost files. Checksums cannot tell that.
func (b branch) isMiscounted(ctx context.Context) (bool, error) {
	if len(b.names) > 0 || b.part != partsOf(b.r.Volumes)[0] || b.r.Count == nil {
		return false, nil
	}
	has, err := b.r.count(ctx, b.r.Generation, b.r.Volumes)
	return has.Files != b.r.Count.Files, err
}

// findSharers returns the other restore points that link one of a part's damaged files, so that no advice calls them sound.
func (s *Store) findSharers(ctx context.Context, damaged storedPart, changed [][]string) (sharers []*record) {
	stages, _ := s.Stages() // the others are checked before their use anyway
	for _, stage := range stages {
		r, err := s.readPart(stage, damaged.part)
		if err != nil || r.Count == nil || stage == damaged.r.stage {
			continue
		}

		other := storedPart{r, damaged.part}
		isShared := func(names []string) bool {
			ours, _ := os.Lstat(filepath.Join(damaged.dir(), filepath.Join(names...)))
			theirs, _ := os.Lstat(filepath.Join(other.dir(), filepath.Join(names...)))
			if !os.SameFile(ours, theirs) {
				return false
			}
			found, _ := other.findChanged(ctx, names) // the damage may be in the first stage's checksum
			return len(found) > 0
		}
		if slices.ContainsFunc(changed, isShared) {
			sharers = append(sharers, r)
		}
	}
	return sharers
}

// IsDamaged reports whether a check has found damage in a stage. It reads only the record.
func (s *Store) IsDamaged(stage string) bool {
	r, err := s.readRecord(stage)
	return err == nil && r.Damage != ""
}
