package protocol

// MaxListSize bounds a list of containers, in bytes, between agents and in the command line. It has room for a million rows.
const MaxListSize = 2_000_000_000
