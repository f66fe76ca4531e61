package protocol

// LabelUnreachable marks an inspection that does not come from the container's engine, and names the host. Such an answer
// is incomplete or outdated, so a create with this label is refused.
const LabelUnreachable = "ddocker.unreachable"

// QueryUnreachable says that a command of ddocker's understands an inspection with [LabelUnreachable]. The other commands
// get an error instead. Docker's clients need not ask.
const QueryUnreachable = "unreachable"
