// Package tree makes a directory equal to another one, over a connection, and sends only what differs.
//
// [Send] runs at the source and [Receive] at the target. The source may change while it is read, and may be hostile:
// every file is reached from the descriptor of its directory, no symbolic link is followed, no mount is entered, and
// only regular files and directories are opened. The sender writes nothing to its disk. The memory of both sides does
// not depend on the size of the tree. docs/dev/files.md describes the protocol.
package tree
