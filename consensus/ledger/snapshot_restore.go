package ledger

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
)

// Restore replaces the ledger's state by a snapshot. On an error the state is unchanged. A
// snapshot may be damaged: the counts in its head are not trusted, and reading it needs no more
// memory than its contents do. If a newer ddocker wrote the snapshot, the error wraps a Refusal
// with the code Newer.
func (l *Ledger) Restore(r io.Reader) error {
	in := json.NewDecoder(bufio.NewReaderSize(r, 64<<10))
	fresh, err := Read(in)
	if err != nil {
		return err
	}
	if _, err := in.Token(); !errors.Is(err, io.EOF) {
		return errors.New("read ledger snapshot: it has more records than its head counts")
	}
	*l = *fresh
	return nil
}

// Read returns the ledger of a snapshot, as Restore does, and leaves what follows the snapshot in the decoder.
func Read(in *json.Decoder) (*Ledger, error) {
	var h head
	if err := in.Decode(&h); err != nil {
		return nil, unreadable(err)
	}
	if h.Version > Version {
		return nil, fmt.Errorf("read ledger snapshot: %w", newer("it", h.Version))
	}
	if h.Version < 1 {
		return nil, errors.New("read ledger snapshot: it has no version")
	}
	fresh := New()
	if err := fresh.readHead(&h); err != nil {
		return nil, fmt.Errorf("read ledger snapshot: %w", err)
	}
	if err := fresh.readRecords(in, &h); err != nil {
		return nil, unreadable(err)
	}
	fresh.origins, fresh.expected = h.Origins, h.Expected
	return fresh, nil
}

// unreadable wraps no EOF, which callers would take for the end of a connection.
func unreadable(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return errors.New("read ledger snapshot: it ends too early, so it is not a complete copy")
	}
	return fmt.Errorf("read ledger snapshot: %w", err)
}

func (l *Ledger) readHead(h *head) error {
	if h.Nodes < 0 || h.Placements < 0 || h.Packs < 0 || h.Memos < 0 || h.Images < 0 || h.Objects < 0 {
		return errors.New("a record count in its head is negative")
	}
	if refused := l.configure(&h.Settings).Refusal; refused != nil {
		return refused
	}
	l.index, l.expired, l.leftovers = h.Index, newest(h.Expired), h.Leftovers
	for _, r := range h.Removals {
		r.Nodes = slices.Compact(slices.Sorted(slices.Values(r.Nodes)))
		l.addRemoval(r)
	}
	l.level, l.lost = max(h.Version, firstLevel), h.Lost
	l.setLostObjects(h.LostObjects)
	l.lostImages, l.discards = h.LostImages, h.Discards
	if l.rotations, l.spilled = h.Rotations, h.Spilled; l.tangled() {
		return errors.New("two rotations of one secret are in progress")
	}
	l.announced, l.deletions, l.impacts = h.Announced, h.Deletions, h.Impacts
	maps.Copy(l.imageRecords, h.ImageRecords)
	maps.Copy(l.adoptions, h.Adoptions)
	l.inheritRemoved(h.RemovedMembers)
	l.removedUsers = h.RemovedUsers
	l.given, l.remnants, l.displaced, l.outgrown = h.Given, h.Remnants, h.Displaced, h.Outgrown
	for _, u := range h.Users {
		if u == nil || u.Name == "" || l.users[u.Name] != nil {
			return errors.New("a user occurs twice or has no name")
		}
		l.setUser(nil, u)
	}
	for _, t := range h.Tokens {
		l.tokens[t.Hash] = t
	}
	return nil
}

