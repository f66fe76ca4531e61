package local

import (
	"archive/tar"
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestOnlyMatchingFilesLeaveTheHost(t *testing.T) {
	var whole bytes.Buffer
	archive := tar.NewWriter(&whole)
	archive.WriteHeader(&tar.Header{Name: "ck/", Typeflag: tar.TypeDir})
	for _, name := range []string{"ck/e1/weights", "ck/e1/best.json", "ck/last"} {
		archive.WriteHeader(&tar.Header{Name: name, Size: 1})
		archive.Write([]byte("x"))
	}
	archive.Close()
	list := func(body []byte) (names string, err error) {
		r := &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(bytes.NewReader(body)),
			Request: httptest.NewRequest(http.MethodGet, "/v1.47/containers/c/archive?path=/ck/&ddocker.match=**/best*", nil)}
		editArchive(r)
		defer r.Body.Close()
		for in := tar.NewReader(r.Body); ; {
			h, err := in.Next()
			if err != nil {
				return names, err
			}
			names += h.Name + " "
		}
	}
	if names, err := list(whole.Bytes()); names != "ck/ ck/e1/best.json " || err != io.EOF {
		t.Errorf("the archive has %s, %v", names, err)
	}
	if _, err := list(whole.Bytes()[:700]); err == io.EOF {
		t.Error("an archive that broke off looks complete")
	}
}
