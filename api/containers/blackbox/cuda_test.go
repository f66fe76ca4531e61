package blackbox

import (
	"fmt"
	"net/http"
	"testing"

	"ddocker/api/apitest"
	"ddocker/api/wire"
	"ddocker/protocol"
)

const hides = "would keep the container from using"

func askGPUs(request, fields string) string {
	return `{"Image":"busybox",` + fields + `,"HostConfig":{"DeviceRequests":[{` + request + `,"Capabilities":[["gpu"]]}]}}`
}

func cudaEnv(value string) string { return `"Env":["CUDA_VISIBLE_DEVICES=` + value + `"]` }

func TestACreateThatHidesAllItsGPUsIsRefused(t *testing.T) {
	const one, two, all = `"Count":1`, `"Count":2`, `"Count":-1`
	script := func(text string) string { return fmt.Sprintf(`"Cmd":["/bin/bash","-lc",%q]`, text) }
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.PlugGPUs()
		h := w.Hosts[0]
		for _, c := range []struct{ request, fields, words string }{
			{one, cudaEnv("1"), "counts them from 0, so this one is 0. Leave the variable out"},
			{one, cudaEnv("1,0"), hides},
			{one, cudaEnv(""), "means no GPU"},
			{one, cudaEnv("-1"), "means no GPU"},
			{one, cudaEnv("none"), hides},
			{two, cudaEnv("2,3"), "all its 2 GPUs"},
			{two, cudaEnv("0,0"), hides},
			{one + `,"Options":{"share":"2g"}`, cudaEnv("1"), hides},
			{`"DeviceIDs":["1"]`, cudaEnv("1"), hides},
			{one, cudaEnv("GPU-n1b"), "--gpus device=UUID"},
			{`"DeviceIDs":["GPU-n2"]`, cudaEnv("GPU-n1b"), hides},
			{all, cudaEnv("1"), "on host n2"},
			{one, `"Cmd":["env","A=b","CUDA_VISIBLE_DEVICES=1","python"]`, "out of the command"},
			{one, `"Entrypoint":["tini"],"Cmd":["CUDA_VISIBLE_DEVICES=1","python"]`, hides},
			{one, script("CUDA_VISIBLE_DEVICES=1 python x.py"), hides},
			{one, script("cd src && export CUDA_VISIBLE_DEVICES='2,3'; python x.py"), hides},
			{one, cudaEnv("1") + "," + script("echo $CUDA_VISIBLE_DEVICES"), hides},
		} {
			h.Want(http.StatusBadRequest, c.words, wire.Post, "/containers/create", askGPUs(c.request, c.fields))
		}

		for _, c := range [][2]string{
			{one, cudaEnv("0")},
			{one, cudaEnv("0,1,2,3")},
			{two, cudaEnv(" 1, 0")},
			{one, `"Env":["CUDA_VISIBLE_DEVICES=1","CUDA_VISIBLE_DEVICES"]`},
			{`"DeviceIDs":["GPU-n1b"]`, cudaEnv("GPU-n1b")},
			{all, cudaEnv("1") + `,"Labels":{"ddocker.node":"n1"}`},
			{one, cudaEnv("1") + "," + script("CUDA_VISIBLE_DEVICES=0 python x.py")},
			{one, script("CUDA_VISIBLE_DEVICES=$RANK python x.py")},
			{one, script("CUDA_VISIBLE_DEVICES=-1 python prepare.py && python train.py")},
		} {
			h.Want(http.StatusOK, "It would run now", wire.Post, "/ddocker/why", askGPUs(c[0], c[1]))
		}
		h.Create("cpu", `{"Image":"busybox",`+cudaEnv("")+`}`)
	})
}

func TestAnImageThatHidesAllGPUsIsRefusedUnlessItsValueIsReplaced(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.PlugGPUs()
		h := w.Hosts[0]
		box := h.Create("box", `{"Image":"busybox",`+cudaEnv("3")+`}`)
		h.Want(http.StatusCreated, "", wire.Post, "/commit?repo=old&container="+box, "")
		w.Settle()

		h.Want(http.StatusBadRequest, "The image sets it", wire.Post, "/containers/create", `{"Image":"old","HostConfig":{`+oneGPU+`}}`)
		h.Create("new", `{"Image":"old",`+cudaEnv("0")+`,"HostConfig":{`+oneGPU+`}}`)
	})
}

func TestAnExecOrANewSizeThatHidesAllGPUsIsRefused(t *testing.T) {
	apitest.InWorld(t, 2, func(w *apitest.World) {
		w.PlugGPUs()
		h := w.Hosts[1]
		h.Create("pair", askGPUs(`"Count":2`, cudaEnv("1")+`,"Cmd":["sleep","1000000"]`))
		h.Want(http.StatusNoContent, "", wire.Post, "/containers/pair/start", "")

		for value, status := range map[string]int{"2": http.StatusBadRequest, "GPU-n2": http.StatusBadRequest, "1": http.StatusCreated, "GPU-n1b": http.StatusCreated} {
			h.Want(status, "", wire.Post, "/containers/pair/exec", `{"Cmd":["true"],`+cudaEnv(value)+`}`)
		}
		h.Want(http.StatusBadRequest, "keeps its variables", wire.Post, protocol.FillPath(protocol.PathMove, "pair"), `{"GPUs":[{"Count":1}]}`)
	})
}
