package protocol

// LabelFailover makes another host start a container when its machine stays silent. It takes true, false or a delay such as 5m.
const LabelFailover = "ddocker.failover"
