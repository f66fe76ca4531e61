package protocol

import "time"

// Checks is the result of the checks of one host, or of all. [PathChecks] answers with what the hosts found at their
// last look, or with the query now=1 what they find now.
type Checks struct {
	// Names are those of all checks, failed or not. They do not change between releases.
	Names []string
	// Hosts is how many hosts were checked. A host that does not answer is a complaint instead.
	Hosts int
	// Looked is when they looked; of several times the earliest. It is zero before the first look.
	Looked     time.Time
	Complaints []Complaint // by host; never null
	// Notes are what an administrator should know of a cluster that is healthy all the same.
	Notes []Complaint `json:",omitempty"`
}

// Complaint is one thing that is wrong. A check may have several on one host.
type Complaint struct {
	Host  string // its name
	Check string // one of Checks.Names
	// Problem says what is wrong, as plain text on one line.
	Problem string
	// Command ends the problem when root runs it in a shell on Host. It is empty if no command can.
	Command string
	// Advice is what else to know or to do. Command or Advice is always set.
	Advice string
	// Note is set in Checks.Notes.
	Note bool `json:",omitempty"`
}
