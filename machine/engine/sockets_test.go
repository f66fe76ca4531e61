package engine_test

import (
	"errors"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"ddocker/machine/engine"
)

func TestRenewSocketAsksBeforeAStart(t *testing.T) {
	path := filepath.Join(t.TempDir(), "sock")
	l, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	var isStarted atomic.Bool
	server := http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Api-Version", "1.44")
		switch {
		case strings.HasSuffix(r.URL.Path, "/containers/json"):
			io.WriteString(w, `[{"Id":"box","Mounts":[{"Type":"bind","Source":"/missing.sock"}]}]`)
		case strings.HasSuffix(r.URL.Path, "/box/json"):
			io.WriteString(w, `{"State":{"Error":"mount /missing.sock"},"HostConfig":{"RestartPolicy":{"Name":"always"}}}`)
		case strings.HasSuffix(r.URL.Path, "/box/start"):
			isStarted.Store(true)
		default:
			io.WriteString(w, `{"ApiVersion":"1.44","MinAPIVersion":"1.24"}`)
		}
	})}
	go func() { _ = server.Serve(l) }() // it ends with the test
	defer server.Close()

	e, err := engine.New(engine.Config{Host: "unix://" + path})
	if err != nil {
		t.Fatal(err)
	}
	defer e.Close()

	for _, refusal := range []error{errors.New("its owner was removed"), nil} {
		err := e.RenewSocket(t.Context(), "/missing.sock", func(string) error { return refusal })
		if !errors.Is(err, refusal) || isStarted.Load() != (refusal == nil) {
			t.Errorf("after the answer %v: started is %v, and the error is %v", refusal, isStarted.Load(), err)
		}
	}
}
