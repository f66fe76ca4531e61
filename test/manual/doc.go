// Package manual types the console blocks of the manual into a terminal, and compares what appears with the page.
// The test of the first day (test/firstday) uses it on machines of its own.
// TestPages plays all other pages. It needs root, the tag manual and a current bin/ddocker:
//
//	make test-manual
//	go test -tags manual ./test/manual -run TestPages/use/jobs            # one page
//	go test -tags manual ./test/manual -run TestPages/use/jobs -update    # write the real output into it
//
// # Pages
//
// A line of a console block that begins with a prompt is a command, which a final backslash continues.
// The prompt is "bob@laptop$ ", "root@gpu2# ", or "$ " for alice on gpu1. Each user has one shell on each machine, which
// keeps its directory and variables. The lines up to the next prompt are the output, of which only the widths of columns,
// the values in [varying] and the order of [ranks] may differ.
//
//   - A command must succeed, unless the page's script says that it fails.
//   - A command that only looks is repeated until the cluster has got as far as the page. See [looking].
//   - A question that ends with "[y/N]", "[Y/n]" or "(default: …):" gets the answer that the page shows, or else y.
//   - If the output ends with a line ^C, those keys are pressed after as many lines as the page has before it. A web
//     address among those lines must answer.
//
// # Scripts
//
// docs/use/jobs.md is played by testdata/use/jobs.sh. The script prepares the lab with the functions of site.sh, and
// can act between two commands of the page. What is left of the page is typed when the script ends:
//
//	cluster 2
//	image pytorch
//	upto 'ddocker start --from-backup'    # types all commands before the next one that begins so
//	crash gpu2
//	fails 'ddocker exec'                  # types that command too, which must fail
//
// # Stand-ins
//
//	gpu1 to gpu3   hosts of a lab, with real engines and simulated GPUs. They claim to have 256 GiB of memory, have the
//	               cores of this machine, and share /home as with NFS. Their agents do not run under systemd
//	laptop         a fourth host, without an agent and with a /home of its own
//	alice, bob     ordinary accounts in the group ddocker. carol has an account, and is not in the group
//	images         busybox, whose "python" runs shell scripts. So a train.py only prints and writes what a real one would
//	Jupyter        a web server of busybox, see notebook.sh. test/editors opens a real Jupyter
//
// Notices are off, because the command after which one appears is a matter of timing. A script names its other stand-ins.
package manual
