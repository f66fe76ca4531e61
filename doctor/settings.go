package doctor

import (
	"fmt"

	"ddocker/protocol"
	"ddocker/protocol/advice"
)

// SettingsEdit is an edit of the file that an agent is started with. Only a new cluster takes its settings from there.
type SettingsEdit struct {
	File string
	// Mistake says why the file cannot be used. The fields are unknown then.
	Mistake string
	// Fields were edited, and differ in the cluster. Stale differ too, although they were not edited.
	Fields, Stale []string
}

// Explain returns the problem and its remedy.
func (e *SettingsEdit) Explain() protocol.Complaint {
	apply := "ddocker config apply " + advice.Shell(e.File)
	if e.Mistake != "" {
		return complaint{
			Problem: fmt.Sprintf("its settings file %s cannot be used: %s", e.File, e.Mistake),
			Advice:  fmt.Sprintf(`repair the file; an edit takes effect only with "%s"`, apply),
		}
	}

	problem := fmt.Sprintf("the edit of %s in %s has no effect: an agent applies that file only to a new cluster", some(e.Fields), e.File)
	if len(e.Stale) > 0 {
		return complaint{
			Problem: problem, Command: "ddocker config edit",
			Advice: fmt.Sprintf(`make the same change there, or undo the edit; "%s" would also replace the cluster's %s`, apply, some(e.Stale)),
		}
	}
	return complaint{Problem: problem, Command: apply, Advice: "or undo the edit"}
}

func unappliedSettings(f *Facts) []complaint {
	if f.SettingsEdit == nil {
		return nil
	}
	return []complaint{f.SettingsEdit.Explain()}
}

// unmetSettings reports the settings that no host can satisfy. A single type only gets a note, because its host may join later.
func unmetSettings(c *Cluster) (found []complaint) {
	const advice = `change the setting with "ddocker config set NAME VALUE", or add a host that satisfies it`
	for _, problem := range c.BlockingSettings {
		found = append(found, complaint{Problem: problem, Advice: advice})
	}
	for _, problem := range c.UnmetSettings {
		found = append(found, complaint{Note: true, Problem: problem, Advice: advice})
	}
	for _, tie := range c.OptionTies {
		found = append(found, complaint{Note: true, Problem: tie.Problem, Advice: tie.Advice})
	}
	return found
}
