package protocol

// Labels by which a create asks for what Docker's own fields cannot express. Those of jobs begin with [LabelJob].
const (
	LabelType  = "ddocker.type"  // name or number of an instance type
	LabelPorts = "ddocker.ports" // the number of ports that the cluster chooses, at most MaxPorts
	LabelWait  = "ddocker.wait"  // wait in the queue if there is no free capacity
	LabelTime  = "ddocker.time"  // how long the container needs, such as 8h
	LabelSpare = "ddocker.spare" // it can be stopped when others need its place
	// LabelSecrets lists the variables of a container whose values go into no image, between commas.
	LabelSecrets = "ddocker.secrets"
)

// VariableKey is the secret variable in which the members of a job with --mpi have the job's key.
const VariableKey = "DDOCKER_JOB_KEY"

// LabelSpread, with the value false, keeps a network on one host.
const LabelSpread = "ddocker.spread"

// MaxPorts bounds the number of ports that the cluster chooses for one container.
const MaxPorts = 1000

// LabelNode is the label that names a container's host. The cluster adds it to what it shows. In
// the body of a create it asks for that host.
const LabelNode = "ddocker.node"

// LabelOwner is the label with the owner of a container in the cluster. The engine also has it in
// the events after the container's end.
const LabelOwner = "ddocker.owner"

// LabelSubmit has a short hash of the command, flags and values with which a member was submitted.
const LabelSubmit = "ddocker.submit"

// LabelAccount, in an administrator's create, names the account for which the container counts in place of its owner.
// Engines never get it: the cluster adds it to what it shows.
const LabelAccount = "ddocker.account"

// QueryAccounts lets the filter for [LabelOwner] in a list of containers match accounts, too.
const QueryAccounts = "ddocker.accounts"
