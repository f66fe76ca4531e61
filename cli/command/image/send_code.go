package image

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/docker/docker/pkg/progress"
	"github.com/docker/docker/pkg/streamformatter"
	"github.com/docker/go-units"

	"ddocker/cli/apiclient"
	"ddocker/cli/code"
	"ddocker/cli/command"
	"ddocker/cli/console"
	"ddocker/protocol"
)

const (
	// A directory with more than LargeCode bytes needs a confirmation. Agents take no more than maxCode.
	LargeCode = 100 * units.MB
	maxCode   = 2 * units.GB
)

// IsCodeImage reports whether an image holds a directory that --code has sent.
func IsCodeImage(name string) bool { return strings.HasPrefix(name, protocol.CodePrefix) }

// SendCode returns an image that has the tree at [code.Dir] on top of the base image. It prints the
// tree's warnings, and pulls the base if the cluster lacks it. Hosts are those of --node.
func SendCode(ctx context.Context, a *command.App, cluster *apiclient.Connection, tree *code.Tree, baseImage string, terms PullTerms, hosts ...string) (image protocol.CodeImage, err error) {
	for _, warning := range tree.Warnings {
		a.Warn(warning)
	}
	if err := CheckCodeSize(ctx, a, tree); err != nil {
		return image, err
	}

	var memory code.Memory
	if a.Home() != "" {
		memory = code.Memory(filepath.Join(a.OwnDir(), "code"))
	}
	layer, err := tree.PackChanges(ctx, memory.Recall(tree))
	if err == nil && layer == nil {
		layer, err = tree.Pack(ctx)
	}
	if err != nil {
		return image, err
	}
	defer layer.Close()

	query, note := DescribeCode(tree, layer, baseImage)
	if err := WithImage(ctx, a, cluster, baseImage, terms, func() error { return cluster.Get(ctx, protocol.PathCode, query, &image) }); err != nil {
		return image, err
	}
	if image.Name == "" {
		image, err = uploadCode(ctx, a, cluster, query, hosts, layer)
	}

	// The layer below the changes may be gone, damaged or out of reach. An error that has nothing to do with it comes again.
	if err != nil && layer.Whole != "" && ctx.Err() == nil {
		if layer, err = tree.Pack(ctx); err != nil {
			return image, err
		}
		defer layer.Close()
		query, _ = DescribeCode(tree, layer, baseImage)
		image, err = uploadCode(ctx, a, cluster, query, hosts, layer)
	}
	if err != nil {
		return image, err
	}
	_ = memory.Remember(tree, layer) // otherwise the next layer is whole, too

	for _, warning := range layer.Warnings {
		a.Warn(warning)
	}
	fmt.Fprintf(a.Stderr, "Sent %s, %s%s.%s\n", console.Count(layer.Files, "file"), FormatCodeSize(layer.Bytes), note, tree.DescribeIgnored())
	return image, nil
}

// DescribeCode returns the query of [protocol.PathCode] for a layer, and a note with its commit.
func DescribeCode(tree *code.Tree, layer *code.Layer, baseImage string) (query url.Values, note string) {
	commit := tree.Commit
	if short := commit[:min(7, len(commit))]; tree.Changed {
		commit, note = commit+"-dirty", " (commit "+short+" with changes)"
	} else if commit != "" {
		note = " (commit " + short + ")"
	}
	return url.Values{
		"fromImage": {baseImage}, "digest": {layer.Digest}, "size": {strconv.FormatInt(layer.Size(), 10)}, "commit": {commit},
		"files": {layer.Identity}, "whole": {layer.Whole}, "content": {layer.Content},
	}, note
}

