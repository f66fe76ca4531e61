package store_test

import (
	"archive/tar"
	"bytes"
	"fmt"

	"ddocker/machine/image/store"
)

// The archive has one image, named web:1. Its configuration has no layers.
func ExampleStripNames() {
	var saved, nameless bytes.Buffer
	w := tar.NewWriter(&saved)
	for _, file := range [][2]string{
		{"config.json", `{"rootfs": {"type": "layers", "diff_ids": []}}`},
		{"manifest.json", `[{"Config": "config.json", "RepoTags": ["web:1"], "Layers": []}]`},
	} {
		w.WriteHeader(&tar.Header{Name: file[0], Size: int64(len(file[1]))})
		w.Write([]byte(file[1]))
	}
	w.Close()

	names, err := store.StripNames(&nameless, &saved)
	if err != nil {
		fmt.Println(err)
	}
	for _, named := range names {
		fmt.Printf("%s is %.19s\n", named.Name, named.ID)
	}
	// The engine can load the archive now. The image gets no name until it is tagged.
	fmt.Println("named in the archive:", bytes.Contains(nameless.Bytes(), []byte("web:1")))
	// Output:
	// web:1 is sha256:6e71a084bf18
	// named in the archive: false
}
