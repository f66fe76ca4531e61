// Package training runs the launchers of the manual over two hosts with "ddocker submit --nodes", and pipelines over
// datasets. Its tests have the build tag training: see "make test-training".
//
// All of them run as ordinary users under the settings of docs/admin/lab-settings.md: see [ddocker/test/lab.Site].
// Those users read the scripts and the tools, so everybody must be able to enter the project's directory.
package training