// CheckCodeSize returns an error if the tree is too large, or large and not confirmed. It asks only a person.
func CheckCodeSize(ctx context.Context, a *command.App, tree *code.Tree) error {
	if tree.Bytes <= LargeCode || tree.Confirmed && tree.Bytes <= maxCode {
		return nil
	}
	fmt.Fprintf(a.Stderr, "%q has %s to send. The largest parts:\n", tree.Root, FormatCodeSize(tree.Bytes))
	for _, part := range tree.Largest(5) {
		fmt.Fprintf(a.Stderr, "%10s  %q\n", FormatCodeSize(part.Bytes), part.Path)
	}
	const advice = "list the files that jobs do not need in " + code.IgnoreFile + `, and send data once with "ddocker dataset create NAME DIR", to mount it with --data NAME:/PATH`
	if tree.Bytes > maxCode {
		return fmt.Errorf("nothing was sent, because the limit is %s: %s", FormatCodeSize(maxCode), advice)
	}
	if console.IsTerminal(a.Stdin) && console.IsTerminal(a.Stderr) {
		if yes, err := a.Confirm(ctx, false, "All of it goes into an image."); yes || err != nil {
			return err
		}
	}
	return fmt.Errorf("nothing was sent, because it is more than %s: %s; or give --yes to send it all", FormatCodeSize(LargeCode), advice)
}

// FormatCodeSize returns a size in decimal units, such as "1.5 MB".
func FormatCodeSize(bytes int64) string {
	return strings.Replace(units.CustomSize("%.1f %s", float64(bytes), 1000, []string{"B", "kB", "MB", "GB", "TB"}), ".0 ", " ", 1)
}

// uploadCode sends the layer, and returns the image that the cluster has made of it.
func uploadCode(ctx context.Context, a *command.App, cluster *apiclient.Connection, query url.Values, hosts []string, layer *code.Layer) (protocol.CodeImage, error) {
	query["node"] = hosts
	var made protocol.CodeImage
	err := apiclient.Transfer(ctx, func(ctx context.Context, watch func(io.Reader) io.Reader) error {
		body := watch(layer)
		if console.IsTerminal(a.Stderr) {
			body = progress.NewProgressReader(io.NopCloser(body), streamformatter.NewProgressOutput(console.Raw(a.Stderr)), layer.Size(), "", "Sending")
		}
		target := url.URL{Scheme: "http", Host: apiclient.AgentName, Path: protocol.PathCode, RawQuery: query.Encode()}
		request, err := http.NewRequestWithContext(ctx, http.MethodPost, target.String(), io.NopCloser(body))
		if err != nil {
			return err
		}
		request.ContentLength = layer.Size()
		answer, err := cluster.Do(request)
		if err != nil {
			return err
		}
		defer answer.Body.Close()
		text, err := io.ReadAll(io.LimitReader(answer.Body, apiclient.AnswerLimit))
		if err != nil {
			return err
		}
		return apiclient.Understand(protocol.PathCode, text, &made)
	})
	return made, err
}

// FetchCode returns the directory that was sent for a member.
func FetchCode(ctx context.Context, cluster *apiclient.Connection, member *protocol.Member) (layer *code.Layer, err error) {
	err = apiclient.Transfer(ctx, func(ctx context.Context, watch func(io.Reader) io.Reader) error {
		answer, err := cluster.Send(ctx, http.MethodGet, protocol.FillPath(protocol.PathMemberCode, member.Ref()), nil, nil)
		if err != nil {
			return err
		}
		defer answer.Body.Close()
		layer, err = code.ReadLayer(watch(answer.Body))
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("read the code of %s: %w", member.Name, err)
	}
	return layer, nil
}

// CopyCode is [SendCode] for the directory that was sent for a member, whose [protocol.LabelCodeCommit] it keeps.
func CopyCode(ctx context.Context, a *command.App, cluster *apiclient.Connection, member *protocol.Member, commit, baseImage string, terms PullTerms) (image protocol.CodeImage, err error) {
	layer, err := FetchCode(ctx, cluster, member)
	if err != nil {
		return image, err
	}
	defer layer.Close()
	if len(layer.Private) > 0 {
		return image, fmt.Errorf("the code of %s has credentials, which only its owner can read: %s. Send a directory with your own, with --code DIR",
			member.Name, console.JoinFew(5, layer.Private))
	}

	query, _ := DescribeCode(&code.Tree{Commit: commit}, layer, baseImage)
	err = WithImage(ctx, a, cluster, baseImage, terms, func() error { return cluster.Get(ctx, protocol.PathCode, query, &image) })
	if err != nil || image.Name != "" {
		return image, err
	}
	return uploadCode(ctx, a, cluster, query, nil, layer)
}
