package container_test

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"ddocker/cli/clitest"
	"ddocker/protocol"
)

func TestPsDrawsTheSeedsTable(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /containers/json", http.StatusOK, clitest.ThreeContainers)
	g.Runs(t, "", "ps", "-a").Wants(t, 0, ""+
		"NAME   PORT                       IMAGE                 CREATED             HOST        TYPE              RUNNING\n"+
		"abc    0.0.0.0:25000->25000/tcp   python3_cuda:latest   20-05-29T15:35:39   jsik-serv   12 cpus,64g mem   True\n"+
		"def    0.0.0.0:8080->80/tcp       ubuntu:latest         20-05-29T15:35:39   h2                            False\n"+
		"ghi                               ubuntu:latest         20-05-29T15:35:39   h3          12 cpus,64g mem   unreachable\n")
}

func TestPsOfAClusterWithGPUsSaysWhoHasThem(t *testing.T) {
	g := clitest.NewAgent(t)
	g.HandleFunc("GET /containers/json", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Ddocker-Gpus", "3")
		w.Write([]byte(`[{"Id":"01","Names":["/abc"],"Image":"i","Created":1590766539,"State":"running",
		  "Ddocker":{"Node":"h1","Type":"2 TITAN Xp","Owner":"alice","GPUs":[{"UUID":"GPU-1","Index":"0","Utilization":87},{"UUID":"GPU-2","Index":"1","Utilization":0}]}},
		 {"Id":"02","Names":["/def"],"Image":"i","Created":1590766539,"State":"running","Ddocker":{"Node":"h2","Type":"1 gpus","Owner":"bob","GPUs":[{"UUID":"GPU-3","Index":"0:1"}]}},
		 {"Id":"03","Names":["/ghi"],"Image":"i","Created":1590766539,"State":"exited","Ddocker":{"Node":"h2","Type":"-"}}]`))
	})
	g.Runs(t, "", "ps").Wants(t, 0, ""+
		"NAME   PORT   IMAGE   CREATED             HOST   TYPE         RUNNING   USER    GPU   UTIL\n"+
		"abc           i       20-05-29T15:35:39   h1     2 TITAN Xp   True      alice   0,1   87%,0%\n"+
		"def           i       20-05-29T15:35:39   h2     1 gpus       True      bob     0:1   -\n"+
		"ghi           i       20-05-29T15:35:39   h2     -            False     -       -     -\n")
	g.Runs(t, "", "ps", "--format", "{{.User}} {{.GPU}} {{.GPUs}} {{.Util}}").Wants(t, 0, "alice 0,1 GPU-1,GPU-2 87%,0%\nbob 0:1 GPU-3 -\n- - - -\n")
	g.Runs(t, "", "ps", "-q").Wants(t, 0, "01\n02\n03\n")
}

func TestPsSaysWhatAnOldContainerIs(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /containers/json", http.StatusOK, `[{"Id":"01","Names":["/db-on-h2"],"State":"exited","Ddocker":{"Node":"h2","Old":true}}]`)
	g.Runs(t, "", "ps", "-a", "--format", "{{.Note}}").Wants(t, 0, "given up or replaced, keeps its files\n")
}

