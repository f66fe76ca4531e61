package admission

import (
	"encoding/json"
	"flag"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ddocker/api/wire"
	"ddocker/settings"
)

var update = flag.Bool("update", false, "rewrite testdata/admit.txt")

// bodies returns the kinds of bodies that have rules.
func bodies() map[string]struct {
	shape wire.Shape
	rules map[string]Admission
} {
	type body = struct {
		shape wire.Shape
		rules map[string]Admission
	}
	return map[string]body{
		"create":  {wire.CreateShape(), CreateRules()},
		"update":  {wire.UpdateShape(), ResourceRules()},
		"commit":  {wire.CommitShape(), ConfigRules()},
		"exec":    {wire.ExecShape(), ExecRules()},
		"volume":  {wire.VolumeShape(), VolumeRules()},
		"network": {wire.NetworkShape(), NetworkRules()},
		"connect": {wire.ConnectShape(), ConnectRules()},
	}
}

// Each field that Docker knows must have a decision in testdata/admit.txt: it is free, for admins,
// or allowed by a word of the settings. A field that a new version of Docker's API adds fails this
// test.
func TestEveryFieldThatDockerKnowsIsDecided(t *testing.T) {
	var lines []string
	valid := strings.NewReplacer(`"PathOnHost":"x"`, `"PathOnHost":"/dev/x"`, `"DeviceCgroupRules":["x"]`, `"DeviceCgroupRules":["c 1:3 r"]`)
	for of, b := range bodies() {
		for path, body := range samples(b.shape) {
			lines = append(lines, of+" "+path+": "+decision((&Gate{User: "bob"}).AdmitFields(b.rules, "", []byte(valid.Replace(body)))))
		}
	}
	slices.Sort(lines)
	got := strings.Join(lines, "\n") + "\n"
	if *update {
		if err := os.WriteFile("testdata/admit.txt", []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile("testdata/admit.txt")
	if err != nil {
		t.Fatal(err)
	}
	known := strings.Split(string(want), "\n")
	for _, line := range lines {
		if !slices.Contains(known, line) {
			t.Errorf("not decided: %s", line)
		}
	}
	if len(known) != len(lines)+1 {
		t.Errorf("testdata/admit.txt has %d fields, Docker has %d", len(known)-1, len(lines))
	}
}

func decision(err error) string {
	switch {
	case err == nil:
		return "free"
	case strings.Contains(err.Error(), "only admins may"):
		return "for admins"
	}
	if m := regexp.MustCompile(`with "([a-z-]+)`).FindStringSubmatch(err.Error()); m != nil {
		return "by " + m[1]
	}
	return err.Error()
}

// samples returns a body for each field of the shape, by the field's path.
func samples(s wire.Shape) map[string]string {
	found := map[string]string{}
	for _, f := range s.Plain().Fields() {
		for path, value := range samplesOf(f.Kinds) {
			found[strings.TrimSuffix(f.Name+"."+path, ".")] = `{"` + f.Name + `":` + value + `}`
		}
	}
	return found
}

// samplesOf returns values with one field set in each, by that field's path.
func samplesOf(kinds wire.Shape) map[string]string {
	plain, found := kinds.Plain(), map[string]string{}
	switch {
	case len(plain) == 0: // decodes its own JSON: a string, or a list of strings
		found[""] = `"7"`
	case plain.Have(reflect.Struct):
		return samples(plain)
	case plain.Have(reflect.Map):
		for path, value := range samplesOf(plain.Elements(reflect.Map)) {
			found[path] = `{"key":` + value + `}`
		}
	case plain.Have(reflect.Slice):
		for path, value := range samplesOf(plain.Elements(reflect.Slice)) {
			found[path] = `[` + value + `]`
		}
	case plain.Have(reflect.Bool):
		found[""] = "true"
	case plain.Have(reflect.String):
		found[""] = `"x"`
	case plain.Have(reflect.Array):
		found[""] = "[7,7]"
	default:
		found[""] = "2000"
	}
	if len(found) == 0 { // a struct without fields
		found[""] = `"7"`
	}
	return found
}

// saying returns bob's gate under these settings.
func saying(t *testing.T, info string) *Gate {
	t.Helper()
	f, err := settings.Parse("i", []byte(info))
	if err != nil {
		t.Fatal(err)
	}
	return &Gate{User: "bob", Settings: f.Settings}
}

func TestUsersMaySayWhatConcernsThemselves(t *testing.T) {
	g := saying(t, `{"bind_roots":["/home/{user}","/data/sets"]}`)
	for _, host := range []string{
		`{}`, `null`, `{"Privileged":false,"CapAdd":null,"Devices":[],"CgroupParent":"","SecurityOpt":null,"MaskedPaths":null,"OomScoreAdj":0,"UTSMode":"","Runtime":""}`,
		`{"Binds":["/home/bob:/home/bob","/data/sets/a:/a:ro,rslave","data:/x","/anonymous"]}`,
		`{"Mounts":[{"Type":"bind","Source":"/home/bob/x","Target":"/x","BindOptions":{"Propagation":"rprivate"}},{"Type":"volume","Source":"data","Target":"/y"},{"Type":"tmpfs","Target":"/z"}]}`,
		`{"CapAdd":["CHOWN","cap_net_raw"],"CapDrop":["ALL"],"SecurityOpt":["no-new-privileges:true"]}`,
		`{"NetworkMode":"none","IpcMode":"shareable","CgroupnsMode":"private","PidMode":"container:a","UsernsMode":""}`,
		`{"Memory":1000,"MemorySwap":2000,"NanoCpus":5,"CpuShares":1024,"Ulimits":[{"Name":"nofile","Soft":9,"Hard":9}]}`,
		`{"LogConfig":{"Type":"json-file","Config":{"max-size":"1m"}},"RestartPolicy":{"Name":"always"},"Runtime":"nvidia"}`,
		`{"MemorySwappiness":-1,"PidsLimit":-1,"ShmSize":8,"Init":true,"StorageOpt":{"size":"1g"},"ConsoleSize":[24,80]}`,
	} {
		if err := g.AdmitFields(CreateRules(), "", []byte(`{"Image":"i","HostConfig":`+host+`}`)); err != nil {
			t.Errorf("%s: %v", host, err)
		}
	}
}

// overreach is a part of a HostConfig that is not allowed for ordinary users, the words of its refusal, and the word
// by which an administrator allows it.
type overreach struct{ host, field, word string }

func overreaches(t *testing.T) (all []overreach) {
	t.Helper()
	text, err := os.ReadFile("testdata/overreaches.tsv")
	if err != nil {
		t.Fatal(err)
	}

	for line := range strings.Lines(string(text)) {
		host, rest, _ := strings.Cut(strings.TrimSpace(line), "\t")
		field, word, _ := strings.Cut(rest, "\t")
		all = append(all, overreach{host, field, word})
	}
	return all
}

// The refusal names the field. Where the settings allow the word, there is none. What has no word
// is always refused.
func TestUsersMayNotSayWhatConcernsOthers(t *testing.T) {
	for _, c := range overreaches(t) {
		body := []byte(`{"Image":"i","HostConfig":{` + c.host + `}}`)
		err := saying(t, `{}`).AdmitFields(CreateRules(), "", body)
		if err == nil || !strings.Contains(err.Error(), c.field) || c.word != "" && !strings.Contains(err.Error(), `"allow" of the settings`) {
			t.Errorf("%s: %v", c.host, err)
		}
		if c.word == "" {
			continue
		}
		if err := saying(t, `{"allow":["`+c.word+`"]}`).AdmitFields(CreateRules(), "", body); err != nil {
			t.Errorf("%s, where %q is allowed: %v", c.host, c.word, err)
		}
		other := `{"allow":["build","cap-add=SYS_TIME","device=/dev/kvm","sysctl=a","security-opt=a","runtime=a","log-driver=gelf","volume-driver=a"]}`
		if err := saying(t, other).AdmitFields(CreateRules(), "", body); err == nil {
			t.Errorf("%s is admitted where only others are allowed", c.host)
		}
	}
}

func TestEveryWordOfTheSettingsAllowsSomething(t *testing.T) {
	text, err := os.ReadFile("testdata/admit.txt")
	if err != nil {
		t.Fatal(err)
	}
	used := []string{settings.AllowBuild, settings.AllowRDMA} // tested with the builds, and with the jobs in api/containers
	for _, line := range strings.Split(string(text), "\n") {
		_, word, _ := strings.Cut(line, ": by ")
		used = append(used, word)
	}
	for _, c := range overreaches(t) {
		word, _, _ := strings.Cut(c.word, "=")
		used = append(used, word)
	}
	for _, word := range settings.Allowances() {
		if !slices.Contains(used, word) {
			t.Errorf("%q allows nothing", word)
		}
	}
}

func TestPathsAreTakenAsTheyAreWritten(t *testing.T) {
	g := saying(t, `{"bind_roots":["/home/{user}","/data/sets"]}`)
	for source, ok := range map[string]bool{
		"/home/bob": true, "/home/bob/": true, "/home/bob/a b": true, "/home//bob/./x": true, "/data/sets/x": true,
		"/home": false, "/": false, "/home/bobby": false, "/home/alice": false, "/data": false, "/data/setsx": false,
		"/home/bob/../alice": false, "/home/bob/x/../y": false, "": false, "home/bob": false, "/proc/1/root": false,
	} {
		if err := g.below(source); ok != (err == nil) {
			t.Errorf("%q: %v", source, err)
		}
	}
	if err := (&Gate{User: "a/..", Settings: g.Settings}).below("/home/a"); err == nil {
		t.Error("a user's name with .. has a root")
	}
}

// FuzzAdmission decodes what the rules admit as engines do, with both of Docker's types, and checks
// it without the rules.
func FuzzAdmission(f *testing.F) {
	for _, seed := range []string{
		`{"Image":"a","HostConfig":{"Privileged":true}}`, `{"hostconfig":{"privileged":true}}`, `{"HostConfig":{"Binds":["/home/bob:/x","/:/y"]}}`,
		`{"HostConfig":{"Mounts":[{"Type":"bind","Source":"/home/bob/../x","Target":"/x"}],"CapAdd":["ALL"],"MaskedPaths":[]}}`,
		`{"HostConfig":{"PidMode":"host","IpcMode":"container:a","Devices":[{"PathOnHost":"/dev/sda"}]},"NetworkingConfig":{"EndpointsConfig":{"host":{}}}}`,
		`{"HostConfig":{"SecurityOpt":["no-new-privileges"],"Ulimits":[{"Name":"rtprio"}],"Memory":1,"MemorySwap":-1}}`,
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		fields, err := wire.CreateShape().Read(body)
		if err != nil {
			return
		}
		g := &Gate{User: "bob", Settings: settings.Settings{BindRoots: []string{"/home/{user}"}}}
		if g.AdmitFields(CreateRules(), "", wire.Raw(fields)) != nil {
			return
		}
		for _, as := range []dangerous{new(oldBody), new(newBody)} {
			if json.Unmarshal(wire.Raw(fields), as) != nil {
				continue // the engine refuses it
			}
			if why := as.danger(); why != "" {
				t.Errorf("%s is admitted with %s", wire.Raw(fields), why)
			}
		}
	})
}
