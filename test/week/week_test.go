package week

import (
	"testing"

	"ddocker/consensus/ledger"
	"ddocker/sched"
)

// play plays the first days of a small lab, and reports all that the judges find.
func play(t *testing.T, config Config) Result {
	t.Helper()
	config.Days, config.Hosts, config.Sweep = 2, 3, 24
	r := Play(config)
	for _, fault := range r.Faults {
		t.Errorf("seed %d: %s", config.Seed, fault)
	}
	for _, b := range r.Breaches {
		t.Errorf("seed %d breaks the promise that %s: %s", config.Seed, b.Promise, b.What)
	}
	return r
}

func TestQueueKeepsItsPromises(t *testing.T) {
	var idle, overQuota, copies int
	for seed := range uint64(3) {
		r := play(t, Config{Seed: seed, Limits: true})
		idle += r.Stops[ledger.ReasonIdle]
		overQuota += r.Stops[ledger.ReasonQuota]
		copies += r.Copies
	}
	if idle == 0 || overQuota == 0 || copies == 0 {
		t.Errorf("the weeks try too little: %d idle containers and %d over quota are preempted, and %d datasets copied", idle, overQuota, copies)
	}
}

func TestWithoutLimitsOnlySpareContainersArePreempted(t *testing.T) {
	if r := play(t, Config{Seed: 1}); len(r.Stops) != 1 || r.Stops[ledger.ReasonSpare] == 0 {
		t.Errorf("the stops are %v", r.Stops)
	}
}

func TestPromisesHoldWhenAWholeHostIsWithinAQuota(t *testing.T) {
	if r := play(t, Config{Seed: 2, Limits: true, Quota: 4}); r.unused[reservedForLarge] == 0 {
		t.Error("no GPU is kept free for a large job")
	}
}

func TestFreeGPUsCountOnceByTheirObstacle(t *testing.T) {
	one := size{gpus: 1, cores: 4}
	for name, c := range map[string]struct {
		queued request
		want   [obstacles]int
	}{
		"fits":          {request{size: one}, [obstacles]int{noObstacle: 2, lacksCoresOrMemory: 1}},
		"dataset":       {request{size: size{gpus: 1}, data: &dataset{}}, [obstacles]int{lacksDataset: 3}},
		"memory":        {request{size: size{gpus: 1, memory: hostMemory}}, [obstacles]int{lacksCoresOrMemory: 3}},
		"another model": {queued: request{size: size{gpus: 1, gpu: sched.GPURequest{Model: string(a100)}}}},
	} {
		l := &lab{cluster: newCluster(listHosts()[:1])}
		holder := &request{size: size{gpus: 1, cores: hostCores - 2*one.cores, memory: 1}}
		l.tasks = []*task{{request: holder, state: running, nodes: l.nodes, held: l.gpus[l.nodes[0]][:1]}}
		c.queued.hosts = 1
		for range 5 {
			l.tasks = append(l.tasks, &task{request: &c.queued, state: waiting})
		}
		if got := l.countUnused(); got != c.want {
			t.Errorf("%s: the free GPUs by obstacle are %v, want %v", name, got, c.want)
		}
	}
}

func TestMixedCrowdIsAtRest(t *testing.T) {
	crowd, err := NewMixedCrowd(1)
	if err != nil {
		t.Fatal(err)
	}
	for _, chore := range Chores() {
		if err := chore.Do(crowd); err != nil {
			t.Errorf("%s: %v", chore.Name, err)
		}
	}
}
