package protocol_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"ddocker/protocol"
	"ddocker/settings"
)

var update = flag.Bool("update", false, "write the files in testdata")

// all has a value of each struct type of the package.
var all = []any{
	protocol.Account{},
	protocol.Resources{},
	protocol.UserLimits{},
	protocol.AddedKey{},
	protocol.Arrival{},
	protocol.AuditEntry{},
	protocol.Bars{},
	protocol.Belonging{},
	protocol.Blocked{},
	protocol.ClientPath{},
	protocol.Remedy{},
	protocol.CardHolder{},
	protocol.GPUProcess{},
	protocol.GPUShare{},
	protocol.CardShares{},
	protocol.ExactGPUs{},
	protocol.GPUReading{},
	protocol.GPU{},
	protocol.Checks{},
	protocol.GPUStep{},
	protocol.HostReport{},
	protocol.NVMLAnswer{},
	protocol.CodeImage{}, protocol.Environment{}, protocol.NewEnvironment{}, protocol.EarlierEnvironment{}, protocol.SubmittedImage{},
	protocol.SentFile{},
	protocol.Complaint{},
	protocol.Condition{},
	protocol.ContainerExtra{},
	protocol.Size{},
	protocol.DataRequest{},
	protocol.Dataset{},
	protocol.DatasetContent{},
	protocol.DatasetEvent{},
	protocol.DatasetRef{},
	protocol.DatasetPrune{},
	protocol.DatasetRemoval{},
	protocol.DatasetSharingChange{},
	protocol.Fetch{},
	protocol.KnownFile{},
	protocol.JobInput{},
	protocol.JobOutput{},
	protocol.Departure{},
	protocol.ObjectFacts{},
	protocol.VolumeMove{},
	protocol.AwayVolume{},
	protocol.VolumeMoveRequest{},
	protocol.DiskItem{},
	protocol.DiskRow{},
	protocol.DiskSpace{},
	protocol.Disks{},
	protocol.HostDisk{},
	protocol.DrainOrder{},
	protocol.Evacuation{},
	protocol.EvacuatedBackup{},
	protocol.Evacuee{},
	protocol.DrainedVote{},
	protocol.DrainedGPU{},
	protocol.Eviction{},
	protocol.Explanation{},
	protocol.FailedOver{},
	protocol.Failover{},
	protocol.GrantedGPU{},
	protocol.HostMessage{},
	protocol.HostReason{},
	protocol.ImageExtra{},
	protocol.ImageSharing{},
	protocol.Omitted{},
	protocol.InWay{},
	protocol.Job{},
	protocol.Keys{},
	protocol.ListeningPort{},
	protocol.LogRow{},
	protocol.Login{},
	protocol.Member{},
	protocol.MissingUsage{},
	protocol.NewToken{},
	protocol.NodeGPU{},
	protocol.NodeDetail{},
	protocol.NodeKeys{},
	protocol.Node{},
	protocol.NowGPU{},
	protocol.NowContainer{},
	protocol.NowHost{},
	protocol.Now{},
	protocol.PlacedContainer{},
	protocol.Progress{},
	protocol.PruneExtra{},
	protocol.RaftServer{},
	protocol.Raft{},
	protocol.RestoredPart{},
	protocol.Restore{},
	protocol.Rotation{},
	protocol.SSHHost{},
	protocol.ServiceType{},
	protocol.SettingChange{}, protocol.SettingEdit{},
	protocol.SessionLogin{},
	protocol.Settings{},
	protocol.Things{},
	protocol.Thing{},
	protocol.Token{},
	protocol.UsageGroup{},
	protocol.UsageRow{},
	protocol.Usage{},
	protocol.UserKey{},
	protocol.User{},
	protocol.Votes{},
	protocol.Waiting{},
	protocol.Activity{},
	protocol.Leaver{},
	protocol.Notice{},
	protocol.Prunable{},
	protocol.Prune{},
	protocol.PrunePreview{},
	protocol.PlannedRequest{},
	protocol.Plan{},
	protocol.Effect{},
	protocol.Prospect{},
	protocol.Standing{},
	protocol.Stop{},
	protocol.Touched{},
	protocol.Trial{},
	protocol.Backup{},
	protocol.Copy{},
	protocol.Omission{},
	protocol.At{},
	protocol.RestoreOffer{},
	protocol.VolumeRestore{},
	protocol.RestoredVolume{},
	protocol.ListedBackup{},
	protocol.GPURequest{},
	protocol.MovePlan{},
	protocol.MoveRequest{},
	protocol.JobUpdated{},
	protocol.DataUpdated{},
	protocol.DatasetFile{},
	protocol.MountedInput{},
	protocol.MemberRun{}, protocol.RunResources{}, protocol.Attempt{}, protocol.Submission{}, protocol.Flag{}, protocol.Place{},
	protocol.Record{},
	protocol.RecordInput{},
	protocol.MemberConfig{},
	protocol.RenamedJob{},
	protocol.JobSharing{},
	protocol.Metric{},
	protocol.RemovedMember{},
	protocol.JobQuery{},
	protocol.NextJob{},
	protocol.RunLimit{},
	protocol.Move{},
	protocol.NamedGPU{},
}

