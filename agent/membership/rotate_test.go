package membership

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"ddocker/consensus/ledger"
)

func TestGossipKeyIsReplacedBeforeItsNoncesRepeat(t *testing.T) {
	const day = 24 * time.Hour
	for nodes, lasts := range map[int]time.Duration{3: 300 * day, 1000: 20 * time.Hour} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, index, began := ledger.New(), uint64(0), time.Now()
				apply := func(c ledger.Command) {
					data, err := ledger.Encode(c)
					if err != nil {
						t.Fatal(err)
					}
					index++
					if res := l.Apply(index, time.Now(), data); res.Refusal != nil {
						t.Fatal(res.Refusal)
					}
				}
				apply(ledger.Command{Raise: &ledger.Raise{To: ledger.Version}})
				for i := range nodes {
					apply(ledger.Command{Register: &ledger.Register{Node: fmt.Sprint("n", i), Name: fmt.Sprint("h", i)}})
				}
				for _, rotated := range []bool{false, true} {
					if rotated {
						apply(ledger.Command{Rotate: &ledger.Rotate{Kind: ledger.GossipKey, ID: "r1", Data: "salt"}})
					}
					if time.Sleep(lasts); gossipKeyUsedUp(l, began) {
						t.Errorf("the key is used up after %v already; replaced before: %v", lasts, rotated)
					}
					if time.Sleep(lasts / 4); !gossipKeyUsedUp(l, began) {
						t.Errorf("the key is not used up after %v; replaced before: %v", lasts*5/4, rotated)
					}
				}
			})
		})
	}
}
