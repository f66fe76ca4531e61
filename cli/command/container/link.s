// The compiler accepts a function without a body, as create_flags.go has one, only in a
// package with an assembly file.
