// Package training runs the launchers of the manual over two hosts with "ddocker submit --nodes", and pipelines over
// datasets. Its tests have the build tag training: see "make test-training".
package training
