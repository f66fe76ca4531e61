package request

import (
	"encoding/json"
	"fmt"
	"strings"

	"ddocker/machine/engine"
	"ddocker/protocol"
)

// CheckSecrets refuses a label of secrets that has more than names. Every user can read labels, so the
// error does not repeat it.
func (spec *Spec) CheckSecrets() error {
	label := spec.Labels[protocol.LabelSecrets]
	if strings.ContainsAny(label, `=;"'[]`) || len(engine.SecretNames(label)) > engine.MaxSecrets {
		return fmt.Errorf("label %s takes only names of variables, at most %d, such as HF_TOKEN,WANDB_API_KEY: give their values with -e", protocol.LabelSecrets, engine.MaxSecrets)
	}
	return nil
}

// CheckEnv refuses the variables in the body of a create or an exec with which no process can start. The errors of
// engines would repeat their values, in the audit log and in the container's state.
func CheckEnv(body map[string]json.RawMessage) error {
	var env []string
	if err := DecodeField(body, "Env", &env); err != nil {
		return err
	}
	for i, variable := range env {
		switch {
		case strings.HasPrefix(variable, "="):
			return fmt.Errorf("invalid environment variable: number %d has no name: write NAME=VALUE", i+1)
		case strings.ContainsRune(variable, 0):
			return fmt.Errorf("invalid environment variable: number %d contains a null byte: if it is from a file, save that as UTF-8", i+1)
		}
	}
	return nil
}
