package ledger

// memo is the result of a command with a request ID, which may arrive again. It is part of
// snapshots.
type memo struct {
	ID        string   `json:"id"`
	Refusal   *Refusal `json:"refusal,omitempty"`
	Placement string   `json:"placement,omitempty"`
	// Image is the name of an image, and Index the log index at which it was taken.
	Image string `json:"image,omitempty"`
	Index uint64 `json:"index,omitempty"`
	// Kind and Object identify a network or volume, whose name was taken at Index.
	Kind   Kind   `json:"kind,omitempty"`
	Object string `json:"object,omitempty"`
}

func newMemo(id string, r Result) memo {
	m := memo{ID: id, Refusal: r.Refusal.stored()}
	if r.Placement != nil {
		m.Placement = r.Placement.ID
	}
	if r.Image != nil {
		m.Image, m.Index = r.Image.Name, r.Image.Index
	}
	if r.Object != nil {
		m.Kind, m.Object, m.Index = r.Object.Kind, r.Object.Name, r.Object.Index
	}
	return m
}

// memory keeps the newest maxMemos memos.
type memory struct {
	byID  map[string]memo
	order []string // oldest first
}

func (m *memory) add(one memo) {
	m.byID[one.ID] = one
	m.order = append(m.order, one.ID)
	if len(m.order) > maxMemos {
		delete(m.byID, m.order[0])
		m.order = m.order[1:]
	}
}

// recall returns the result of the earlier command, with the present state of what it granted.
func (l *Ledger) recall(m memo) Result {
	switch {
	case m.Placement != "":
		if p := l.Placement(m.Placement); p != nil {
			return Result{Placement: p}
		}
		return refuse(Gone, "the container that this request made has been removed since")
	case m.Image != "":
		if i := l.images[m.Image]; i != nil && i.Index == m.Index {
			return Result{Image: i}
		}
		return refuse(Gone, "the image name %s that this request took has been removed since", m.Image)
	}
	if m.Object != "" {
		if o := l.objects[objectKey{m.Kind, m.Object}]; o != nil && o.Index == m.Index {
			return Result{Object: o}
		}
		return refuse(Gone, "the %s %s that this request made has been removed since", m.Kind, m.Object)
	}
	return Result{Refusal: m.Refusal}
}
