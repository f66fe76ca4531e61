package command

import (
	"context"
	"fmt"
	"regexp"
	"time"
)

// HintTime bounds the question whether a name that no container has is a job's.
const HintTime = time.Second

// missingContainer matches Docker's sentence, which all commands for containers pass on.
var missingContainer = regexp.MustCompile(`(?i)no such (?:container|object): ([\w.-]*\w)`)

// hintAtJob returns a further line for an error's text if that misses a container whose name a job has, or "".
func (a *App) hintAtJob(text string) string {
	missing := missingContainer.FindStringSubmatch(text)
	if missing == nil {
		return ""
	}
	cluster, ok := a.ConnectAgain()
	if !ok {
		return ""
	}
	ctx, cancel := context.WithTimeout(context.Background(), HintTime)
	defer cancel()
	job, err := cluster.Job(ctx, missing[1])
	if err != nil || len(job.Members) == 0 || job.Members[0].Name == missing[1] { // that member is lost
		return ""
	}
	next := fmt.Sprintf(`"ddocker jobs %s" lists them`, job.Name)
	verbs := map[string]string{"stop": "stop", "kill": "stop", "wait": "wait", "start": "retry --stopped"}
	if verb := verbs[a.Command]; verb != "" {
		next = fmt.Sprintf(`For the whole job, run "ddocker jobs %s %s"`, verb, job.Name)
	}
	return fmt.Sprintf("\n%s is a job. Name one of its members, such as %s. %s.", job.Name, job.Members[0].Name, next)
}
