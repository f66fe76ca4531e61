package snapshots

import (
	"cmp"

	"ddocker/consensus/ledger"
)

// restoreUsers brings back the users and roles that were not taken. Users who were added since stay.
func (p *plan) restoreUsers() {
	inherited := map[string]ledger.Role{}
	for _, u := range p.origin.Users {
		inherited[u.Name] = u.Role
	}
	had := inherited // the roles that this cluster is known to have given
	if p.past() {
		had = map[string]ledger.Role{}
		for _, u := range p.saved.Users() {
			had[u.Name] = u.Role
		}
	}
	var back []ledger.User
	var changes []ledger.Command
	var removed, lowered, fileless, loggedOut, admins, demoted, dropped, added []string
	for _, u := range p.saved.Users() {
		user, now := ledger.User{Name: u.Name, Role: u.Role, By: u.By, Created: u.Created}, p.now.User(u.Name)
		switch {
		case now == nil && had[u.Name] != "":
			removed = append(removed, withRole(u))
			continue
		case now == nil && len(u.Keys) > 0:
			fileless = append(fileless, u.Name)
		case now == nil:
		case u.Role == ledger.Admin && now.Role != ledger.Admin && had[u.Name] == ledger.Admin:
			lowered, user.Role = append(lowered, u.Name), now.Role
		case u.Role != ledger.Admin && now.Role == ledger.Admin && (p.own || inherited[u.Name] == ledger.Admin):
			demoted = append(demoted, u.Name)
			changes = append(changes, ledger.Command{ChangeUser: &ledger.ChangeUser{Name: u.Name, Role: u.Role}})
		}
		if now == nil && len(u.Logins) > 0 {
			loggedOut = append(loggedOut, u.Name)
		}
		if user.Role == ledger.Admin {
			admins = append(admins, u.Name)
		}
		back = append(back, user)
	}
	for _, u := range p.now.Users() {
		switch {
		case p.saved.User(u.Name) != nil:
		case !p.past() && inherited[u.Name] != "": // it came from an older snapshot, and was removed before this one
			dropped = append(dropped, withRole(u))
			changes = append(changes, ledger.Command{RemoveUser: &ledger.RemoveUser{Name: u.Name}})
		default:
			added = append(added, withRole(u))
		}
	}
	if !p.past() {
		parts := batches(back)
		if len(parts) == 0 { // a cluster that cannot inherit must refuse the first command
			parts = append(parts, nil)
		}
		for _, users := range parts {
			p.add(ledger.Command{Inherit: &ledger.Inherit{Origin: &ledger.Origin{Nodes: p.saved.EverNodes(), Users: users}}})
		}
	}
	p.commands = append(p.commands, changes...)

	p.did("Users", cmp.Or(count(len(back), "user"), "none"))
	if len(admins) > 0 {
		p.did("Admins", join(admins))
	}
	p.warn(`these users were removed, and stay removed: %s; to add a user again, run "ddocker user add NAME", with "--role admin" for an administrator`, removed)
	p.warn(`these users lost the role admin, and stay without it: %s; to give it again, run "ddocker user role NAME admin"`, lowered)
	p.warn(`these users are not administrators in the snapshot, and lose that role: %s; to give it again, run "ddocker user role NAME admin"`, demoted)
	p.warn(`these users came from an older snapshot and are not in this one, so they are removed: %s; to add a user again, run "ddocker user add NAME"`, dropped)
	p.warn(`these users are not in the snapshot, and stay: %s`, added)
	p.warn(`the login files of these users were signed by the other cluster's CA, and do not work here: %s; write a new file for each user with "ddocker user add NAME -o NAME.tar"`, fileless)
	p.warn(`these users logged in to the other cluster, and their logins do not work here: %s; each must run "ddocker login ssh://HOST" again`, loggedOut)
}

func withRole(u *ledger.User) string {
	if u.Role == ledger.Admin {
		return u.Name + " (admin)"
	}
	return u.Name
}
