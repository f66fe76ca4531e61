package settings

import "regexp"

// maxUserName bounds a user's name, in bytes. It is the limit of a file's name.
const maxUserName = 255

// foreignLetters are the characters beyond ASCII, without the blank and invisible ones. They are ranges and
// not Unicode's classes, which grow with Go's releases: all replicas of the ledger must judge a name alike.
const foreignLetters = `\x{a1}-\x{ac}\x{ae}-\x{1fff}\x{2070}-\x{2fff}\x{3001}-\x{fdff}\x{ff01}-\x{ffef}\x{10000}-\x{dffff}`

// userName allows the signs that Active Directory does, and those that winbind and SSSD put between user and
// domain.
var userName = regexp.MustCompile(`^[\w` + foreignLetters + `]( ?[-\w.@\\+$'&()#!~^%` + foreignLetters + `])*$`)

// UserNameRule says in words what [ValidUser] accepts.
const UserNameRule = `a name begins with a letter, a digit or _, may also have single spaces and . - @ \ + $ ' & ( ) # ! ~ ^ %, and has at most 255 bytes`

// ValidUser reports whether a user can have the name. Such a name is safe as one element of a path.
func ValidUser(name string) bool { return len(name) <= maxUserName && userName.MatchString(name) }

// accountName allows all visible characters, because other programs choose the names.
var accountName = regexp.MustCompile(`^[!-~` + foreignLetters + `]( ?[!-~` + foreignLetters + `])*$`)

// AccountNameRule says in words what [ValidAccount] accepts.
const AccountNameRule = `a name has 1 to 255 bytes of visible characters, with at most single spaces between them`

// ValidAccount reports whether containers can count for the name. The name of every user is valid.
func ValidAccount(name string) bool {
	return len(name) <= maxUserName && name != Everybody && accountName.MatchString(name)
}
