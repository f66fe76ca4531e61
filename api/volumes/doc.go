// Package volumes serves the cluster's own routes that move volumes. It only proposes commands and
// reports on them; the hosts copy the files. Docker's routes for volumes are in package objects, and backups in moves.
package volumes
