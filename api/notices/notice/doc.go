// Package notice decides what people are told. [List] finds what the ledger says about users' containers, [Troubles]
// follows hosts and checks for the administrators, and [Marks] remember what a reader has had. The log stores none
// of it.
//
// The package reads no clock and sends nothing. Package api/notices serves the notices, and api/notices/webhook posts them.
package notice
