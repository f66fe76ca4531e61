package filestream

import (
	"bytes"
	"io"
	"os"
	"testing"
)

func TestALongListLeavesMemoryAndNoFile(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	var list spool
	defer list.close()
	var want bytes.Buffer
	for i := range byte(12) {
		if _, err := io.MultiWriter(&list, &want).Write(bytes.Repeat([]byte{i}, spoolInMemory/4)); err != nil {
			t.Fatal(err)
		}
	}
	for range 2 {
		if got, err := io.ReadAll(list.open()); err != nil || !bytes.Equal(got, want.Bytes()) {
			t.Errorf("read %d of %d bytes: %v", len(got), want.Len(), err)
		}
	}
	if left, _ := os.ReadDir(os.TempDir()); len(left) > 0 || len(list.head) > spoolInMemory {
		t.Errorf("%v is left, and %d bytes are in memory", left, len(list.head))
	}
}
