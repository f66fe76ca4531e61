package ledger

// layers returns the layers of the image, or nil if they are not known.
func (l *Ledger) layers(id string) []Layer {
	for _, name := range l.named[id] {
		if i := l.images[name]; len(i.Layers) > 0 {
			return i.Layers
		}
	}
	return nil
}

// Missing returns a function that estimates how many bytes of the image a node lacks. Layers that
// the node has of other images do not count as missing. If the image's layers are not known, the
// estimate is the largest size that a node reports. The function must not be used after the
// ledger's lock is released.
func (l *Ledger) Missing(id string) func(node string) int64 {
	layers := l.layers(id)
	whole := l.sizeImage(id, layers)
	return func(node string) int64 { return l.countMissing(id, layers, whole, node) }
}

func (l *Ledger) sizeImage(id string, layers []Layer) (bytes int64) {
	for _, layer := range layers {
		bytes += layer.Size
	}
	if len(layers) == 0 {
		for node := range l.holders[id] {
			bytes = max(bytes, l.nodes[node].Holding(id).Size)
		}
	}
	return bytes
}

// countMissing is [Ledger.Missing] for an image whose layers and size are at hand.
func (l *Ledger) countMissing(id string, layers []Layer, bytes int64, node string) int64 {
	if l.holders[id][node] {
		return 0
	}
	for _, layer := range layers {
		if l.layerUses[layer.Chain][node] == 0 {
			break
		}
		bytes -= layer.Size
	}
	return bytes
}

// countLayers updates layerUses for an image that a node gets (1) or loses (-1).
func (l *Ledger) countLayers(id, node string, change int) {
	for _, layer := range l.layers(id) {
		if l.layerUses[layer.Chain] == nil {
			l.layerUses[layer.Chain] = map[string]int{}
		}
		uses := l.layerUses[layer.Chain]
		if uses[node] += change; uses[node] == 0 {
			delete(uses, node)
		}
		if len(uses) == 0 {
			delete(l.layerUses, layer.Chain)
		}
	}
}

// changeNames updates layerUses for a change to the names of an image, through which its layers are known.
func (l *Ledger) changeNames(id string, change func()) {
	for node := range l.holders[id] {
		l.countLayers(id, node, -1)
	}
	change()
	for node := range l.holders[id] {
		l.countLayers(id, node, 1)
	}
}
