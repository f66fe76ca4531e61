package gpu

import (
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ddocker/internal/durable"
)

// resets are the GPUs that wait for a reset after a fatal Xid. The driver reports an Xid only once, so each
// has a file that outlives the agent. A GPU is forgotten when the machine has booted, when the driver has
// asked for a reset and asks no longer, or when an administrator removes the file.
type resets struct {
	dir    string // empty: nothing is written
	boot   string // the kernel's ID of this boot; empty if unknown
	loaded bool
	byUUID map[string]*reset // of the whole GPU
}

// reset is the content of a GPU's file.
type reset struct {
	Why  string `json:"why"`
	Boot string `json:"boot"`
	// Asked says that the driver has asked for a reset or a reboot since.
	Asked bool `json:"asked,omitempty"`

	exists, current bool // the file has been written, and has this content
}

// bootID returns the kernel's ID of this boot, or "".
func bootID() string {
	id, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	return strings.TrimSpace(string(id))
}

func (rs *resets) file(uuid string) string {
	return filepath.Join(rs.dir, url.PathEscape(uuid)+".json")
}

// load reads the files of earlier lives of the agent, once. A damaged file makes its GPU unavailable, too.
func (rs *resets) load() error {
	if rs.loaded || rs.dir == "" {
		return nil
	}
	files, err := os.ReadDir(rs.dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, f := range files {
		name, ours := strings.CutSuffix(f.Name(), ".json")
		uuid, err := url.PathUnescape(name)
		if !ours || err != nil {
			continue
		}
		was := &reset{exists: true, current: true}
		if text, err := os.ReadFile(rs.file(uuid)); err != nil || json.Unmarshal(text, was) != nil || was.Why == "" {
			was = &reset{Why: "a fatal Xid, of which the record is damaged", Boot: rs.boot, exists: true}
		}
		if was.Boot != rs.boot && was.Boot != "" && rs.boot != "" {
			_ = os.Remove(rs.file(uuid)) // if it stays, the next start ignores it again
		} else if rs.byUUID[uuid] == nil {
			rs.byUUID[uuid] = was
		}
	}
	rs.loaded = true
	return nil
}

// add records the first fatal error of each GPU.
func (rs *resets) add(fatal fatalErrors) {
	for uuid, why := range fatal {
		if was := rs.byUUID[uuid]; was == nil || rs.isRemoved(uuid) {
			rs.byUUID[uuid] = &reset{Why: why, Boot: rs.boot}
		}
		rs.save(uuid)
	}
}

// save writes a GPU's file unless it is current. After an error, the next reading tries again.
func (rs *resets) save(uuid string) {
	r := rs.byUUID[uuid]
	if r.current || rs.dir == "" {
		return
	}
	text, err := json.Marshal(r)
	r.current = err == nil && os.MkdirAll(rs.dir, 0o700) == nil && durable.Write(rs.file(uuid), text) == nil
	r.exists = r.exists || r.current
}

// isRemoved reports whether an administrator has removed a GPU's file.
func (rs *resets) isRemoved(uuid string) bool {
	_, err := os.Lstat(rs.file(uuid))
	return rs.byUUID[uuid].exists && errors.Is(err, fs.ErrNotExist)
}

// settle forgets the GPUs that have been reset.
func (rs *resets) settle(actions map[string]recovery) {
	for uuid, r := range rs.byUUID {
		action, told := actions[uuid]
		if rs.isRemoved(uuid) || told && action == noRecovery && r.Asked && (!r.exists || os.Remove(rs.file(uuid)) == nil) {
			delete(rs.byUUID, uuid)
			continue
		}
		if _, fault := action.unavailability(); fault != "" && !r.Asked {
			r.Asked, r.current = true, false
		}
		rs.save(uuid)
	}
}

// mark marks the devices of a reading as unavailable whose physical GPUs wait for a reset or for another recovery. Those that wait
// for a reset and are missing from it go into its error.
func (rs *resets) mark(r *report) {
	missing := maps.Clone(rs.byUUID)
	for i := range r.GPUs {
		g := &r.GPUs[i]
		whole := cmp.Or(g.Of, g.UUID)
		delete(missing, whole)
		why, fault := r.Recoveries[whole].unavailability()
		switch waits := rs.byUUID[whole]; {
		case g.Fault == FaultUpgraded:
		case waits != nil:
			g.Unavailable, g.Fault = waits.Why, cmp.Or(fault, FaultNeedsReset)
			if _, told := r.Recoveries[whole]; waits.exists && !(told && waits.Asked) {
				g.Record = rs.file(whole)
			}
		case why != "":
			g.Unavailable, g.Fault = why, fault
		}
	}
	for _, uuid := range slices.Sorted(maps.Keys(missing)) {
		r.leaveOut(faultError{FaultNeedsReset, missing[uuid].Why})
	}
}
