// Package training runs PyTorch and Open MPI over two hosts with "ddocker submit --nodes". Its tests have the build
// tag training: see "make test-training".
package training
