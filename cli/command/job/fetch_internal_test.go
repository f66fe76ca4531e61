package job

import (
	"testing"

	"ddocker/protocol"
)

func TestTheRecordOfARankHasTheNumberInItsName(t *testing.T) {
	if r := newRecord(&fetchedMember{Member: protocol.Member{Name: "ddp-1", Index: 2}, job: &protocol.Job{Nodes: 2}}, nil); r.Index != 1 {
		t.Errorf("the record is %+v", r)
	}
}
