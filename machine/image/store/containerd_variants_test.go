package store

import (
	"encoding/json"
	"os"
	"runtime"
	"testing"

	"github.com/opencontainers/go-digest"
)

func TestAnIndexStandsForThePlatformsThatWerePulled(t *testing.T) {
	s := newContentStore(t)
	here, there, nothing := newMade(t, "here", tarOf(t, file("a", "a"))), newMade(t, "there", tarOf(t, file("b", "b"))), newMade(t, "nothing")
	hereID, hereBlobs := blobsOf(t, here, gzipped)
	thereID, thereBlobs := blobsOf(t, there, gzipped)
	proofID, proofBlobs := blobsOf(t, newMade(t, "attestation", tarOf(t, file("c", "c"))), gzipped)
	text, err := json.Marshal(index{SchemaVersion: 2, MediaType: typeIndex, Manifests: []descriptor{
		{Digest: proofID, Platform: &platform{OS: "unknown", Architecture: "unknown"}},
		{Digest: thereID, Platform: &platform{OS: "linux", Architecture: "other"}},
		{Digest: hereID, Platform: &platform{OS: runtime.GOOS, Architecture: runtime.GOARCH}},
	}})
	must(t, err)
	id := digest.FromBytes(text)
	b := NewContainerd(s.dir, s)
	for _, step := range []struct {
		what           string
		pulled         []map[string][]byte
		reported, want *made
	}{
		{"this platform", []map[string][]byte{hereBlobs}, here, here},
		{"another one after a removal", []map[string][]byte{proofBlobs, thereBlobs}, nothing, there},
		{"both", []map[string][]byte{thereBlobs, hereBlobs}, here, here},
	} {
		must(t, os.RemoveAll(s.dir))
		for _, blobs := range append(step.pulled, map[string][]byte{id.Encoded(): text}) {
			for hex, blob := range blobs {
				write(t, s.blob(hex), blob)
			}
		}
		s.put(id.String(), step.reported, nil, "a:1")
		if got, err := b.ConfigID(t.Context(), id.String()); err != nil || got != step.want.ID {
			t.Fatalf("%s: the index stands for %s (%v), want %s", step.what, got, err, step.want.ID)
		}
		holdsImage(t, b, step.want)
		must(t, trial(t.Context(), b, b.ConfigID, s))
	}
	if its, ok := b.findVariant(there.ID); !ok || its.image.ID != there.ID {
		t.Error("the other platform is not found in the index")
	}
	must(t, os.RemoveAll(s.dir))
	s.remove(id.String())
	if got, err := b.ConfigID(t.Context(), id.String()); err != nil || got != here.ID { // for the answer to the removal
		t.Errorf("the removed index stood for %s (%v)", got, err)
	}
	if _, ok := b.findVariant(there.ID); ok {
		t.Error("a platform of a removed index is found")
	}
}

func TestContainerdListsNoImagesToFindOneThatItKnows(t *testing.T) {
	s := newContentStore(t)
	counter := &listCounter{Engine: s}
	m := newMade(t, "", tarOf(t, file("a", "a")))
	first := s.add(t, m, plain)
	b := NewContainerd(s.dir, counter)
	want := func(engineID string, lists int) {
		t.Helper()
		_, err := b.ConfigID(t.Context(), engineID)
		must(t, err)
		if got, err := b.EngineID(t.Context(), m.ID); err != nil || got != engineID || counter.lists != lists {
			t.Errorf("got %s (%v) after %d lists, want %s after %d", got, err, counter.lists, engineID, lists)
		}
	}
	want(first, 0)
	tagged := s.add(t, m, gzipped, "a:1")
	want(tagged, 1) // only the list says which of the two has a tag
	s.remove(tagged)
	want(first, 1)
}
