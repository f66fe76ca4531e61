package protocol

// The paths of the ways into a container. Each request becomes a raw stream.
const (
	PathDial         = "/ddocker/containers/{}/dial"
	PathListen       = "/ddocker/containers/{}/listen" // an [Arrival] on each line
	PathAccept       = "/ddocker/containers/{}/accept"
	PathPorts        = "/ddocker/containers/{}/ports" // a list of [ListeningPort] on each line
	PathSessionLogin = "/ddocker/containers/{}/login" // [SessionLogin]
	PathSFTP         = "/ddocker/containers/{}/sftp"
	PathSignals      = "/ddocker/exec/{}/signals"
)

// SessionLogin is what a session of a user needs to know about a container.
type SessionLogin struct {
	ID    string // of the container
	Name  string // of the user, or ""
	Shell string // "" if there is none
	Dir   string // where sessions begin
	Temp  string // a directory in which the user can write, or ""
	// Env has the variables that a login adds to those of the container.
	Env []string `json:",omitempty"`
	// KeepsPath says that a login shell does not lose the image's PATH, if that was asked for.
	KeepsPath bool `json:",omitempty"`
}

// ListeningPort is a TCP port on which a program of a container listens.
type ListeningPort struct {
	Port    int
	Program string
	// Page is the path and query that open a Jupyter server, with its token; "" for other programs.
	Page string `json:",omitempty"`
	TLS  bool   `json:",omitempty"` // that page needs https
	Cell bool   `json:",omitempty"` // a notebook's kernel listens for the code of a cell, not for Jupyter
}

// Arrival is a connection to a listener in a container, with the caller's port. The first one is none, and has the
// listener's port.
type Arrival struct {
	Connection string
	Port       uint32
}