// fill gives every field a value that is not left out.
func fill(v reflect.Value) {
	switch v.Kind() {
	case reflect.Struct:
		if at, ok := v.Addr().Interface().(*time.Time); ok {
			*at = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
			return
		}
		if prefix, ok := v.Addr().Interface().(*netip.Prefix); ok {
			*prefix = netip.MustParsePrefix("10.0.0.0/8")
			return
		}
		for i := range v.NumField() {
			fill(v.Field(i))
		}
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem())
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0))
	case reflect.Map:
		key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		fill(key)
		fill(value)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(key, value)
	case reflect.String:
		v.SetString("a")
	case reflect.Bool:
		v.SetBool(true)
	default:
		v.Set(reflect.ValueOf(1.5).Convert(v.Type()))
	}
}

func encode(t *testing.T, value any) string {
	text, err := json.Marshal(value)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func compare(t *testing.T, name, got string) {
	file := filepath.Join("testdata", name)
	if *update {
		if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if want, _ := os.ReadFile(file); got != string(want) {
		t.Errorf("%s has changed. Scripts and stored data may rely on what it had; if the change is meant, run \"go test ./protocol -update\".\ngot  %swant %s", file, got, want)
	}
}

// inspectSource visits the nodes of the package's own files.
func inspectSource(t *testing.T, visit func(ast.Node)) {
	names, _ := filepath.Glob("*.go") // the pattern is valid
	for _, name := range slices.DeleteFunc(names, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for n := range ast.Preorder(file) {
			visit(n)
		}
	}
}

// A type's file has its JSON with all fields set, and with none.
func TestTypesKeepTheirJSON(t *testing.T) {
	listed := map[string]bool{}
	for _, zero := range all {
		full := reflect.New(reflect.TypeOf(zero)).Elem()
		fill(full)
		listed[full.Type().Name()] = true
		compare(t, full.Type().Name()+".json", fmt.Sprintf("[\n%s,\n%s\n]\n", encode(t, full.Interface()), encode(t, zero)))
	}
	inspectSource(t, func(n ast.Node) {
		if spec, ok := n.(*ast.TypeSpec); ok && !listed[spec.Name.Name] {
			if _, isStruct := spec.Type.(*ast.StructType); isStruct {
				t.Errorf("add %s to the variable all, and run \"go test ./protocol -update\"", spec.Name)
			}
		}
	})
}

func TestConstantsKeepTheirValues(t *testing.T) {
	var lines []string
	inspectSource(t, func(n ast.Node) {
		if spec, ok := n.(*ast.ValueSpec); ok && len(spec.Values) == 1 {
			if value, ok := spec.Values[0].(*ast.BasicLit); ok {
				lines = append(lines, spec.Names[0].Name+" "+value.Value+"\n")
			}
		}
	})
	slices.Sort(lines)
	compare(t, "constants.txt", strings.Join(lines, ""))
}

// The agent answers with the settings as the log stores them.
func TestClientsReadTheStoredSettings(t *testing.T) {
	var stored settings.Settings
	var got, want protocol.Settings
	fill(reflect.ValueOf(&stored).Elem())
	fill(reflect.ValueOf(&want.Types).Elem())
	if err := json.Unmarshal([]byte(encode(t, stored)), &got); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}
