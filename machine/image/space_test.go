package image

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"testing"
)

func TestAnArchiveBreaksOffAtTooManyFiles(t *testing.T) {
	pack := func(files int, content []byte) []byte {
		var b bytes.Buffer
		w := tar.NewWriter(&b)
		for range files {
			w.WriteHeader(&tar.Header{Name: "f", Size: int64(len(content))})
			w.Write(content)
		}
		w.Close()
		return b.Bytes()
	}
	archive, full := pack(2, pack(100, []byte(tarMagic))), errors.New("full")
	for inodes, want := range map[int64]error{201: full, 202: nil} {
		pieces := io.MultiReader(bytes.NewReader(archive[:700]), bytes.NewReader(archive[700:]))
		var files int64
		_, err := io.Copy(io.Discard, &fileCounter{archive: pieces, counted: func(more int64) error {
			if files += more; files > inodes {
				return full
			}
			return nil
		}})
		if err != want {
			t.Errorf("with %d inodes: %v, want %v", inodes, err, want)
		}
	}
}