func (l *Ledger) readRecords(in *json.Decoder, h *head) error {
	for range h.Nodes {
		if err := l.readNode(in); err != nil {
			return err
		}
	}
	for range h.Placements {
		if err := l.readPlacement(in); err != nil {
			return err
		}
	}
	for range h.Packs {
		if err := l.readPack(in); err != nil {
			return err
		}
	}
	for _, p := range l.Migrating() {
		if l.nodes[p.Migration.Other.Node] == nil && !p.HasReached(MigrationArrived) && !(p.IsRestoring() && p.Migration.Restore.Lost) || p.HasReached(MigrationSwitched) && len(p.Was) == 0 {
			return fmt.Errorf("the migration of placement %s lacks its other side", p.ID)
		}
		l.recount(p.Migration.Other.Node)
	}
	for range h.Memos {
		if err := l.readMemo(in); err != nil {
			return err
		}
	}
	for range h.Images {
		if err := l.readImage(in); err != nil {
			return err
		}
	}
	for range h.Objects {
		if err := l.readObject(in); err != nil {
			return err
		}
	}
	for _, d := range h.Datasets {
		if d == nil || d.ID == "" || slices.ContainsFunc(slices.Concat(d.Nodes, d.Damaged), func(node string) bool { return l.nodes[node] == nil }) {
			return errors.New("a dataset has no ID, or is on an unknown node")
		}
		l.putDataset(d)
	}
	l.retiredNumbers = h.RetiredNumbers
	l.gone = h.Gone
	return nil
}

func (l *Ledger) readNode(in *json.Decoder) error {
	var r nodeRecord
	if err := in.Decode(&r); err != nil {
		return err
	}
	if l.nodes[r.Register.Node] != nil {
		return fmt.Errorf("node %s occurs twice", r.Register.Node)
	}
	if refused := l.register(&r.Register).Refusal; refused != nil {
		return refused
	}
	n := *l.nodes[r.Register.Node]
	n.Observed, n.evicted, n.Drained, n.Labels, n.Vote = r.Observed, r.Evicted, r.Drained, r.Labels, r.Vote
	n.Storage, n.Survey, n.Evacuation = r.Storage, r.Survey, r.Evacuation
	n.FullDisk, n.diskFreed, n.EngineDown = r.FullDisk, r.DiskFreed, r.EngineDown
	n.DrainReason, n.DrainedGPUs = r.DrainReason, r.DrainedGPUs
	n.UnmanagedVolumes = r.UnmanagedVolumes
	l.putNode(&n)
	l.setHoldings(n.Node, sortHoldings(r.Observed.Images))
	l.nodes[n.Node].revision = r.Revision
	return nil
}

func (l *Ledger) readPlacement(in *json.Decoder) error {
	var p Placement
	if err := in.Decode(&p); err != nil {
		return err
	}
	if err := l.checkRead(&p); err != nil {
		return err
	}
	l.addPlacement(l.nodes[p.Node], &p)
	return nil
}

// checkRead checks a snapshot's placement against those before it.
func (l *Ledger) checkRead(p *Placement) error {
	switch {
	case l.nodes[p.Node] == nil:
		return fmt.Errorf("placement %s is on the unknown node %s", p.ID, p.Node)
	case p.ID == "" || p.Name == "":
		return fmt.Errorf("placement %q has no ID or no name", p.ID)
	case l.HasPlacement(p.ID) || l.NameHeld(p.Name):
		return fmt.Errorf("placement %s or its name %s occurs twice", p.ID, p.Name)
	}
	return nil
}

func (l *Ledger) readMemo(in *json.Decoder) error {
	var m memo
	if err := in.Decode(&m); err != nil {
		return err
	}
	if _, ok := l.memos.byID[m.ID]; ok || m.ID == "" {
		return fmt.Errorf("the result of request %q occurs twice or has no request ID", m.ID)
	}
	l.memos.add(m)
	return nil
}

func (l *Ledger) readImage(in *json.Decoder) error {
	var i Image
	if err := in.Decode(&i); err != nil {
		return err
	}
	if !exactName(i.Name) || l.images[i.Name] != nil {
		return fmt.Errorf("image %q occurs twice or has an invalid name", i.Name)
	}
	if (i.ID == "") == (i.Claim == "") {
		return fmt.Errorf("image %s must have either an ID or a claim", i.Name)
	}
	if l.images[i.Name] = &i; i.ID != "" {
		l.addName(&i)
	}
	return nil
}

func (l *Ledger) readObject(in *json.Decoder) error {
	var o Object
	if err := in.Decode(&o); err != nil {
		return err
	}
	if o.Name == "" || l.objects[o.key()] != nil {
		return fmt.Errorf("%s %q occurs twice or has no name", o.Kind, o.Name)
	}
	if l.objects[o.key()] = &o; o.Transfer != nil {
		l.transfers[o.Name] = true
	}
	return nil
}
