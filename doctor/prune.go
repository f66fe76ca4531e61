package doctor

// unconfinedPrunes suggests admin_prune to a lab that has not decided about it.
func unconfinedPrunes(c *Cluster) []complaint {
	if c.Settings.AdminPrune != "" {
		return nil
	}
	return []complaint{{
		Note:    true,
		Problem: `an administrator's prune also removes the stopped containers and unused volumes of all other users`,
		Advice: `add "admin_prune": "own" with "ddocker config edit". ` +
			`Such a prune then needs --all-users. To keep things as they are and hide this note, set it to "all"`,
	}}
}
