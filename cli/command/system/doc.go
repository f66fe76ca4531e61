// Package system has "ddocker version", and extends docker's "system df" and its prune commands.
package system
