package dataset

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"sync/atomic"

	"ddocker/cli/apiclient"
	"ddocker/cli/table"
	"ddocker/protocol"
	"ddocker/protocol/filestream"
)

const (
	adviseResume = "run the same command again to resume"
	maxTries     = 5
)

// upload sends a directory or file of this machine.
func (o *creation) upload(ctx context.Context) (*protocol.Dataset, error) {
	o.progress.show("Listing the files", 0, 0)
	source, err := filestream.Scan(ctx, o.source, o.Options)
	if err != nil {
		return nil, err
	}
	defer source.Close()

	var omitted protocol.Omitted
	for _, path := range source.Omitted {
		omitted.Add(path)
	}
	o.warnOfOmitted(omitted)

	query := url.Values{"bytes": {strconv.FormatInt(source.Bytes, 10)}, "files": {strconv.FormatInt(source.Files, 10)}}
	o.setOptions(query)
	for tries := 1; ; tries++ {
		query.Del("host")
		d, err := o.tryUpload(ctx, source, query)
		switch refusal, isRefused := errors.AsType[*apiclient.APIError](err); {
		case !isRefused, !query.Has("host"), tries == maxTries:
			return d, err
		case refusal.Status == http.StatusInsufficientStorage:
			o.progress.say("Host %s has run out of disk space. Looking for another host.", query.Get("host"))
			query.Add("too-small", query.Get("host"))
		case refusal.Status == http.StatusPreconditionFailed:
			o.progress.say("An older version on host %s has a damaged file. Trying again.", query.Get("host"))
		default:
			return nil, err
		}
	}
}

// tryUpload sends the source to one host, whose name it adds to the query.
func (o *creation) tryUpload(ctx context.Context, source *filestream.Source, query url.Values) (*protocol.Dataset, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	known, err := os.CreateTemp("", "ddocker-known-") // the list may have millions of files
	if err != nil {
		return nil, err
	}
	if os.Remove(known.Name()) != nil { // Windows keeps an open file
		defer os.Remove(known.Name())
	}
	defer known.Close()
	path := protocol.FillPath(protocol.PathDatasetDraft, o.name)
	receiver, err := o.prepareUpload(ctx, path, query, known)
	if err != nil {
		return nil, err
	}
	host := receiver.Get(protocol.HeaderDraftHost)
	query.Set("host", host)

	var done, sent atomic.Int64
	body, stream := io.Pipe()
	unreadable := make(chan error, 1)
	go func() {
		err := filestream.Send(ctx, stream, source, known, func(p filestream.Progress) {
			done.Store(p.Done)
			sent.Store(p.Sent)
		})
		if err != nil && !errors.Is(err, io.ErrClosedPipe) {
			unreadable <- err
		}
		stream.CloseWithError(err)
	}()
	d, err := o.request(ctx, http.MethodPut, path, query, body, func(protocol.DatasetEvent) {
		o.progress.show("Uploading to "+host, done.Load(), source.Bytes)
	})
	select {
	case err := <-unreadable: // the host only knows that the stream broke off
		return nil, err
	default:
	}
	if d != nil && d.Omitted != nil { // the host searches the files, too
		o.warnOfOmitted(*d.Omitted)
	}
	if err == nil && sent.Load() < source.Bytes {
		o.progress.say("Sent %s; %s had the rest.", table.DiskSize(sent.Load()), host)
	}
	return d, explainBreak(err, "the upload to host "+host, adviseResume)
}

// prepareUpload returns the headers of the receiving host, and saves the list of the files that the host has.
func (o *creation) prepareUpload(ctx context.Context, path string, query url.Values, known *os.File) (receiver http.Header, err error) {
	err = apiclient.Transfer(ctx, func(ctx context.Context, watch func(io.Reader) io.Reader) error {
		answer, err := o.cluster.Send(ctx, http.MethodGet, path, query, nil)
		if err != nil {
			return err
		}
		defer answer.Body.Close()
		receiver = answer.Header
		_, err = io.Copy(io.NewOffsetWriter(known, 0), watch(answer.Body))
		return err
	})
	if _, isLocal := errors.AsType[*fs.PathError](err); isLocal {
		return nil, fmt.Errorf("save the list of files on this machine: %w", err)
	}
	return receiver, explainBreak(err, "the upload", adviseResume)
}
