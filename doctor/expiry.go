package doctor

import (
	"fmt"
	"slices"
	"time"

	"ddocker/protocol/advice"
)

// authorityNotice is longer than the usual life of a login file, which trusts only the CA of its day and ends with that CA.
const authorityNotice = 400 * 24 * time.Hour

// expiringKeys complains about the CA. Logins get notes, because some are meant to end.
func expiringKeys(c *Cluster) (found []complaint) {
	if !c.AuthorityEnd.IsZero() && c.AuthorityEnd.Sub(c.Now) < authorityNotice {
		problem := fmt.Sprintf(`the cluster's CA expires on %s, and hosts will then refuse each other: "ddocker ca rotate" renews it`, c.AuthorityEnd.Format(time.DateOnly))
		found = one(problem, "", "a rotation interrupts nothing. Login files from before it must be replaced by that date")
	}

	var sshUsers []string
	for _, u := range c.Users {
		for _, k := range u.ExpiringLogins(c.Now, "") {
			if !k.IsFile() {
				sshUsers = append(sshUsers, u.Name)
				continue
			}
			found = append(found, complaint{
				Note:    true,
				Problem: fmt.Sprintf("a login file of %s expires on %s", u.Name, k.Expires.Format(time.DateOnly)),
				Advice:  fmt.Sprintf("if it is still needed, replace it with a new file from %s", advice.RenewLoginFile(u.Name)),
			})
		}
	}

	if len(sshUsers) > 0 {
		found = append(found, complaint{
			Note:    true,
			Problem: "logins through ssh expire within days: " + some(slices.Compact(sshUsers)),
			Advice:  `these users have a notice, and renew their logins with "ddocker login ssh://HOST"`,
		})
	}
	return found
}
