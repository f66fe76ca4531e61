package images

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"maps"
	"os"
	"path"
	"regexp"
	"strings"

	"github.com/moby/go-archive/compression"

	"ddocker/api/fleet"
	"ddocker/consensus/ledger"
)

const (
	// maxContext is how many bytes of a build's context are searched for the Dockerfile.
	maxContext = 8 << 20
	// maxUnpacked is the same for a compressed context, after it was decompressed.
	maxUnpacked = 16 * maxContext
	// maxDockerfile is how many bytes of the Dockerfile are read.
	maxDockerfile = 1 << 20
	// shortestID is the length from which the name or number of a stage is also checked as the start of an ID.
	shortestID = 4
)

// withBases copies the base images of a build to the node if the cluster has them. Otherwise the
// engine would ask a registry for them. It returns the call with its body still complete, and the
// images that the Dockerfile names. It refuses a base with the files of another user's container. Other
// errors are left for the engine to report.
func (a *Images) withBases(c *fleet.Call, node string) (_ *fleet.Call, bases []string, err error) {
	query := c.URL.Query()
	if query.Get("remote") != "" || c.Body == nil {
		return c, nil, nil
	}
	head := new(bytes.Buffer)
	file := path.Clean("/" + cmp.Or(query.Get("dockerfile"), "Dockerfile"))
	text := Dockerfile(io.TeeReader(io.LimitReader(c.Body, maxContext), head), file)
	var given map[string]string
	json.Unmarshal([]byte(query.Get("buildargs")), &given) // the engine reports invalid arguments
	stages := stagesOf(text)
	for _, ref := range BaseImages(text, given) {
		a.bringBase(c.Context(), node, ref)
		stage := stages[strings.ToLower(ref)] || strings.Trim(ref, "0123456789") == "" // a number is a stage, too
		if !stage {
			bases = append(bases, ref)
		}
		if !stage || len(ref) >= shortestID {
			if err := a.checkBase(c, node, ref); err != nil {
				return nil, nil, err
			}
		}
	}
	out := *c
	out.Request = c.Request.Clone(c.Context())
	out.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(head, c.Body), c.Body}
	return &out, bases, nil
}

// Dockerfile returns the text of the file in a build's context, or "" if it cannot be found or read.
func Dockerfile(context io.Reader, file string) string {
	plain, err := compression.DecompressStream(context)
	if err != nil {
		return ""
	}
	defer plain.Close()
	for in := tar.NewReader(io.LimitReader(plain, maxUnpacked)); ; {
		h, err := in.Next()
		if err != nil {
			return ""
		}
		if path.Clean("/"+h.Name) == file {
			text, err := io.ReadAll(io.LimitReader(in, maxDockerfile))
			if err != nil {
				return ""
			}
			return string(text)
		}
	}
}

var (
	// These match the lines of a Dockerfile that declare arguments and that name images.
	argLine  = regexp.MustCompile(`(?im)^\s*ARG\s+(\w+)(?:=(\S*))?`)
	fromLine = regexp.MustCompile(`(?im)^\s*(?:FROM\s+(?:--\S+\s+)*|(?:COPY|ADD)\s+(?:--\S+\s+)*?--from=)(\S+)`)
	// stageLine matches the line that names a stage.
	stageLine = regexp.MustCompile(`(?im)^\s*FROM\s.*\sAS\s+(\S+)`)
)

// BaseImages returns the images that a Dockerfile names, after it has inserted the build's arguments.
func BaseImages(dockerfile string, given map[string]string) (refs []string) {
	args := map[string]string{}
	for _, m := range argLine.FindAllStringSubmatch(dockerfile, -1) {
		args[m[1]] = strings.Trim(m[2], `"'`)
	}
	maps.Copy(args, given)
	for _, m := range fromLine.FindAllStringSubmatch(dockerfile, -1) {
		refs = append(refs, os.Expand(m[1], func(name string) string { return args[name] }))
	}
	return refs
}

// stagesOf returns the names in a Dockerfile that mean no image, in lower case: its stages and the empty base.
func stagesOf(dockerfile string) map[string]bool {
	stages := map[string]bool{"scratch": true}
	for _, m := range stageLine.FindAllStringSubmatch(dockerfile, -1) {
		stages[strings.ToLower(m[1])] = true
	}
	return stages
}

// bringBase copies an image to the node if the cluster has it and the node does not.
func (a *Images) bringBase(ctx context.Context, node, ref string) {
	name, ok := ledger.ImageName(ref)
	if !ok {
		return
	}
	var id string
	a.Cfg.Log.View(func(l *ledger.Ledger) {
		n, i := l.Node(node), l.Image(name)
		if i != nil && i.ID != "" && n != nil && !n.HasImage(i.ID) {
			id = i.ID
		}
	})
	if id == "" {
		return
	}
	if err := a.CopyImage(ctx, node, id, name); err != nil {
		a.Log.Warn("cannot fetch the base image of a build", "image", name, "err", err)
	}
}
