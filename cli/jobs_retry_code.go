package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/docker/docker/api/types/container"

	"ddocker/cli/code"
	"ddocker/protocol"
)

// changesTime bounds the search for files that hide new code. Some engines compare a container's whole image for it.
const changesTime = 30 * time.Second

// sentCode is a directory that the cluster has as an image.
type sentCode struct {
	tree  *code.Tree
	image string
}

// checkRetryCode refuses a "jobs retry --code" that would send another directory than the user means.
func (a *app) checkRetryCode(ctx context.Context, dir string, names []string) error {
	if dir == "" { // mostly from a variable that was not set
		return exitError{125, errors.New("--code= is empty: name a directory, or write --code for the current one")}
	}
	cluster, err := a.connect()
	if err != nil {
		return err
	}
	if info, err := os.Stat(names[0]); err == nil && info.IsDir() && len(names) > 1 {
		if _, err := cluster.jobOrMember(ctx, names[0]); err != nil {
			return exitError{125, fmt.Errorf("%q is a directory, and no job: write --code=%[1]q", names[0])}
		}
	}
	return requireFeature(ctx, cluster.creator, protocol.FeatureNewCode, "--code")
}

// resendCode sends a directory in place of the one that a job has. The image below it stays the same.
func (a *app) resendCode(ctx context.Context, cluster *connection, job *protocol.Job, flags codeFlags) (sent sentCode, err error) {
	if job.IsForeign() {
		return sent, fmt.Errorf("job %s belongs to %s, and only its owner can give it new code", job.Name, job.User)
	}
	if job.Code == "" {
		return sent, fmt.Errorf("job %s was submitted without a directory, so it has no code to replace: retry it without --code, or submit a new job", job.Name)
	}
	if sent.tree, err = code.Scan(ctx, flags.dir, a.System); err != nil {
		return sent, err
	}
	if config, err := cluster.containerConfig(ctx, job.Members[0].Name); err == nil && flags.dir == "." {
		if was := config.Labels[protocol.LabelJobDir]; was != "" && was != filepath.Base(sent.tree.Root) {
			return sent, fmt.Errorf("job %s was submitted from a directory named %q, so nothing was sent: run this there, or write --code=%q to send the current one",
				job.Name, was, sent.tree.Root)
		}
	}
	sent.tree.Confirmed = flags.yes
	sent.image, err = a.sendCode(ctx, cluster, sent.tree, job.Code, pullTerms{policy: pullNever, quiet: true})
	if err == nil && cluster.isSameImage(ctx, sent.image, job.Code) {
		a.warn("the files are the same as the last time that they were sent for job " + job.Name)
	}
	return sent, err
}

// isSameImage reports whether two names are known to mean one image. The same files get another name at a retry than at a submit.
func (c *connection) isSameImage(ctx context.Context, a, b string) bool {
	var first, second struct{ ID string }
	return a == b || c.get(ctx, "/images/"+a+"/json", nil, &first) == nil && c.get(ctx, "/images/"+b+"/json", nil, &second) == nil && first == second
}

// giveCode gives members the code for their next starts, and returns those that have got it.
func (c *connection) giveCode(ctx context.Context, names []string, sent sentCode) (given []string, err error) {
	err = changeMembersBy(1, names, func(name string) error { // in the order in which the queue starts them
		if _, err := c.read(ctx, http.MethodPost, protocol.FillPath(protocol.PathQueueCode, name), url.Values{"image": {sent.image}}, nil); err != nil {
			return errors.New(describe(err)) // also for a member that is lost with its host
		}
		given = append(given, name)
		return nil
	})
	return given, err
}

// listStarted returns those of the members that may have written files.
func listStarted(job *protocol.Job, names []string) (started []string) {
	for _, m := range job.Members {
		if slices.Contains(names, m.Name) && (m.State != protocol.JobWaits || m.HasRun) {
			started = append(started, m.Name)
		}
	}
	return started
}

