package store

import (
	"encoding/json"
	"fmt"
	"runtime"
	"slices"

	"github.com/opencontainers/go-digest"
)

// Media types in an OCI layout.
const (
	typeIndex    = "application/vnd.oci.image.index.v1+json"
	typeManifest = "application/vnd.oci.image.manifest.v1+json"
	typeConfig   = "application/vnd.oci.image.config.v1+json"
	typeLayer    = "application/vnd.oci.image.layer.v1.tar"
)

// descriptor refers to a blob. Fields that are not used here are kept unchanged.
type descriptor struct {
	MediaType    string            `json:"mediaType"`
	Digest       string            `json:"digest"`
	Size         int64             `json:"size"`
	Annotations  map[string]string `json:"annotations,omitempty"`
	Platform     *platform         `json:"platform,omitempty"`
	URLs         json.RawMessage   `json:"urls,omitempty"`
	Data         json.RawMessage   `json:"data,omitempty"`
	ArtifactType string            `json:"artifactType,omitempty"`
}

type platform struct {
	Architecture string          `json:"architecture"`
	OS           string          `json:"os"`
	OSVersion    string          `json:"os.version,omitempty"`
	OSFeatures   json.RawMessage `json:"os.features,omitempty"`
	Variant      string          `json:"variant,omitempty"`
}

// here reports whether the platform is known to be that of this machine.
func (p *platform) here() bool {
	return p != nil && p.OS == runtime.GOOS && p.Architecture == runtime.GOARCH
}

// isAttestation reports whether a manifest with this platform describes another one, and is no image.
func (p *platform) isAttestation() bool { return p != nil && p.OS == "unknown" }

// manifest is the manifest of an image. With Manifests, it is an index of several.
type manifest struct {
	SchemaVersion int          `json:"schemaVersion"`
	MediaType     string       `json:"mediaType,omitempty"`
	Config        *descriptor  `json:"config,omitempty"`
	Layers        []descriptor `json:"layers,omitempty"`
	Manifests     []descriptor `json:"manifests,omitempty"`
}

// readManifest reads a manifest or an index. ok is false for other documents. One of them is the
// configuration of an image, which has a member "config" as well.
func readManifest(text []byte) (m manifest, ok bool) {
	var other struct{ RootFS json.RawMessage }
	if json.Unmarshal(text, &m) != nil || json.Unmarshal(text, &other) != nil || m.SchemaVersion != 2 || other.RootFS != nil {
		return manifest{}, false
	}
	return m, m.Config == nil || digest.Digest(m.Config.Digest).Validate() == nil
}

// hereFirst returns the manifests of an index. Those for this machine's platform come first.
func (m *manifest) hereFirst() []descriptor {
	var here, others []descriptor
	for _, d := range m.Manifests {
		if d.Platform.here() {
			here = append(here, d)
		} else {
			others = append(others, d)
		}
	}
	return append(here, others...)
}

// maxDocuments is how much JSON one archive may contain, in bytes. That is enough for thousands
// of images.
const maxDocuments = 64 << 20

// documents holds the manifests and indexes of an archive. They lead from a name to an image.
type documents struct {
	read int // bytes of JSON so far
	by   map[string]document
}

// document is a manifest's configuration, or the manifests of an index.
type document struct {
	config    string
	manifests []pointer
}

// pointer is the part of a descriptor that is needed to find an image.
type pointer struct {
	Digest   string
	Platform *platform
}

// add reads a document and returns its digest. It keeps only manifests and indexes.
func (d *documents) add(text []byte) (id string, err error) {
	if d.read += len(text); d.read > maxDocuments {
		return "", fmt.Errorf("the archive has more than %d bytes of JSON", maxDocuments)
	}
	id = digest.FromBytes(text).String()
	var m struct {
		Config    *pointer
		Manifests []pointer
	}
	if json.Unmarshal(text, &m) != nil {
		return id, nil
	}
	m.Manifests = slices.DeleteFunc(m.Manifests, func(p pointer) bool { return digest.Digest(p.Digest).Validate() != nil })
	switch {
	case m.Config != nil:
		d.by[id] = document{config: m.Config.Digest}
	case len(m.Manifests) > 0:
		d.by[id] = document{manifests: slices.Clone(m.Manifests)}
	}
	return id, nil
}

// config returns the digest of the configuration to which a manifest or an index leads: that of
// the image for this machine, or else of the first one. It returns "" if the documents on the way
// are not in the archive.
func (d *documents) config(id string) string {
	for range 3 { // engines write an index of an index at most
		doc := d.by[id]
		if doc.config != "" || len(doc.manifests) == 0 {
			return doc.config
		}
		there := slices.DeleteFunc(slices.Clone(doc.manifests), func(m pointer) bool {
			_, kept := d.by[m.Digest]
			return !kept || m.Platform.isAttestation()
		})
		if len(there) == 0 {
			return ""
		}
		id = there[max(0, slices.IndexFunc(there, func(m pointer) bool { return m.Platform.here() }))].Digest
	}
	return ""
}
