// Package user has the commands about users: user, chown, whoami and notices.
package user
