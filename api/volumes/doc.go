// Package volumes serves the cluster's own routes for volumes: their moves and backups. It only proposes commands and
// reports on them; the hosts copy the files. Docker's routes for volumes are in package objects.
package volumes
