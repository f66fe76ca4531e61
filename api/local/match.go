package local

import (
	"archive/tar"
	"io"
	"net/http"
	"path"
	"strings"

	"ddocker/api/wire"
	"ddocker/protocol"
)

// applyMatch applies [protocol.QueryMatch] to an engine's answer, so that the other files of a directory stay on this host.
func applyMatch(r *http.Response) {
	_, route := wire.SplitVersion(r.Request.URL.Path)
	pattern := r.Request.URL.Query().Get(protocol.QueryMatch)
	isPlainArchive := archivePath.MatchString(route) && r.StatusCode == http.StatusOK && r.Header.Get("Content-Encoding") == ""
	if pattern == "" || r.Request.Method != http.MethodGet || !isPlainArchive {
		return
	}
	whole := r.Body
	matching, to := io.Pipe()
	go func() { // it ends with the request at the latest
		defer whole.Close()
		to.CloseWithError(copyMatching(tar.NewWriter(to), tar.NewReader(whole), pattern))
	}()
	r.Body, r.ContentLength = matching, -1
	r.Header.Del("Content-Length")
}

// copyMatching copies the first entry of an archive, which is its directory, and the entries that match.
func copyMatching(out *tar.Writer, in *tar.Reader, pattern string) error {
	for top := ""; ; {
		h, err := in.Next()
		if err == io.EOF {
			return out.Close()
		}
		if err != nil {
			return err
		}
		if top == "" {
			top = strings.TrimSuffix(path.Clean(h.Name), "/") + "/"
		} else if !protocol.MatchPath(pattern, strings.TrimPrefix(path.Clean(h.Name), top)) {
			continue
		}
		h.Format = tar.FormatPAX
		if err := out.WriteHeader(h); err != nil {
			return err
		}
		if _, err := io.Copy(out, in); err != nil {
			return err
		}
	}
}
