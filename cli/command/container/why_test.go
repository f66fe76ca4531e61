package container_test

import (
	"net/http"
	"testing"

	"ddocker/cli/clitest"
)

func TestWhyAsksAboutTheGivenImage(t *testing.T) {
	g := clitest.NewAgent(t)
	g.Answers("POST /ddocker/why", http.StatusOK, `{"Wants":"1× GPU","Says":"It would run now."}`)
	g.Runs(t, "", "why", "--gpus", "1", "--image", "cuda:12.8").Wants(t, 0, "A new container wants 1× GPU. It would run now.\n")
	var asked struct{ Image string }
	if g.Body(t, "POST /ddocker/why", &asked); asked.Image != "cuda:12.8" {
		t.Errorf("asked about image %q", asked.Image)
	}
}
