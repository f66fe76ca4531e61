package ledger

// Contents is what a user has made: the logs, processes and files of a container, an image, or a dataset.
//
// Who may read it is decided here alone. The setting "visibility" has no part in that: it says who sees that a thing exists.
type Contents struct {
	// Owner is empty for what was made with a host's own Docker.
	Owner  string
	Shared bool
}

// IsReadBy reports whether a user with this role may read the contents.
func (c Contents) IsReadBy(user string, role Role) bool {
	isOwner := user != "" && user == c.Owner
	return isOwner || role == Admin || c.Shared
}

// ContentsOf returns who may read the logs, processes and records of a container.
func (l *Ledger) ContentsOf(t Target) Contents {
	return Contents{Owner: t.Owner(), Shared: t.Placement.IsShared()}
}
