package image

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/opencontainers/go-digest"
)

// tars has the contents of layers by their DiffIDs.
type tars map[string][]byte

// add makes a layer of entries such as "dir/" and "file=content", which all have the mode.
func (all tars) add(t *testing.T, mode int64, entries ...string) Layer {
	var packed bytes.Buffer
	out := tar.NewWriter(&packed)
	for _, entry := range entries {
		name, content, _ := strings.Cut(entry, "=")
		err := out.WriteHeader(&tar.Header{Name: name, Mode: mode, Size: int64(len(content))})
		if _, failed := io.WriteString(out, content); err != nil || failed != nil {
			t.Fatal(err, failed)
		}
	}
	if err := out.Close(); err != nil {
		t.Fatal(err)
	}

	l := Layer{DiffID: digest.FromBytes(packed.Bytes()).String(), Size: int64(packed.Len())}
	all[l.DiffID] = packed.Bytes()
	return l
}

func (all tars) open(l Layer) (io.ReadCloser, error) {
	return io.NopCloser(bytes.NewReader(all[l.DiffID])), nil
}

func TestMergedLayersHaveEachPathOnceAndNothingThatWasReplaced(t *testing.T) {
	all := tars{}
	whole := all.add(t, 1, "w/", "w/.wh..wh..opq", "w/d/", "w/e/", "w/d/kept=1", "w/d/edited=token")
	changes := all.add(t, 2, "w/", "w/d/", "w/new/", "w/d/edited=2", "w/new/f=3")
	merged, err := OpenMerged([]Layer{whole, changes}, all.open)
	if err != nil {
		t.Fatal(err)
	}
	defer merged.Close()

	var got []string
	for in := tar.NewReader(merged); ; {
		h, err := in.Next()
		if err == io.EOF {
			break
		}
		content, failed := io.ReadAll(in)
		if err != nil || failed != nil {
			t.Fatal(err, failed)
		}
		got = append(got, fmt.Sprintf("%d:%s%s", h.Mode, h.Name, content))
	}
	if want := "[2:w/ 1:w/.wh..wh..opq 2:w/d/ 1:w/e/ 1:w/d/kept1 2:w/new/ 2:w/d/edited2 2:w/new/f3]"; fmt.Sprint(got) != want {
		t.Errorf("got %v", got)
	}

	if err := merge(io.Discard, whole, all.add(t, 2, "w/.wh.d"), all.open); err == nil {
		t.Error("changes have removed a file")
	}
	all[whole.DiffID] = bytes.Replace(all[whole.DiffID], []byte("token"), []byte("taken"), 1)
	if err := merge(io.Discard, whole, changes, all.open); !errors.Is(err, ErrWrongLayer) {
		t.Errorf("a damaged layer gives %v", err)
	}
}

func TestNewCodeReplacesBothLayersAndNothingElseIsBuiltOnThem(t *testing.T) {
	id := func(digit string) string { return "sha256:" + strings.Repeat(digit, 64) }
	for _, history := range []string{`[{"created_by":"ADD"}]`, `null`} {
		must := func(im *Image, err error) *Image {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
			return im
		}
		base := must(ParseConfig(fmt.Appendf(nil, `{"history":%s,"rootfs":{"diff_ids":[%q]}}`, history, id("1"))))
		whole := Extension{DiffID: id("4"), Step: StepCode}
		plain := must(extendImage(base, whole))
		edited := must(extendImage(base, Extension{DiffID: id("3"), Step: StepCode}, Layer{DiffID: id("2")}))

		if len(edited.CodeLayers()) != 2 || must(BaseOf(edited)).ID != must(BaseOf(plain)).ID {
			t.Errorf("the image is %s", edited.Config)
		}
		if again := must(extendImage(edited, whole)); again.ID != plain.ID {
			t.Errorf("got %s, want %s", again.Config, plain.Config)
		}
		if _, err := extendImage(edited, Extension{DiffID: id("5"), Step: "environment"}); !errors.Is(err, ErrHasChanges) {
			t.Errorf("got %v", err)
		}
	}
}
