// Package inside acts in a running container of this machine without running a program in it: it
// connects to ports, listens, serves files by sftp, finds out what listens, and passes a stop signal on. So it needs
// nothing of the container's image. Package engine opens a [Container]; package api/local offers it to users.
//
// The work is done by threads of this process that enter the container's namespaces and take the IDs
// of one of its users. The kernel then resolves paths and checks permissions as for that user. These
// threads are not in the container's control groups, nor under its security profile. Therefore they
// see neither /proc nor /sys, and open nothing but regular files and directories.
package inside
