package doctor

// unmetSettings reports the settings that no host can satisfy. A single type only gets a note, because its host may join later.
func unmetSettings(c *Cluster) (found []complaint) {
	const advice = `change the setting with "ddocker config edit", or add a host that satisfies it`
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
