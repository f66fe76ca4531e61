// Package dashboard has "ddocker top" and "ddocker web". It connects packages top and web to the cluster and
// to the other commands.
package dashboard
