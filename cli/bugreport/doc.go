// Package bugreport is the file of "ddocker doctor --report". It alone decides what is too secret for that file.
package bugreport
