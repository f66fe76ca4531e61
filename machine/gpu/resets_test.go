package gpu

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/NVIDIA/go-nvml/pkg/nvml"
	"github.com/NVIDIA/go-nvml/pkg/nvml/mock"
)

// oldDriver is in place of a recovery action where the driver has none.
const oldDriver = -1

// ailing is a machine with one GPU and an agent.
type ailing struct {
	*testing.T
	dir, boot string
	action    int
	xids      []uint64
	child     *driver
	reader    *Reader
}

func newAiling(t *testing.T, action int) *ailing {
	m := &ailing{T: t, dir: filepath.Join(t.TempDir(), "faults"), boot: "first", action: action}
	m.restart()
	m.want("at first", "")
	return m
}

// restart starts another life of the agent.
func (m *ailing) restart() {
	v := titan("GPU-a", 1, nvml.SUCCESS)
	v.RegisterEventsFunc = func(uint64, nvml.EventSet) nvml.Return { return nvml.SUCCESS }
	v.GetFieldValuesFunc = func(fields []nvml.FieldValue) nvml.Return {
		if m.action == oldDriver || fields[0].FieldId != 230 {
			fields[0].NvmlReturn = uint32(nvml.ERROR_NOT_SUPPORTED)
		}
		binary.NativeEndian.PutUint32(fields[0].Value[:], uint32(m.action))
		return nvml.SUCCESS
	}
	lib := host(v)
	lib.EventSetCreateFunc = func() (nvml.EventSet, nvml.Return) {
		return &mock.EventSet{WaitFunc: func(uint32) (e nvml.EventData, _ nvml.Return) {
			if len(m.xids) == 0 {
				return e, nvml.ERROR_TIMEOUT
			}
			e, m.xids = nvml.EventData{Device: v, EventData: m.xids[0]}, m.xids[1:]
			return e, nvml.SUCCESS
		}}, nvml.SUCCESS
	}
	m.child, m.reader = newDriver(lib, m.TempDir(), ""), New(Config{Dir: m.dir})
	m.reader.resets.boot = m.boot
}

// want takes a reading, after which the GPU's reason must begin like this, or the GPU must be open.
func (m *ailing) want(when, start string) GPU {
	m.Helper()
	var lines []report
	if fatal := m.child.takeXids(); len(fatal) > 0 {
		lines = append(lines, report{Fatal: fatal})
	}
	reading, unread := m.child.read()
	for _, said := range append(lines, reading) {
		line, bad := json.Marshal(said)
		if _, err := m.reader.take(line); errors.Join(unread, bad, err) != nil {
			m.Fatal(when, unread, bad, err)
		}
	}
	g := m.reader.State().GPUs[0]
	if !strings.HasPrefix(g.Unavailable, start) || start == "" && g.Unavailable != "" {
		m.Fatalf("%s: the reason is %q, want %q", when, g.Unavailable, start)
	}
	return g
}

func TestAnXidClosesAGPUUntilTheNextBoot(t *testing.T) {
	for _, xid := range []uint64{46, 48, 62, 64, 79, 95, 110, 119, 120, 136, 140, 143, 154, 155, 156, 158} {
		m := newAiling(t, oldDriver)
		m.xids = []uint64{xid}
		why := m.want("after the Xid", "Xid ").Unavailable
		m.restart()
		m.want("after a restart", why)
		m.boot = "second"
		m.restart()
		m.want("after a boot", "")
		if left, err := os.ReadDir(m.dir); len(left) > 0 || err != nil {
			t.Errorf("left: %v, %v", left, err)
		}
	}
}

func TestNoXidOfAProgramClosesAGPU(t *testing.T) {
	for _, action := range []int{oldDriver, 0} {
		m := newAiling(t, action)
		m.xids = []uint64{8, 11, 13, 25, 31, 32, 43, 45, 63, 68, 69, 92, 94, 109}
		m.want("after the Xids", "")
	}
}

func TestAnAdministratorOpensAGPUWhoseResetDoesNotShow(t *testing.T) {
	for _, action := range []int{oldDriver, 0, 3} { // none of these has asked for a reset
		m := newAiling(t, min(action, 0))
		m.xids, m.action = []uint64{48}, action
		m.want("after the Xid", "Xid 48")
		m.action = min(action, 0)
		if err := os.Remove(m.want("later", "Xid 48").Record); err != nil {
			t.Fatal(err)
		}
		m.want("without the file", "")
		m.restart()
		m.want("after a restart", "")
		m.xids = []uint64{62}
		if err := os.Remove(m.want("after another Xid", "Xid 62").Record); err != nil {
			t.Fatal(err)
		}
		m.xids = []uint64{79}
		m.want("after an Xid right after the removal", "Xid 79")
	}
}

func TestAResetThatTheDriverShowsOpensAGPU(t *testing.T) {
	m := newAiling(t, 0)
	m.xids, m.action = []uint64{119, 154}, 1
	if g := m.want("after the Xid", "Xid 119"); g.Record != "" || g.Fault != FaultNeedsReset {
		t.Errorf("the GPU is %+v", g)
	}
	m.action = oldDriver
	m.want("while the action cannot be read", "Xid 119")
	m.action = 0
	m.restart()
	m.want("after a reset while no agent ran", "")
	m.restart()
	m.want("after a restart", "")
}

func TestARecoveryActionClosesAGPUWhileItLasts(t *testing.T) {
	m := newAiling(t, 0)
	for action, fault := range map[int]Fault{1: FaultNeedsReset, 2: FaultNeedsReboot, 3: "", 4: FaultNeedsReset, 99: ""} {
		m.xids, m.action = []uint64{154}, action
		m.want("after Xid 154", "its driver asks for ")
		m.restart()
		if g := m.want("after a restart", "its driver asks for "); g.Fault != fault {
			t.Errorf("action %d: the fault is %q", action, g.Fault)
		}
		m.xids, m.action = []uint64{154}, 0
		m.want("after the recovery", "")
	}
}

func TestAFaultyDiskOpensNoGPU(t *testing.T) {
	m := newAiling(t, oldDriver)
	if err := os.WriteFile(m.dir, nil, 0o600); err != nil { // in the way of the directory
		t.Fatal(err)
	}
	m.xids = []uint64{48}
	m.want("while nothing can be written", "Xid 48")
	if _, err := New(Config{Dir: m.dir}).take([]byte(twoGPUs)); err == nil {
		t.Error("GPUs are known although the directory cannot be read")
	}
	if err := os.Remove(m.dir); err != nil {
		t.Fatal(err)
	}
	file := m.want("when it can", "Xid 48").Record
	m.restart()
	m.want("after a restart", "Xid 48")
	if err := os.WriteFile(file, []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	m.restart()
	m.want("with a damaged file", "a fatal Xid")
	m.boot = "second"
	m.restart()
	m.want("after a boot", "")
}
