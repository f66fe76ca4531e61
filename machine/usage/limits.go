package usage

import (
	"time"

	"ddocker/machine/engine"
	"ddocker/protocol"
)

const (
	// enoughWork is the part of the time from which GPUs count as held back by nothing.
	enoughWork = 0.6
	// minWatched is how long the GPUs must have been watched for a verdict, and minLooks how often the threads.
	minWatched = time.Minute
	minLooks   = 3
	// oftenBlocked is a part of the looks, and alwaysBusy a part of the time.
	oftenBlocked = 0.4
	alwaysBusy   = 0.7
)

// ThreadSums is what the threads of a container have done between looks.
type ThreadSums struct {
	Lasted time.Duration
	// Wanted is how long they have run or have waited for a core, and Busiest the part of the thread with the most of that.
	Ran, Wanted, Busiest time.Duration
	// Blocked counts the looks at which a thread waited for files.
	Looks, Blocked int
}

// CompareThreads sums up the time between two looks, in which all processes together have used this much CPU time.
func CompareThreads(before, after map[int]engine.Thread, cpu, lasted time.Duration) ThreadSums {
	s := ThreadSums{Lasted: lasted, Looks: 1}
	for id, now := range after {
		if now.IsBlocked {
			s.Blocked = 1
		}

		// A loader may start its workers again for each epoch. Such a thread counts from zero, unless it is too old for that.
		was, isKnown := before[id]
		isNew := !isKnown && now.Ran+now.Waited <= lasted
		if isGrown := isKnown && now.Ran >= was.Ran && now.Waited >= was.Waited; isGrown || isNew {
			wanted := now.Ran - was.Ran + now.Waited - was.Waited
			s.Ran, s.Wanted, s.Busiest = s.Ran+now.Ran-was.Ran, s.Wanted+wanted, max(s.Busiest, wanted)
		}
	}

	// Processes that have ended meanwhile count as one more thread, like a script's commands, if one could have done that much.
	unseen := max(0, cpu-s.Ran)
	s.Ran, s.Wanted = s.Ran+unseen, s.Wanted+unseen
	if unseen <= lasted+lasted/10 {
		s.Busiest = max(s.Busiest, unseen)
	}
	return s
}

// Add adds the sums of another time.
func (s *ThreadSums) Add(other ThreadSums) {
	s.Lasted += other.Lasted
	s.Ran += other.Ran
	s.Wanted += other.Wanted
	s.Busiest += other.Busiest
	s.Looks += other.Looks
	s.Blocked += other.Blocked
}

// inCores returns how many cores a time of the threads has taken on average.
func (s *ThreadSums) inCores(d time.Duration) float64 { return float64(d) / float64(max(s.Lasted, 1)) }

// FindLimit returns what holds back GPUs that have worked this part of the time. Cores is how many the container may use, or 0
// for any. Known is false if the threads were read too seldom to tell.
func FindLimit(worked float64, s ThreadSums, cores float64) (limit protocol.Limit, known bool) {
	switch {
	case worked >= enoughWork:
		return "", true
	case s.Looks < minLooks:
		return "", false
	case float64(s.Blocked) >= oftenBlocked*float64(s.Looks):
		return protocol.LimitFiles, true
	case s.lacksCores(cores):
		return protocol.LimitCores, true
	case s.inCores(s.Busiest) >= alwaysBusy:
		return protocol.LimitThread, true
	}
	return protocol.LimitWaiting, true
}

func (s *ThreadSums) lacksCores(cores float64) bool {
	wanted, got := s.inCores(s.Wanted), s.inCores(s.Ran)
	switch cores {
	case 0: // only other work on the host can keep them waiting
		return wanted >= 1.25*got && wanted-got >= 0.5
	case 1: // a single thread fills it, and would not gain from a second
		return wanted >= 1.25
	}
	return wanted >= 0.9*cores
}
