package queuetext

import (
	"time"

	"ddocker/protocol"
)

// DescribeOrder returns words such as "its containers move, the running ones at 18:00".
func (w Words) DescribeOrder(o *protocol.DrainOrder, now time.Time) string {
	switch {
	case o.Due.IsZero():
		return "its containers move when they have stopped"
	case !o.Due.After(now):
		return "its containers move, " + w.Choose("including the running ones", "also those that run")
	}
	return "its containers move, " + w.Choose("the running ones ", "those that run ") + formatDue(o.Due, now)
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
		return `Its host is drained, so ` + name + ` moves with its files once it has stopped. To move it now, run "ddocker move ` + name + `".`
	}
	return "Its host is drained, so " + name + " will be stopped, moved and restarted " + formatDue(e.Due, now) +
		`. Its files go with it, but what is only in memory is lost. To move it sooner, run "ddocker move ` + name + `".`
}
