package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/docker/docker/pkg/progress"
	"github.com/docker/docker/pkg/streamformatter"
	"github.com/docker/go-units"

	"ddocker/cli/code"
	"ddocker/protocol"
)

const (
	// A directory with more than largeCode bytes needs a confirmation. Agents take no more than maxCode.
	largeCode = 100 * units.MB
	maxCode   = 2 * units.GB
)

func isCodeImage(name string) bool { return strings.HasPrefix(name, protocol.CodePrefix) }

// sendCode returns the name of an image that has the tree at [code.Dir] on top of the base image. It prints the
// tree's warnings, and pulls the base if the cluster lacks it.
func (a *app) sendCode(ctx context.Context, cluster *connection, tree *code.Tree, baseImage string, terms pullTerms) (image string, err error) {
	for _, warning := range tree.Warnings {
		a.warn(warning)
	}
	if err := a.checkCodeSize(ctx, tree); err != nil {
		return "", err
	}
	layer, err := tree.Pack(ctx)
	if err != nil {
		return "", err
	}
	defer layer.Close()
	for _, warning := range layer.Warnings {
		a.warn(warning)
	}
	query, note := describeCode(tree, layer, baseImage)
	var known protocol.CodeImage
	err = a.withImage(ctx, cluster, baseImage, terms, func() error { return cluster.get(ctx, protocol.PathCode, query, &known) })
	if image = known.Name; err == nil && image == "" {
		image, err = a.uploadCode(ctx, cluster, query, layer)
	}
	if refusalKind(err) == protocol.KindNoRoute {
		return "", errors.New("the agent is too old to receive a directory: " + adviseUpgrade)
	}
	if err != nil {
		return "", err
	}
	fmt.Fprintf(a.Stderr, "Sent %s, %s%s.\n", count(layer.Files, "file"), formatCodeSize(layer.Bytes), note)
	return image, nil
}

// describeCode returns the query of [protocol.PathCode] for a layer, and a note with its commit.
func describeCode(tree *code.Tree, layer *code.Layer, baseImage string) (query url.Values, note string) {
	commit := tree.Commit
	if short := commit[:min(7, len(commit))]; tree.Changed {
		commit, note = commit+"-dirty", " (commit "+short+" with changes)"
	} else if commit != "" {
		note = " (commit " + short + ")"
	}
	return url.Values{"fromImage": {baseImage}, "digest": {layer.Digest}, "size": {strconv.FormatInt(layer.Size(), 10)}, "commit": {commit}}, note
}

// checkCodeSize returns an error if the tree is too large, or large and not confirmed. It asks only a person.
func (a *app) checkCodeSize(ctx context.Context, tree *code.Tree) error {
	if tree.Bytes <= largeCode || tree.Confirmed && tree.Bytes <= maxCode {
		return nil
	}
	fmt.Fprintf(a.Stderr, "%q has %s to send. The largest parts:\n", tree.Root, formatCodeSize(tree.Bytes))
	for _, part := range tree.Largest(5) {
		fmt.Fprintf(a.Stderr, "%10s  %q\n", formatCodeSize(part.Bytes), part.Path)
	}
	const advice = "list the files that jobs do not need in " + code.IgnoreFile + ", and mount data with -v"
	if tree.Bytes > maxCode {
		return fmt.Errorf("nothing was sent, because the limit is %s: %s", formatCodeSize(maxCode), advice)
	}
	if isTerminal(a.Stdin) && isTerminal(a.Stderr) {
		if yes, err := a.confirm(ctx, false, "All of it goes into an image."); yes || err != nil {
			return err
		}
	}
	return fmt.Errorf("nothing was sent, because it is more than %s: %s; or give --yes to send it all", formatCodeSize(largeCode), advice)
}

func formatCodeSize(bytes int64) string {
	return strings.Replace(units.CustomSize("%.1f %s", float64(bytes), 1000, []string{"B", "kB", "MB", "GB", "TB"}), ".0 ", " ", 1)
}

// uploadCode sends the layer, and returns the name of the image that the cluster has made of it.
func (a *app) uploadCode(ctx context.Context, cluster *connection, query url.Values, layer *code.Layer) (string, error) {
	var made protocol.CodeImage
	err := transfer(ctx, func(ctx context.Context, watch func(io.Reader) io.Reader) error {
		body := watch(layer)
		if isTerminal(a.Stderr) {
			body = progress.NewProgressReader(io.NopCloser(body), streamformatter.NewProgressOutput(raw(a.Stderr)), layer.Size(), "", "Sending")
		}
		target := url.URL{Scheme: "http", Host: agentName, Path: protocol.PathCode, RawQuery: query.Encode()}
		request, err := http.NewRequestWithContext(ctx, http.MethodPost, target.String(), io.NopCloser(body))
		if err != nil {
			return err
		}
		request.ContentLength = layer.Size()
		answer, err := cluster.do(request)
		if err != nil {
			return err
		}
		defer answer.Body.Close()
		text, err := io.ReadAll(io.LimitReader(answer.Body, answerLimit))
		if err != nil {
			return err
		}
		return understand(protocol.PathCode, text, &made)
	})
	return made.Name, err
}
