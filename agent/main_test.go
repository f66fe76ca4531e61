package agent

import (
	"flag"
	"path"
	"reflect"
	"runtime"
	"strings"
	"testing"
)

// quickTests returns the tests that run after each edit. Together they take about ten seconds.
func quickTests() []func(*testing.T) {
	return []func(*testing.T){
		TestAnyMachineCreatesAndAnyMachineListsWhatIsThere,
		TestTheLeaderDiesWhileThirtyCreatesAreInFlight,
		TestContainersKeepTheirGPUsWhateverRestarts,
		TestContainersInTheQueueRunAsSoonAsThereIsCapacity,
		TestRequestsWorkWhileAContainerWaitsAndIsCarried,
		TestARestartKeepsItsPlaceAlthoughAnotherContainerWaits,
		TestAContainerWithARestartPolicyYieldsAtOnceOnlyIfAUserHasStoppedIt,
		TestASweepAndItsSuccessorRunWithoutAClientAndThroughTheLossOfALeader,
		TestAFailedJobIsRetriedUnlessAUserHasStoppedIt,
		TestAGangWaitsAsOneRunsOnItsOwnNetworkAndLeavesNothing,
		TestWhatIsDoneToOneMemberIsDoneToItsGang,
		TestSimulationOfPreemption,
		TestSimulationOfMoves,
		TestAContainerThatACancelledMoveHasPausedRunsWhenItsRemovedHostRejoins,
		TestTheCopyStartsWhenItsHostIsCutOffAndTheOldContainerStays,
	}
}

// With -short and without -run, only the quick tests run.
func TestMain(m *testing.M) {
	flag.Parse()
	if run := flag.Lookup("test.run").Value; testing.Short() && run.String() == "" {
		var names []string
		for _, test := range quickTests() {
			name := runtime.FuncForPC(reflect.ValueOf(test).Pointer()).Name()
			names = append(names, path.Ext(name)[1:])
		}
		run.Set("^(" + strings.Join(names, "|") + ")$") // any text is valid
	}
	m.Run()
}
