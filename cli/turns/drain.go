package turns

import (
	"time"

	"ddocker/protocol"
)

// DescribeOrder returns words such as "its containers move, those that run at 18:00".
func DescribeOrder(o *protocol.DrainOrder, now time.Time) string {
	switch {
	case o.Due.IsZero():
		return "its containers move when they have stopped"
	case !o.Due.After(now):
		return "its containers move, also those that run"
	}
	return "its containers move, those that run " + formatDue(o.Due, now)
}

// DescribeEviction returns words such as "moves at 18:00".
func DescribeEviction(e *protocol.Eviction, now time.Time) string {
	switch {
	case e.Stays:
		return "cannot move"
	case e.Due.IsZero():
		return "moves when stopped"
	}
	return "moves " + formatDue(e.Due, now)
}

func explainEviction(e *protocol.Eviction, name string, now time.Time) string {
	if e.Due.IsZero() {
		return `Its host is drained: it moves with its files when it has stopped. Type "ddocker move ` + name + `" to move it now.`
	}
	return "Its host is drained: it is stopped, moved and started again " + formatDue(e.Due, now) +
		`. Its files go with it, what is only in memory is lost. Type "ddocker move ` + name + `" to choose the moment.`
}
