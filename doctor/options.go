package doctor

// optionsWithoutRun suggests options_for_run to a lab that has additional_options and has not decided about it.
func optionsWithoutRun(c *Cluster) []complaint {
	if len(c.Settings.Options) == 0 || c.Settings.OptionsForRun != nil {
		return nil
	}
	return []complaint{{
		Note:    true,
		Problem: `"ddocker run" does not get the lab's additional_options, although "ddocker create" and "ddocker submit" do`,
		Advice: `add "options_for_run": true with "ddocker config edit". ` +
			`Scripts that use "ddocker run" then get these mounts and variables, too. To keep things as they are and hide this note, set it to false`,
	}}
}
