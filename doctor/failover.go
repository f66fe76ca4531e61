package doctor

import "fmt"

// Unprotected is a running container with failover that would not fail over. Why follows "because".
type Unprotected struct{ Name, Owner, Why string }

// unprotectedContainers returns notes: the containers run, and their owners get notices.
func unprotectedContainers(c *Cluster) (all []complaint) {
	for _, h := range c.Hosts {
		var notes []complaint
		for _, u := range h.Unprotected {
			notes = append(notes, complaint{
				Problem: fmt.Sprintf("%s cannot fail over, because %s", withOwner(u.Name, u.Owner), u.Why),
				Advice:  fmt.Sprintf(`see "ddocker why %s"`, u.Name), Note: true,
			})
		}
		for _, x := range limit(notes) {
			x.Host = h.Name
			all = append(all, x)
		}
	}
	return all
}
