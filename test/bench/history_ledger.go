package main

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"os/user"
	"strings"
	"time"

	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/sched"
)

// pastLab applies to a ledger what ten users do on three hosts with GPUs.
type pastLab struct {
	ledger *ledger.Ledger
	now    time.Time
	hosts  []string
	err    error // the first
}

func pastID(words ...any) string {
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Appendln(nil, words...)))
}

func pastJobName(number int) string {
	return fmt.Sprint([]string{"train", "finetune-llama", "eval", "ablation"}[number%4], "-", number)
}

// addHistory adds a year of archived jobs, each with its own code. Every third is a sweep of eight. One of the users is the caller.
func addHistory(l *ledger.Ledger, jobs int) error {
	me, err := user.Current()
	if err != nil {
		return err
	}
	owners := strings.Fields(me.Username + " alice bob carol dmitri eve fatima giulia hiro ines")

	const year = 365 * 24 * time.Hour
	began := time.Now().Add(-year)
	past := pastLab{ledger: l, now: began}
	past.apply(ledger.Command{Raise: &ledger.Raise{To: ledger.Version}})
	for i := range 3 {
		past.addHost(fmt.Sprint("past", i))
	}

	for number := 0; number < jobs && past.err == nil; number++ {
		past.now = began.Add(year / time.Duration(jobs) * time.Duration(number))
		owner := owners[number%len(owners)]
		data := pastID(owner, number/1000)
		if l.Dataset(data) == nil {
			past.addDataset(data, owner)
		}

		if number%3 != 2 {
			past.runMember(owner, data, &ledger.Job{Name: pastJobName(number)})
			continue
		}
		for index := 1; index <= 8; index++ {
			past.runMember(owner, data, &ledger.Job{Name: pastJobName(number), Index: index, Values: fmt.Sprintf("lr=%.4f seed=%d", rand.Float64(), index)})
		}
	}
	return past.err
}

func (past *pastLab) apply(c ledger.Command) *ledger.Placement {
	past.now = past.now.Add(rand.N(20 * time.Second))
	data, err := ledger.Encode(c)
	result := past.ledger.Apply(past.ledger.Index()+1, past.now, data)
	if result.Refusal != nil {
		err = fmt.Errorf("%s: %w", data, result.Refusal)
	}
	past.err = cmp.Or(past.err, err)
	return result.Placement
}

func (past *pastLab) addHost(name string) {
	node := pastID(name)[:32]
	capacity := ledger.Capacity{Cores: sched.CPUs(0, 1, 2, 3, 4, 5, 6, 7), Memory: 256 << 30}
	for i := range 4 {
		id := pastID(name, i)
		uuid := strings.Join([]string{"GPU", id[:8], id[8:12], id[12:16], id[16:20], id[20:32]}, "-")
		capacity.GPUs = append(capacity.GPUs, sched.GPU{UUID: uuid, Memory: 80 << 30})
	}

	past.apply(ledger.Command{Register: &ledger.Register{Node: node, Name: name, Speaks: ledger.Version, Capacity: capacity}})
	past.apply(ledger.Command{Observe: &ledger.Observe{Node: node}})
	past.hosts = append(past.hosts, node)
}

func (past *pastLab) addDataset(id, owner string) {
	for _, node := range past.hosts {
		past.apply(ledger.Command{AddDataset: &ledger.AddDataset{Node: node, ID: id, Name: "corpus-" + owner, Owner: owner, Content: protocol.DatasetContent{Digest: id}}})
	}
}

func (past *pastLab) runMember(owner, data string, job *ledger.Job) {
	if past.err != nil {
		return
	}

	name := protocol.MemberName(job.Name, job.Index)
	id, node := pastID(name)[:32], past.hosts[rand.N(len(past.hosts))]
	job.Body = `{"Cmd":["python","train.py"],"WorkingDir":"/workspace"}`
	p := past.apply(ledger.Command{Reserve: &ledger.Reserve{
		Placement: id, Name: name, Owner: owner, Image: past.ledger.CodeName(owner, job.Name), Job: job, Wait: true,
		Candidates: []string{node}, Asked: past.hosts[0], Data: []ledger.DataMount{past.ledger.Dataset(data).MountAt("/data")},
		Request: sched.Request{MilliCPU: 4000, Memory: 32 << 30, GPUs: []sched.GPURequest{{}}},
		Labels:  map[string]string{"project": "vision-" + owner, "wandb.group": pastID(job.Name, "group")[:8]},
	}})
	if p == nil {
		return
	}

	var container string
	for attempt := range 1 + rand.N(2) { // half of the members were recreated, as after a dispatch to another host
		container = pastID(name, attempt)
		past.apply(ledger.Command{Confirm: &ledger.Confirm{Placement: id, Node: node, Container: container, ImageID: "sha256:" + pastID(job.Name, "code")}})
	}
	past.apply(ledger.Command{Begin: &ledger.Begin{Placement: id, Node: node}})

	end := &ledger.End{At: past.now.UTC(), Peak: ledger.Peak{Memory: rand.Int64N(32 << 30), GPUMemory: rand.Int64N(80 << 30)}}
	past.apply(ledger.Command{Rest: &ledger.Rest{Placement: id, Node: node, Container: container, Run: p.Run, End: end}})
	past.apply(ledger.Command{Archive: &ledger.Archive{Placement: id, Node: node, Container: container, Base: "sha256:" + pastID(owner, "base")}})
	if !past.ledger.IsDormant(container) {
		past.err = cmp.Or(past.err, fmt.Errorf("member %s is not dormant, but %s", name, past.ledger.Placement(id).State()))
	}
}
