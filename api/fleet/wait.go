package fleet

// Wait is what an agent knows while it waits for the upgrade of its cluster. The ledger learns nothing of upgraded hosts meanwhile.
type Wait struct {
	Reason   string            // continues a sentence that begins with this host
	Old      []string          // IDs of the nodes that answer with an older program
	Versions map[string]string // of ddocker, by node ID
}
