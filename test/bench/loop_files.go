package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"ddocker/node/runner"
	"ddocker/test/lab"
)

// largestSmallFile is the largest file that the row loop-files takes from its tree, in bytes. Larger ones would hide the cost of each file.
const largestSmallFile = 16 << 10

// fetchTrees measures what is done with a job's many small files.
func (b *bench) fetchTrees(ctx context.Context, d *desk) error {
	t, err := readTree(filepath.Join(treesAt, largeTrees.image))
	if err != nil {
		return err
	}
	t.files = slices.DeleteFunc(t.files, func(f treeFile) bool { return f.size > largestSmallFile })

	sizes := []int{b.size(20_000, 200), b.size(2_000, 20)}
	var starts [2]*cost
	for i, files := range sizes {
		name := fmt.Sprint("files", files)
		if err := b.writeTreeInJob(ctx, d, name, t, files); err != nil {
			return err
		}
		ours, tar, err := b.copyTree(ctx, d, "dataset cp "+name+" ", "dataset cp "+name+" -", nil)
		if err != nil {
			return err
		}
		b.compareCPU(fmt.Sprintf("dataset cp of %d files ÷ the same through tar", files), ours, tar, ifLarge(i, 1.5))
		if err := b.fetchTree(ctx, d, name, "in the engine", i); err != nil {
			return err
		}
		starts[i] = d.newCost(func() error {
			return d.run(ctx, "run", "--rm", "--node", d.worker.name, "--user", "1000", "--data", name+":/data:scratch", d.image, "sh", "-c", ": >/data/new")
		})
	}
	if err := alternate(b.few(), func(side int) error { return starts[side].run(ctx) }); err != nil {
		return err
	}
	b.compareTimes(fmt.Sprintf("a start with :scratch as a user, %d files ÷ %d", sizes[0], sizes[1]), starts, 1.5)

	if _, err := d.runSweep(ctx, "later", runner.KeptMembers, 1, 0, "--no-code"); err != nil {
		return err
	}
	for i, files := range sizes {
		name := fmt.Sprint("files", files)
		if err := errors.Join(d.awaitArchived(ctx, name), b.fetchTree(ctx, d, name, "archived", i)); err != nil {
			return err
		}
	}
	return nil
}

// writeTreeInJob makes a dataset of so many files of a tree, and a job of the same name that has them at /out.
func (b *bench) writeTreeInJob(ctx context.Context, d *desk, name string, t tree, files int) error {
	dir := filepath.Join(b.dir, name)
	defer func() { _ = os.RemoveAll(dir) }() // otherwise it goes at the end of the run
	if len(t.files) < files {
		return fmt.Errorf("%s has only %d small files", t.dir, len(t.files))
	}
	for _, f := range t.files[:files] {
		content, err := os.ReadFile(filepath.Join(t.dir, f.path))
		to := filepath.Join(dir, f.path)
		if err := errors.Join(err, os.MkdirAll(filepath.Dir(to), 0o777), os.WriteFile(to, content, 0o666)); err != nil {
			return err
		}
	}
	if err := d.run(ctx, "dataset", "create", name, dir); err != nil {
		return err
	}
	err := d.run(ctx, "submit", "--follow", "--no-code", "--name", name, "--node", d.worker.name, "--data", name+":/data", d.image, "busybox", "cp", "-r", "/data/.", "/out")
	return errors.Join(err, d.awaitQuiet(ctx))
}

func (d *desk) awaitArchived(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	err := lab.Poll(ctx, func() error {
		if _, err := d.worker.ContainerInspect(ctx, name); err == nil {
			return fmt.Errorf("job %s is still in the engine", name)
		}
		return nil
	})
	return errors.Join(err, pause(ctx, time.Second), d.awaitQuiet(ctx))
}

// fetchTree measures the first and the second fetch of a job. Size is as for [ifLarge].
func (b *bench) fetchTree(ctx context.Context, d *desk, name, where string, size int) error {
	fetch := "jobs fetch " + name + " /out "
	again := d.newCost(func() error { return b.runInShell(ctx, d, fetch+"copy") })
	first, tar, err := b.copyTree(ctx, d, fetch, "cp "+name+":/out -", again)
	if err == nil {
		b.compareCPU(fmt.Sprintf("jobs fetch of %s, %s ÷ the same through tar", name, where), first, tar, ifLarge(size, 1.5))
		b.compareCPU("  a repeated fetch ÷ the first", again, first, ifLarge(size, 0.2))
	}
	return err
}

// copyTree lets a command that takes a directory, and one that writes an archive, copy in turn. Then follows the first, unless it is nil.
func (b *bench) copyTree(ctx context.Context, d *desk, direct, packed string, then *cost) (ours, tar *cost, err error) {
	ours = d.newCost(func() error { return b.runInShell(ctx, d, direct+"copy") })
	tar = d.newCost(func() error { return b.runInShell(ctx, d, packed+" | tar -xC copy") })
	dir := filepath.Join(b.dir, "copy")
	err = alternate(b.few(), func(side int) error {
		// Files that were deleted a moment ago make the kernel search for free inodes, so all copies stay until the end.
		if err := os.Mkdir(dir, 0o777); err != nil {
			return err
		}
		err := []*cost{ours, tar}[side].run(ctx)
		if side == 0 && then != nil {
			err = errors.Join(err, then.run(ctx))
		}
		return errors.Join(err, os.Rename(dir, uniqueName(dir)))
	})
	return ours, tar, err
}

// runInShell runs the program with these arguments in the directory of the run. They may go on with a pipe.
func (b *bench) runInShell(ctx context.Context, d *desk, args string) error {
	cmd := exec.CommandContext(ctx, "bash", "-o", "pipefail", "-c", `"$0" `+args, d.bin)
	cmd.Dir, cmd.Env = b.dir, append(os.Environ(), "DDOCKER_HOST=unix://"+d.agent.socket)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("ddocker %s: %w: %s", args, err, out)
	}
	return nil
}
