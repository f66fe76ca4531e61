package blackbox

import (
	"net/http"
	"slices"
	"testing"
	"time"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/consensus/ledger"
	"ddocker/protocol"
	"ddocker/settings"
)

func TestACopyHasTheSizeOfAMemberAndLeavesNoImage(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.SetLimits(settings.Limit{GPUs: new(8.0)})
		w.Led.Store(true)
		w.As("carol", ledger.Member)
		holder, asked := w.Hosts[0], w.Hosts[1]
		body := apitest.BodyWithGPUs(1, `,"ddocker.job":"fit","ddocker.spare":"","ddocker.secrets":"TOKEN"`, `,"NanoCpus":1000000000,"Memory":1073741824`)
		holder.Create("fit", `{"Env":["TOKEN=hf_marked-value"],"User":"7",`+body[1:])
		time.Sleep(time.Second)
		debug := func(status int, words, name, size string) {
			t.Helper()
			asked.Want(status, words, wire.Post, protocol.FillPath(protocol.PathDebug, "fit")+"?name="+name, size)
		}
		debug(http.StatusConflict, "ddocker exec fit", "early", "{}")
		holder.Twin.Exit("fit", 3)
		w.Settle()
		member := w.Placement("fit")
		images, _ := holder.Docker.ImageNames(w.Context())

		debug(http.StatusCreated, "", "same", "{}")
		same := w.Placement("same")
		if same.Job != nil || same.Spare || same.Node != member.Node || !slices.Equal(same.Request.GPUs, member.Request.GPUs) || same.Request.MilliCPU != 1000 || same.Request.Memory != 1<<30 {
			t.Errorf("the copy is %+v", same)
		}
		for _, words := range []string{`"TOKEN=hf_marked-value"`, `"User":"7"`, `"ddocker.job":""`, `"ddocker.secrets":"TOKEN"`, `"AutoRemove":true`, `"StdinOnce":true`} {
			asked.Want(http.StatusOK, words, wire.Get, "/containers/same/json", "")
		}
		debug(http.StatusServiceUnavailable, "GPU", "large", `{"gpus":[{"count":9}]}`)
		debug(http.StatusCreated, "", "bare", `{"gpus":[{}],"nanoCpus":0,"memory":0}`)
		if r := w.Placement("bare").Request; len(r.GPUs) > 0 || r.MilliCPU+r.Memory > 0 {
			t.Errorf("a copy without resources asks for %+v", r)
		}
		asked.Want(http.StatusNoContent, "", wire.Post, "/containers/same/start", "")
		if after, err := holder.Docker.ImageNames(w.Context()); len(after) != len(images) || err != nil {
			t.Errorf("the images were %v, and are %v, %v", images, after, err)
		}
		if now := w.Placement("fit"); now.Container != member.Container || now.Run != member.Run || !now.Rests() || now.End.Code != 3 {
			t.Errorf("the member has container %s, run %d and the end %+v", now.Container, now.Run, now.End)
		}
	})
}
