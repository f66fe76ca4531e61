package node

// TransferProgress returns how many bytes this node has of a volume that is moving here, and how many it expects.
func (n *Node) TransferProgress(volume string) (received, bytes int64) { return 0, 0 }
