// Package accounts looks up the users and groups of this machine, and remembers them.
//
// They may come from a directory service such as LDAP. While that is down, a lookup fails, hangs, or says that
// there is no such user. So every lookup has a deadline, and if it gives no account, a [Book] answers with the one
// that it gave last, also before a restart. An [Inquiry] tells when an account is certainly gone.
package accounts
