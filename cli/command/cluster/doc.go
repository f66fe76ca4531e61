// Package cluster has the commands that administer the whole cluster: setup, config, doctor, audit, ca and
// raft.
package cluster
