package usage

// Names that stand where no user or model can be named. No user can have such a name.
const (
	Outside  = "(outside)" // containers that the cluster did not start, and unknown processes
	Others   = "(others)"  // users whom the caller may not see, or for whom a day has no space
	Shared   = "(shared)"  // the holders of a GPU that is divided into shares
	AnyModel = "(any)"     // what a container waits for that takes every model
	NoModel  = "(no GPU)"  // what a container waits for that needs no GPU
)
