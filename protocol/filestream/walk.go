package filestream

import (
	"context"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
)

// Walk visits all that is below a directory in the order of [Compare], and follows no link. The entries are unchecked, and have
// no hashes. If visit returns [fs.SkipDir], Walk goes on without entering the entry. Only the names in the current directory and
// in its parents are in memory.
func Walk(ctx context.Context, root string, visit func(Entry, fs.FileInfo) error) error {
	return walkBelow(ctx, root, "", nil, visit)
}

// walkBelow visits, for each link, the local file that follow returns. Follow may be nil.
func walkBelow(ctx context.Context, dir, prefix string, follow func(local, link string) (string, error), visit func(Entry, fs.FileInfo) error) error {
	opened, err := openToRead(dir)
	if err != nil {
		return err
	}
	names, err := opened.Readdirnames(0)
	opened.Close()
	if err != nil {
		return err
	}
	slices.Sort(names)
	for _, name := range names {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		local := filepath.Join(dir, name)
		e, info, err := describe(local, path.Join(prefix, name))
		if err == nil && e.Kind == Link && follow != nil {
			if local, err = follow(local, e.Path); err == nil {
				e, info, err = describe(local, e.Path)
			}
		}
		if err == nil {
			err = visit(e, info)
		}
		if err == nil && e.Kind == Directory {
			err = walkBelow(ctx, local, e.Path, follow, visit)
		}
		if err != nil && err != fs.SkipDir {
			return err
		}
	}
	return nil
}

func describe(local, path string) (Entry, fs.FileInfo, error) {
	info, err := os.Lstat(local)
	if err != nil {
		return Entry{}, nil, err
	}
	e := Entry{Kind: KindOf(info.Mode()), Path: path, Modified: Stamp(info.ModTime())}
	if e.IsFile() {
		e.Size = info.Size()
	} else if e.Kind == Link {
		e.Target, err = os.Readlink(local)
		e.Target = filepath.ToSlash(e.Target)
	}
	return e, info, err
}
