// Package standing says how close containers are to making way, and who makes way for those in line. Lists, the
// picture of the cluster, explanations and notices all take their figures from here.
//
// It decides nothing and asks no host: the rules are those of [ledger.Quotas], and the caller brings what the hosts
// have said.
package standing