func TestPsPrintsAConditionThatItDoesNotKnow(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /containers/json", http.StatusOK, `[{"Id":"01","Names":["/db"],"Ddocker":{"MovesTo":"h2",
		"Conditions":[{"Code":"moving","Text":"moving to host h2"},{"Code":"hot","Text":"its host is too hot"}]}}]`)
	g.Runs(t, "", "ps", "-a", "--format", "{{.Note}}").Wants(t, 0, "moving to h2, its host is too hot\n")
}

func TestPsShowsWhatTheFormatAsksFor(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /containers/json", http.StatusOK, clitest.ThreeContainers)
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"-q"}, "0123456789ab\n1123456789ab\n2123456789ab\n"},
		{[]string{"-q", "--no-trunc"}, "0123456789abcdef0123456789abcdef\n1123456789abcdef0123456789abcdef\n2123456789abcdef0123456789abcdef\n"},
		{[]string{"--format", "{{.Names}} {{.Host}} {{.Running}} {{.Owner}}"}, "abc jsik-serv True alice\ndef h2 False \nghi h3 unreachable \n"},
		{[]string{"--format", `table {{.ID}}\t{{.Label "team"}}`}, "CONTAINER ID   team\n0123456789ab   vision\n1123456789ab   \n2123456789ab   \n"},
		{[]string{"--format", "{{json .Labels}}"}, "\"ddocker.node=jsik-serv,team=vision\"\n\"ddocker.node=h2\"\n\"\"\n"},
	} {
		g.Runs(t, "", append([]string{"ps"}, c.args...)...).Wants(t, 0, c.want)
	}
	g.Runs(t, "", "ps", "--format", "{{.Nope}}").Wants(t, 1, "", "Error: apply --format")
	g.Runs(t, "", "ps", "--format", "{{").Wants(t, 64, "", "Error: understand --format")
}

func TestPsPassesItsSelectionOn(t *testing.T) {
	for _, c := range []struct {
		args []string
		want url.Values
	}{
		{nil, url.Values{}},
		{[]string{"--all"}, url.Values{"all": {"1"}}},
		{[]string{"-n", "3"}, url.Values{"limit": {"3"}}},
		{[]string{"-l"}, url.Values{"limit": {"1"}}},
		{[]string{"--format", "{{.Size}}"}, url.Values{"size": {"1"}}},
		{[]string{"-f", "name=a", "-f", "Label=x=y"}, url.Values{"filters": {`{"label":{"x=y":true},"name":{"a":true}}`}}},
	} {
		g := clitest.NewAgent(t)
		g.Answers("GET /containers/json", http.StatusOK, "[]")
		if r := g.Runs(t, "", append([]string{"ps"}, c.args...)...); r.Code != 0 {
			t.Errorf("ps %q: %s", c.args, r.Stderr)
		}
		want := "GET /containers/json"
		if len(c.want) > 0 {
			want += "?" + c.want.Encode()
		}
		if !g.Received(want) {
			t.Errorf("ps %q asked %q, want %s", c.args, g.Asked, want)
		}
	}
	clitest.NewAgent(t).Runs(t, "", "ps", "-f", "name").Wants(t, 125, "", `Error: invalid filter "name"`)
}

func TestImagesHasOneRowForEveryName(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /images/json", http.StatusOK, `[
	 {"Id":"sha256:0123456789abcdef","RepoTags":["ubuntu:latest","reg:5000/ubuntu:20.04"],"Created":1,"Size":72900000,"Ddocker":{"Hosts":["h1","h2"],"Owners":{"ubuntu:latest":"alice"},"Replicas":2}},
	 {"Id":"sha256:1123456789abcdef","RepoTags":[],"Created":1,"Size":5,"Ddocker":{"Hosts":["h3"]}}]`)
	g.Runs(t, "", "images", "--format", `table {{.Repository}}\t{{.Tag}}\t{{.ID}}\t{{.Size}}\t{{.Hosts}}`).Wants(t, 0, ""+
		"REPOSITORY        TAG       IMAGE ID       SIZE      HOSTS\n"+
		"ubuntu            latest    0123456789ab   72.9MB    h1, h2\n"+
		"reg:5000/ubuntu   20.04     0123456789ab   72.9MB    h1, h2\n"+
		"<none>            <none>    1123456789ab   5B        h3\n")
	g.Runs(t, "", "images", "-q", "--no-trunc").Wants(t, 0,
		"sha256:0123456789abcdef\nsha256:0123456789abcdef\nsha256:1123456789abcdef\n")
	if r := g.Runs(t, "", "images", "-a", "ubuntu"); r.Code != 0 || !g.Received("GET /images/json?"+
		url.Values{"all": {"1"}, protocol.QueryArchivedCode: {"1"}, "filters": {`{"reference":{"ubuntu":true}}`}}.Encode()) {
		t.Errorf("images -a ubuntu asked %q: %s", g.Asked, r.Stderr)
	}
}

func TestPsSaysWhoseContainersAreWhereTheyAreSeveralUsers(t *testing.T) {
	const alices = `{"Id":"01","Names":["/abc"],"Image":"i","Created":1590766539,"State":"running","Ddocker":{"Node":"h1","Type":"-","Owner":"alice"}}`
	const bobs = `{"Id":"02","Names":["/def"],"Image":"i","Created":1590766539,"State":"running","Ddocker":{"Node":"h2","Type":"-","Owner":"bob"}}`
	const unmanagedContainer = `{"Id":"03","Names":["/ghi"],"Image":"i","Created":1590766539,"State":"exited","Ddocker":{"Node":"h2","Type":"-"}}`
	for list, header := range map[string]string{
		alices + "," + unmanagedContainer:              "NAME   PORT   IMAGE   CREATED             HOST   TYPE   RUNNING\n",
		alices + "," + bobs + "," + unmanagedContainer: "NAME   PORT   IMAGE   CREATED             HOST   TYPE   RUNNING   USER\n",
	} {
		g := clitest.NewAgent(t)
		g.Answers("GET /containers/json", http.StatusOK, "["+list+"]")
		if got := g.Runs(t, "", "ps").Stdout; !strings.HasPrefix(got, header) {
			t.Errorf("got\n%s\nwant\n%s", got, header)
		}
	}
}

func TestPsShowsSizes(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("GET /containers/json", http.StatusOK, `[{"Names":["/nb"],"SizeRw":2500000}]`)
	clitest.WantWords(t, g.Runs(t, "", "ps", "--size").Stdout, "SIZE", "2.5MB")
	clitest.WantWords(t, g.ShowsOnTerminal(t, "ps", "-s"), "SIZE", "2.5MB")
	clitest.WantWords(t, fmt.Sprint(g.Asked), "size=1")
}
