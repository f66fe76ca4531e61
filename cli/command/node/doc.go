// Package node has the commands for hosts and their GPUs: nodes, node, smi, token and leave.
package node
