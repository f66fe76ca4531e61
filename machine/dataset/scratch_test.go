package dataset

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"ddocker/machine/engine"
	"ddocker/machine/files"
	"ddocker/test/require"
)

// scratchMount is a link to the sample, with this kernel's overlayfs.
type scratchMount struct {
	*host
	links   *Links
	version Version
	link    engine.DataLink
	source  string
}

func withScratch(t *testing.T, test func(scratchMount)) {
	var disk unix.Statfs_t
	if unix.Statfs(os.TempDir(), &disk) != nil || disk.Type == unix.OVERLAYFS_SUPER_MAGIC || os.Geteuid() != 0 {
		t.Skip("only root can mount an overlay, and not on another overlay")
	}
	inWorld(t, func(w *world) {
		h := w.addHost()
		h.Disks, h.data = files.EngineDisks{}, filepath.Join(h.data, `odd, name:\`)
		w.must(os.Mkdir(h.data, 0o700))

		m := scratchMount{host: h, links: NewLinks(h.Store)}
		m.version, _ = h.create("v1", sample())
		m.link = engine.DataLink{Placement: "p", Version: m.version.ID, Layer: engine.LayerAt("/data")}
		m.source = filepath.Join(h.data, dirRoot, "mounts", m.link.Name())
		w.Cleanup(func() {
			w.must(m.links.DropLayer(context.Background(), m.link))
			w.must(m.links.DeleteDropped(context.Background()))
		})
		test(m)
	})
}

func (m scratchMount) renew(user LayerUser) {
	m.Helper()
	m.must(m.links.RenewLayer(m.Context(), m.link, user))
}

// runAs runs a script in the mount. Like a container, the user does not pass through the directories above it.
func (m scratchMount) runAs(uid uint32, script string) {
	m.Helper()
	dir, err := os.Open(m.source)
	m.must(err)
	defer dir.Close()
	sh := exec.Command("sh", "-ec", "cd /proc/self/fd/3\n"+script)
	sh.ExtraFiles, sh.SysProcAttr = []*os.File{dir}, &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uid, Gid: uid}}
	if out, err := sh.CombinedOutput(); err != nil {
		m.Fatalf("user %d: %v: %s", uid, err, out)
	}
}

func (m scratchMount) mustDangle(when string) {
	m.Helper()
	m.must(m.links.Connect(m.Context(), m.link))
	if _, err := os.Stat(m.source); err == nil {
		m.Errorf("the link leads somewhere %s", when)
	}
}

func TestEveryUserChangesALayerButNotTheVersion(t *testing.T) {
	for user, uid := range map[LayerUser]uint32{{IsRoot: true}: 0, {}: 1000, {UID: 1000}: 1000} {
		withScratch(t, func(m scratchMount) {
			before := m.stat(m.version, "a/b").Sys().(*syscall.Stat_t).Ctim
			m.renew(user)
			m.runAs(uid, `test -x run; test ! -x a.txt; echo more >>a/b; echo new >void/new; mv snapshots moved; rm a.txt; rm -r blobs
				test "$(cat a/b)" = innermore`)

			m.mustHave(m.version, sample())
			m.must(m.Verify(m.Context(), m.version))
			if m.stat(m.version, "a/b").Sys().(*syscall.Stat_t).Ctim != before {
				m.Error("a file of the version has been touched")
			}

			m.renew(user)
			m.runAs(uid, `test "$(cat a/b a.txt)" = "innerafter a/b"; test ! -e void/new`)
			m.must(m.links.DeleteDropped(m.Context()))
			if layers, err := os.ReadDir(filepath.Join(m.data, dirRoot, dirScratch)); len(layers) != 1 {
				m.Errorf("the layers are %v: %v", layers, err)
			}
		})
	}
}

func TestALayerForAKnownUserTouchesNoFile(t *testing.T) {
	withScratch(t, func(m scratchMount) {
		m.renew(LayerUser{UID: 1000})
		at := layer(filepath.Join(m.data, dirRoot, dirScratch, m.link.Name()))
		var top unix.Stat_t
		m.must(unix.Stat(m.source, &top))
		if top.Uid == 0 { // this kernel has no idmapped layers
			m.runAs(1001, "echo more >>a/b")
		} else if changed := at.measure(m.Context()).Files; changed != 1 || top.Uid != 1000 {
			m.Errorf("the layer has %d entries, and belongs to %d", changed, top.Uid)
		}
	})
}

func TestOpeningALayerCopiesNoContent(t *testing.T) {
	withScratch(t, func(m scratchMount) {
		const size = 1 << 20
		large, _ := m.create("v2", contents{"large": noise(1, size)})
		link := engine.DataLink{Placement: "p", Version: large.ID, Layer: "1"}
		m.must(m.links.RenewLayer(m.Context(), link, LayerUser{}))
		defer func() { require.NoError(t, m.links.DropLayer(m.Context(), link)) }()

		var upper unix.Stat_t
		m.must(unix.Stat(filepath.Join(m.data, dirRoot, dirScratch, link.Name(), "upper/files/large"), &upper))
		if upper.Blocks*512 >= size {
			m.Errorf("the layer has %d blocks of the file", upper.Blocks)
		}
	})
}

func TestAScratchLinkDanglesWithoutAMountedLayer(t *testing.T) {
	withScratch(t, func(m scratchMount) {
		m.mustDangle("before the first start")

		m.renew(LayerUser{})
		m.must(m.Unmount(filepath.Join(m.data, dirRoot, dirScratch, m.link.Name(), "merged")))
		m.mustDangle("after a reboot")

		m.renew(LayerUser{})
		m.must(m.links.DropLayer(m.Context(), m.link))
		m.mustDangle("after the drop")
		m.must(m.links.DeleteDropped(m.Context()))
		if left, err := os.ReadDir(filepath.Join(m.data, dirRoot, dirScratch)); err != nil || len(left) > 0 {
			m.Errorf("left: %v, %v", left, err)
		}

		m.renew(LayerUser{})
		m.must(os.Remove(m.path(m.version, "a.txt")))
		m.mustFail(m.Check(m.Context(), m.version), ErrDamaged, "")
		m.mustDangle("although the copy is damaged")
	})
}

func TestACopyOutlastsTheDropOfALayer(t *testing.T) {
	withScratch(t, func(m scratchMount) {
		m.renew(LayerUser{IsRoot: true})
		end, err := m.links.Hold(m.Context(), m.link)
		m.must(err)
		m.must(m.links.DropLayer(m.Context(), m.link))
		m.runAs(0, `test -z "$(ls)"; echo uploaded >new`)

		end()
		m.mustDangle("after the copy")
		if left, err := os.ReadDir(filepath.Join(m.data, "tmp")); err != nil || len(left) > 0 {
			m.Errorf("left of the loan: %v, %v", left, err)
		}
	})
}

func TestALayerTakesOnlyTheSpaceOfItsChanges(t *testing.T) {
	withScratch(t, func(m scratchMount) {
		const size = 4 << 20
		m.renew(LayerUser{})
		before := MeasureLayers(m.Context(), m.data)["p"]
		m.must(os.WriteFile(filepath.Join(m.source, "cache"), make([]byte, size), 0o644))

		after := MeasureLayers(m.Context(), m.data)["p"]
		if before.Bytes > size/4 || after.Bytes-before.Bytes < size || after.Files != before.Files+1 {
			m.Errorf("the layer took %+v, and takes %+v with a file of %d bytes", before, after, size)
		}
	})
}
