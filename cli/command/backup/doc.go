// Package backup has "ddocker backup", and what the backups of containers and volumes share.
package backup
