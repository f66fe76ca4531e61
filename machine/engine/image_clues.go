package engine

import (
	"archive/tar"
	"context"
	"fmt"
	"io"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/docker/docker/client"
)

// ImageClues are what an image's files and history say about its version of CUDA.
type ImageClues struct {
	// PyTorch is the version of CUDA for which the PyTorch of the image's Python was built. It is empty without such a build.
	PyTorch string `json:",omitempty"`
	// Layers are the DiffIDs of its layers, the lowest first.
	Layers []string `json:",omitempty"`
	// Steps are the commands of its history, the last first.
	Steps []string `json:",omitempty"`
}

const (
	// maxPrefixes bounds the directories of PATH that are searched, and maxVersionFile the bytes that are read of torch/version.py.
	maxPrefixes    = 12
	maxVersionFile = 16 << 10
	// usualPrefixes are searched after those of PATH: an entrypoint may add to that.
	usualPrefixes = "/usr/local/bin:/usr/bin:/opt/conda/bin"
)

var (
	pythonName = regexp.MustCompile(`^python3\.\d+t?$`)
	torchCUDA  = regexp.MustCompile(`(?m)^cuda\b[^=\n]*= *['"](\d+\.\d+)`)
)

// ReadImageClues looks into an image through a container that never starts. See IsNotFound.
func (e *Engine) ReadImageClues(ctx context.Context, ref string) (clues ImageClues, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	c, err := e.docker(ctx)
	if err != nil {
		return clues, err
	}
	in, err := e.inspectImage(ctx, ref)
	if err != nil || in.Config == nil {
		return clues, err
	}

	history, err := c.ImageHistory(ctx, in.ID)
	if err != nil {
		return clues, fmt.Errorf("read the history of image %s: %w", ref, err)
	}
	clues.Layers = in.RootFS.Layers
	for _, step := range history {
		clues.Steps = append(clues.Steps, step.CreatedBy)
	}

	// With the prefix of its ID, the image's later events would be hidden as those of a trial's image.
	t := trial{Image: strings.TrimPrefix(in.ID, "sha256:"), Cmd: []string{noProgram}, NetworkDisabled: true}
	t.HostConfig.Tmpfs = map[string]string{}
	for dir := range in.Config.Volumes { // or the engine would copy their files into new volumes
		t.HostConfig.Tmpfs[dir] = ""
	}
	id, end, err := e.open(ctx, c, t)
	if err != nil {
		return clues, fmt.Errorf("look into image %s: %w", ref, err)
	}
	defer end()

	files := imageFiles{client: c, container: id}
	clues.PyTorch = files.findTorchCUDA(ctx, listPrefixes(in.Config.Env))
	if files.err != nil {
		return clues, fmt.Errorf("look into image %s: %w", ref, files.err)
	}
	return clues, nil
}

// listPrefixes returns the directories that may have a Python in bin and its packages in lib, in the order of PATH.
func listPrefixes(env []string) (prefixes []string) {
	search := usualPrefixes
	for _, variable := range env {
		if value, isPath := strings.CutPrefix(variable, "PATH="); isPath {
			search = value + ":" + usualPrefixes
		}
	}

	for dir := range strings.SplitSeq(search, ":") {
		prefix, last := path.Split(path.Clean(dir))
		if last == "bin" && path.IsAbs(prefix) && prefix != "/" && !slices.Contains(prefixes, prefix) {
			prefixes = append(prefixes, prefix)
		}
	}
	return prefixes[:min(len(prefixes), maxPrefixes)]
}

// imageFiles reads the files of a trial container. Docker's API cannot list a directory, so it tries names.
type imageFiles struct {
	client    *client.Client
	container string
	err       error // why the engine has not answered
}

// findTorchCUDA returns the value for [ImageClues.PyTorch]. The first PyTorch counts, as for an import.
func (f *imageFiles) findTorchCUDA(ctx context.Context, prefixes []string) string {
	pythons := f.findPythons(ctx, prefixes)
	for _, prefix := range prefixes {
		for _, python := range pythons {
			if _, exists := f.stat(ctx, prefix+"lib/"+python); !exists {
				continue
			}
			for _, site := range []string{"site-packages", "dist-packages"} {
				text, exists := f.read(ctx, path.Join(prefix, "lib", python, site, "torch/version.py"))
				if found := torchCUDA.FindSubmatch(text); found != nil {
					return string(found[1])
				} else if exists {
					return ""
				}
			}
		}
	}
	return ""
}

// findPythons returns the name of the image's Python, such as "python3.12", or all likely names if no link tells it.
func (f *imageFiles) findPythons(ctx context.Context, prefixes []string) (names []string) {
	for _, prefix := range prefixes {
		target, exists := f.stat(ctx, prefix+"bin/python3")
		if name := path.Base(target); pythonName.MatchString(name) {
			return []string{name}
		} else if exists {
			break
		}
	}

	for minor := 15; minor >= 9; minor-- {
		names = append(names, fmt.Sprint("python3.", minor))
	}
	return names
}

// stat returns the file to which a link leads in the end, or "" for other files.
func (f *imageFiles) stat(ctx context.Context, file string) (target string, exists bool) {
	stat, err := f.client.ContainerStatPath(ctx, f.container, file)
	f.note(ctx, err)
	return stat.LinkTarget, err == nil
}

// read returns the beginning of a file.
func (f *imageFiles) read(ctx context.Context, file string) (text []byte, exists bool) {
	packed, _, err := f.client.CopyFromContainer(ctx, f.container, file)
	if err != nil {
		f.note(ctx, err)
		return nil, false
	}
	defer packed.Close()

	in := tar.NewReader(packed)
	if _, err = in.Next(); err == nil {
		text, err = io.ReadAll(io.LimitReader(in, maxVersionFile))
	}
	f.note(ctx, err)
	return text, true
}

// note keeps an error that is not about the file. An engine has several answers for a path that leads nowhere.
func (f *imageFiles) note(ctx context.Context, err error) {
	if err != nil && (ctx.Err() != nil || client.IsErrConnectionFailed(err)) {
		f.err = err
	}
}
