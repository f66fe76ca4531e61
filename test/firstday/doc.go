// Package firstday plays docs/use/first-day.md as a member does: from a laptop, with an ordinary account, through
// Debian's sshd and a jump host. The test needs the tag firstday: "make test-first-day".
package firstday
