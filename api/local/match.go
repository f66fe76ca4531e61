package local

import (
	"archive/tar"
	"bufio"
	"cmp"
	"io"
	"math"
	"net/http"
	"path"
	"strings"

	"ddocker/api/wire"
	"ddocker/protocol"
)

// editArchive applies [protocol.QueryMatch] to an engine's answer, so that the other files of a directory stay on this host. It also
// applies [protocol.QueryExactTimes].
func editArchive(r *http.Response) {
	_, route := wire.SplitVersion(r.Request.URL.Path)
	pattern := r.Request.URL.Query().Get(protocol.QueryMatch)
	isPlainArchive := archivePath.MatchString(route) && r.StatusCode == http.StatusOK && r.Header.Get("Content-Encoding") == ""
	times := findExactTimes(r.Request.Context())
	isAsked := pattern != "" || times != nil
	if !isAsked || r.Request.Method != http.MethodGet || !isPlainArchive {
		return
	}

	whole := r.Body
	matching, to := io.Pipe()
	go func() { // it ends with the request at the latest
		defer whole.Close()
		defer times.close()
		buffered := bufio.NewWriterSize(to, 64<<10)
		to.CloseWithError(cmp.Or(copyMatching(tar.NewWriter(buffered), whole, pattern, times), buffered.Flush()))
	}()
	r.Body, r.ContentLength = matching, -1
	r.Header.Del("Content-Length")
}

// copyMatching copies the first entry of an archive, which is its directory, and the entries that match. Times may be nil.
func copyMatching(out *tar.Writer, archive io.Reader, pattern string, times *exactTimes) error {
	const endSize = 1024 // the zeros after the last entry
	counted := &io.LimitedReader{R: archive, N: math.MaxInt64}
	in, buffer := tar.NewReader(counted), make([]byte, 64<<10)

	for top := ""; ; {
		before := counted.N
		h, err := in.Next()
		if err == io.EOF && before-counted.N < endSize { // an end must not make a part look whole
			return io.ErrUnexpectedEOF
		} else if err == io.EOF {
			return out.Close()
		} else if err != nil {
			return err
		}

		inside := strings.TrimPrefix(path.Clean(h.Name), top)
		if top == "" {
			top, inside = strings.TrimSuffix(path.Clean(h.Name), "/")+"/", ""
		} else if !protocol.MatchPath(pattern, inside) {
			continue
		}

		h.Format, h.ModTime = tar.FormatPAX, times.refine(inside, h.ModTime)
		if err := out.WriteHeader(h); err != nil {
			return err
		}
		if _, err := io.CopyBuffer(out, in, buffer); err != nil {
			return err
		}
	}
}
