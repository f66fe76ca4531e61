package protocol

// Level is the one number that says which programs work together. A client speaks only to an agent of its own level, and an
// agent serves only a cluster whose ledger has reached it. A release has at most one new level.
const Level = 36
