package wire

import "ddocker/protocol"

// Hidden stands for a value that the caller may not read.
const Hidden = protocol.HiddenValue
