package notice_test

import (
	"slices"
	"testing"
	"time"

	"ddocker/api/notices/notice"
	"ddocker/consensus/ledger"
)

func TestLoginsGiveNoticeUntilTheyAreRenewed(t *testing.T) {
	const day = 24 * time.Hour
	s := newSite(t)
	addFile := func(hash string) {
		s.do(ledger.Command{AddKey: &ledger.AddKey{User: "kim", Key: ledger.UserKey{Hash: hash, Expires: s.now.Add(365 * day)}}})
	}
	want := func(reader, key string, want ...string) {
		t.Helper()
		var got []string
		for _, n := range notice.List(s.Ledger, nil, notice.Reader{Gets: func(owner string) bool { return owner == reader }, Key: key}, s.now) {
			got = append(got, n.Text.String())
		}
		if !slices.Equal(got, want) {
			t.Errorf("%q gets %q, want %q", reader, got, want)
		}
	}

	s.do(ledger.Command{AddLogin: &ledger.AddLogin{User: "kim", Hash: "ssh1", Host: "a", Machine: "mac"}})
	addFile("file1")
	s.pass(24 * day)
	want("kim", "")
	s.pass(2 * day)
	want("kim", "", `your login on mac expires in 3 days: renew it there with "ddocker login ssh://a"`)
	want("", "")
	s.do(ledger.Command{AddLogin: &ledger.AddLogin{User: "kim", Hash: "ssh2", Host: "b", Machine: "mac"}})
	want("kim", "")

	const ofFile = `a login file of kim expires in 4 days: replace it with a new file, which an administrator writes with "ddocker user add kim"`
	s.pass(334 * day)
	want("kim", "", ofFile)
	want("", "", ofFile)
	want("bob", "")

	addFile("file2")
	want("", "")
	want("kim", "file2")
	want("kim", "file1", ofFile)
}
