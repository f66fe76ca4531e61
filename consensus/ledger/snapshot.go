package ledger

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"ddocker/settings"
)

// Snapshot is the ledger's state at one moment. Later commands do not change it.
type Snapshot struct {
	head       head
	nodes      []*Node
	placements []*Placement
	packed     packedStore // without its derived fields
	memos      []memo
	images     []*Image
	objects    []*Object
}

// head is the first record of a snapshot. It has the version, which is the ledger's level, the
// numbers of records that follow, and all small parts of the state.
type head struct {
	Version    int               `json:"v"`
	Index      uint64            `json:"index"`
	Settings   settings.Settings `json:"settings"`
	Origins    []Origin          `json:"origins,omitempty"`
	Expected   []Expected        `json:"expected,omitempty"`
	Tokens     []Token           `json:"tokens,omitempty"`
	Expired    []string          `json:"expired,omitempty"`
	Nodes      int               `json:"nodes"`
	Placements int               `json:"placements"`
	Packs      int               `json:"packs,omitempty"`
	Memos      int               `json:"memos"`
	Images     int               `json:"images,omitempty"`
	Removals   []Removal         `json:"removals,omitempty"`
	Objects    int               `json:"objects,omitempty"`
	Leftovers  []Leftover        `json:"leftovers,omitempty"`
	Users      []*User           `json:"users,omitempty"`
	Lost       []LostEntry       `json:"lost,omitempty"`
	Gone       []Departed        `json:"gone,omitempty"`
	Rotations  []Rotation        `json:"rotations,omitempty"`
	Spilled    bool              `json:"spilled,omitempty"`
	Given      map[string]string `json:"given,omitempty"`

	Adoptions    map[string]*Adoption `json:"adoptions,omitempty"`
	RemovedUsers []string             `json:"removedUsers,omitempty"`

	Remnants    []Remnant    `json:"remnants,omitempty"`
	Displaced   []Displaced  `json:"displaced,omitempty"`
	Outgrown    []Excess     `json:"outgrown,omitempty"`
	Announced   []Deletion   `json:"announced,omitempty"`
	Deletions   []Deletion   `json:"deletions,omitempty"`
	Impacts     []Impact     `json:"impacts,omitempty"`
	LostObjects []LostObject `json:"lostObjects,omitempty"`
	LostImages  []LostImage  `json:"lostImages,omitempty"`
	Datasets    []*Dataset   `json:"datasets,omitempty"`
	Discards    []Discard    `json:"discards,omitempty"`

	RetiredNumbers []RetiredNumber  `json:"retiredNumbers,omitempty"`
	RemovedMembers []RemovedMembers `json:"removedMembers,omitempty"`

	ImageRecords map[string]ImageRecord `json:"imageRecords,omitempty"`
}

type nodeRecord struct {
	Register Register          `json:"register"`
	Observed Observe           `json:"observed"`
	Evicted  []Holding         `json:"evicted,omitempty"`
	Drained  string            `json:"drained,omitempty"`
	Labels   map[string]string `json:"labels,omitempty"`
	Vote     Suffrage          `json:"vote,omitempty"`
	Revision uint64            `json:"revision,omitempty"`
	Storage  Storage           `json:"storage,omitzero"`
	Survey   *Survey           `json:"survey,omitempty"`

	Evacuation *Evacuation `json:"evacuation,omitempty"`
	FullDisk   *FullDisk   `json:"fullDisk,omitempty"`
	DiskFreed  time.Time   `json:"diskFreed,omitzero"`
	EngineDown time.Time   `json:"engineDown,omitzero"`

	DrainReason string       `json:"drainReason,omitempty"`
	DrainedGPUs []DrainedGPU `json:"drainedGPUs,omitempty"`

	UnmanagedVolumes []string `json:"unmanagedVolumes,omitempty"`
}

// Snapshot returns the present state. It copies pointers to the records, not the records
// themselves, so it is fast.
func (l *Ledger) Snapshot() Snapshot {
	s := Snapshot{
		nodes:      slices.SortedFunc(maps.Values(l.nodes), func(a, b *Node) int { return cmp.Compare(a.Node, b.Node) }),
		placements: slices.SortedFunc(maps.Values(l.placements), func(a, b *Placement) int { return cmp.Compare(a.ID, b.ID) }),
		packed:     packedStore{members: slices.Clone(l.packed.members), open: maps.Clone(l.packed.open)},
		images:     l.Images(),
		objects:    l.allObjects(),
	}
	for _, id := range l.memos.order {
		s.memos = append(s.memos, l.memos.byID[id])
	}
	s.head = head{
		Version: l.Level(), Index: l.index, Settings: l.settings, Tokens: l.Tokens(), Expired: slices.Clone(l.expired),
		Nodes: len(s.nodes), Placements: len(s.placements), Memos: len(s.memos),
		Images: len(s.images), Removals: l.removals, ImageRecords: maps.Clone(l.imageRecords),
		Origins: l.origins, Expected: l.expected,
		Objects: len(s.objects), Leftovers: l.leftovers,
		Users: l.Users(), Lost: l.lost, Gone: l.gone, Rotations: l.rotations, Spilled: l.spilled,
		Adoptions: maps.Clone(l.adoptions), RemovedUsers: l.removedUsers,
		Given: l.given, Remnants: l.remnants, Displaced: l.displaced, Outgrown: l.outgrown,
		LostObjects: l.lostObjects, LostImages: l.lostImages, Announced: l.announced, Deletions: l.deletions, Impacts: l.impacts,
		Datasets: l.allDatasets(), Discards: l.discards, RetiredNumbers: l.retiredNumbers, RemovedMembers: l.listRemoved(),
	}
	return s
}

// WriteTo writes the snapshot as JSON, one record per line: the head, then nodes, placements, packed members,
// remembered results, images and objects. Equal states produce equal bytes.
func (s Snapshot) WriteTo(w io.Writer) (int64, error) {
	count := &counter{w: w}
	buffered := bufio.NewWriterSize(count, 64<<10)
	out := json.NewEncoder(buffered)
	packs := s.packed.groupByTemplate()
	s.head.Packs = len(packs)
	err := out.Encode(s.head)
	for _, n := range s.nodes {
		err = errors.Join(err, out.Encode(nodeRecord{
			n.Register, n.Observed, n.evicted, n.Drained, n.Labels, n.Vote, n.revision, n.Storage, n.Survey,
			n.Evacuation, n.FullDisk, n.diskFreed, n.EngineDown, n.DrainReason, n.DrainedGPUs, n.UnmanagedVolumes,
		}))
	}
	for _, p := range s.placements {
		err = errors.Join(err, out.Encode(p))
	}
	for _, members := range packs {
		err = errors.Join(err, out.Encode(s.packed.recordOf(members)))
	}
	for i := range s.memos {
		err = errors.Join(err, out.Encode(&s.memos[i]))
	}
	for _, i := range s.images {
		err = errors.Join(err, out.Encode(i))
	}
	for _, o := range s.objects {
		err = errors.Join(err, out.Encode(o))
	}
	if err = errors.Join(err, buffered.Flush()); err != nil {
		return count.n, fmt.Errorf("write ledger snapshot: %w", err)
	}
	return count.n, nil
}

type counter struct {
	w io.Writer
	n int64
}

func (c *counter) Write(p []byte) (int, error) {
	n, err := c.w.Write(p)
	c.n += int64(n)
	return n, err
}