// findHidden returns the files of a tree that a container has written or deleted.
func findHidden(tree *code.Tree, changes []container.FilesystemChange) (hidden []string) {
	kinds := map[string]container.ChangeType{}
	for _, change := range changes {
		kinds[change.Path] = change.Kind
	}
	for _, file := range tree.Files {
		at := path.Join(code.Dir, file.Path)
		_, isHidden := kinds[at]
		for ; !isHidden && at != code.Dir; at = path.Dir(at) {
			isHidden = kinds[at] == container.ChangeDelete
		}
		if isHidden {
			hidden = append(hidden, file.Path)
		}
	}
	return hidden
}

// replaceUnwritten copies the sent files over those that a member hides only because it has changed their mode or owner.
// It returns the files that stay hidden.
func (c *connection) replaceUnwritten(ctx context.Context, member string, tree *code.Tree, hidden []string) ([]string, error) {
	var written, unwritten []string
	for _, file := range hidden {
		if stat, err := c.docker.ContainerStatPath(ctx, member, path.Join(code.Dir, file)); err == nil && stat.Mode.IsRegular() && code.HasSentTime(file, stat.Mtime) {
			unwritten = append(unwritten, file)
		} else {
			written = append(written, file)
		}
	}
	if len(unwritten) == 0 {
		return written, ctx.Err()
	}
	archive, err := tree.PackFiles(ctx, unwritten)
	if err != nil {
		return hidden, err
	}
	defer archive.Close()
	if err := c.docker.CopyToContainer(ctx, member, "/", archive.SectionReader, container.CopyToContainerOptions{}); err != nil {
		return hidden, err
	}
	return written, ctx.Err()
}

// uncoverCode replaces the files that members have not written, and names the first of those that they have.
func (a *app) uncoverCode(ctx context.Context, cluster *connection, names []string, sent sentCode) {
	ctx, cancel := context.WithTimeout(ctx, changesTime)
	defer cancel()
	var mu sync.Mutex
	hiding := map[string][]string{} // members, by the file that they hide
	err := changeMembers(names, func(name string) error {
		var changes []container.FilesystemChange
		err := cluster.get(ctx, "/containers/"+name+"/changes", nil, &changes)
		if err != nil {
			return err
		}
		hidden, err := cluster.replaceUnwritten(ctx, name, sent.tree, findHidden(sent.tree, changes))
		mu.Lock()
		defer mu.Unlock()
		for _, file := range hidden {
			hiding[file] = append(hiding[file], name)
		}
		return err
	})
	if err != nil {
		a.warn("a file that a member has written hides a sent file of the same name, and not all members could be checked for that: " + describe(err))
	}
	const most = 5
	files := slices.Sorted(maps.Keys(hiding))
	for _, file := range files[:min(most, len(files))] {
		who := slices.Min(hiding[file])
		command := fmt.Sprintf("ddocker cp %q %q", filepath.Join(sent.tree.Root, file), who+":"+path.Join(code.Dir, file))
		if others := len(hiding[file]) - 1; others > 0 {
			who += " and " + count(others, "more member")
		}
		a.warn(fmt.Sprintf("the new %q does not reach %s, where it was written or deleted. To replace a member's own file, stop the member, run this, and retry it: %s", file, who, command))
	}
	if len(files) > most {
		a.warn("the same goes for " + count(len(files)-most, "more file"))
	}
}

// tellNewCode says how many members have got the new code, and which have not.
func (a *app) tellNewCode(job *protocol.Job, given int) {
	fmt.Fprintf(a.Stderr, "The new code goes to %s of job %s.", count(max(given, job.Nodes), "member"), job.Name)
	if job.Runs+job.Done > 0 && job.Nodes == 0 {
		fmt.Fprintf(a.Stderr, " The old code stays in %d running and %d done.", job.Runs, job.Done)
	}
	fmt.Fprintln(a.Stderr)
}
