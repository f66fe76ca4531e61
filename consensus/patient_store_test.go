package consensus

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// A write that must not fail is not repeated later: raft may have moved on.
func TestWhatRaftCouldNotKeepIsNotKeptLate(t *testing.T) {
	entries := func(term uint64, indexes ...uint64) (all []*raft.Log) {
		for _, i := range indexes {
			all = append(all, &raft.Log{Index: i, Term: term})
		}
		return all
	}
	for what, keep := range map[string]func(k *patientStore) error{
		"a term":                             func(k *patientStore) error { return k.SetUint64(keyTerm, 7) },
		"entries in the place of other ones": func(k *patientStore) error { return k.StoreLogs(entries(9, 2)) },
	} {
		t.Run(what, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				disk := &Disk{}
				k := newPatientStore(NewStoresOn(disk), slog.New(slog.DiscardHandler), func() {})
				for _, err := range []error{k.SetUint64(keyTerm, 6), k.StoreLogs(entries(6, 1, 2, 3)), k.DeleteRange(2, 3)} {
					if err != nil {
						t.Fatal(err)
					}
				}
				disk.Fill(true)
				returned := make(chan error, 1)
				go func() { returned <- keep(k) }()
				time.Sleep(time.Minute)
				if len(k.spaceAgain) > 0 {
					t.Error("the agent is asked to restart while the disk is full")
				}
				disk.Fill(false)
				time.Sleep(time.Minute)
				if len(returned) > 0 || len(k.spaceAgain) == 0 {
					t.Error("the write returned, or the agent is not asked to restart when there is space")
				}
				term, err := k.GetUint64(keyTerm)
				last, err2 := k.LastIndex()
				if term != 6 || last != 1 || err != nil || err2 != nil {
					t.Errorf("stored are term %d, %v, and entries up to %d, %v", term, err, last, err2)
				}
				close(k.ended)
			})
		})
	}
}

// Entries that are only appended are refused. Raft sends them again.
func TestEntriesThatFollowAreRefusedWhileThereIsNoSpace(t *testing.T) {
	disk := &Disk{}
	k := newPatientStore(NewStoresOn(disk), slog.New(slog.DiscardHandler), func() {})
	disk.Fill(true)
	if err := k.StoreLog(&raft.Log{Index: 1, Term: 1}); err == nil {
		t.Error("an entry was written to a full disk")
	}
	disk.Fill(false)
	if err := k.StoreLog(&raft.Log{Index: 1, Term: 1}); err != nil {
		t.Error(err)
	}
}
