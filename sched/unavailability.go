package sched

import "strings"

// GPUFault is the kind of reason for which a GPU takes no new containers.
type GPUFault uint8

// The faults of GPUs.
const (
	GPUOpen     GPUFault = iota // none
	GPUBusy                     // a process or container uses it that was not granted it
	GPULost                     // the driver does not show it
	GPUUnknown                  // its state is not known
	GPUWithheld                 // the driver or the engine cannot give it to containers
	GPUBlocked                  // the ledger cannot grant it, as when it or a part of it is held or registered elsewhere
	GPUDrained                  // an administrator has taken it out of service
)

// faultWords has the words with which the sentence of each fault begins.
var faultWords = [...]string{GPUBusy: "busy: ", GPULost: "lost: ", GPUUnknown: "unknown: ", GPUWithheld: "withheld: ", GPUBlocked: "", GPUDrained: "drained "}

// Somebody stands in a sentence for a user, container or program that the reader may not see.
const Somebody = "somebody"

// Unavailability says why a GPU takes no new containers. The zero value means that it takes them.
type Unavailability struct {
	Fault GPUFault
	// Why, By and Where are the reason in words, in this order. Only By may name a user, a container
	// or a program.
	Why, By, Where string
}

// Words around the user of a busy GPU.
const (
	usedBy  = "used by "
	outside = ", outside any container"
)

// BusyWithContainer returns the reason for a GPU that the described container uses.
func BusyWithContainer(container string) Unavailability {
	return Unavailability{GPUBusy, usedBy, container, ""}
}

// BusyWithProcess returns the reason for a GPU that the described process uses outside any container.
func BusyWithProcess(process string) Unavailability {
	return Unavailability{GPUBusy, usedBy, process, outside}
}

// BusyWithLeak returns the reason for a GPU on which no known process accounts for much of the used memory.
func BusyWithLeak() Unavailability {
	return Unavailability{GPUBusy, usedBy, `an unknown process that holds its memory, see "ddocker doctor"`, ""}
}

// BusyWithOveruse returns the reason for a shared GPU on which such memory exceeds the shares.
func BusyWithOveruse() Unavailability {
	return Unavailability{GPUBusy, usedBy, "programs that take more memory than its shares add up to", ""}
}

// IsZero reports whether the GPU is open.
func (c Unavailability) IsZero() bool { return c.Fault == GPUOpen }

// IsLasting reports whether the GPU is faulty or drained, and so does not open when containers end.
func (c Unavailability) IsLasting() bool {
	return c.Fault == GPULost || c.Fault == GPUWithheld || c.Fault == GPUDrained
}

// State returns the kind as one word, such as "lost". It is empty if the GPU is open, or only blocked by the ledger.
func (c Unavailability) State() string { return strings.TrimRight(faultWords[c.Fault], ": ") }

// Reason returns the reason without its kind, such as "the driver does not show it".
func (c Unavailability) Reason() string { return c.Why + c.By + c.Where }

// String returns the kind and the reason, such as "lost: the driver does not show it". Hosts report a
// reason to the log in this form.
func (c Unavailability) String() string { return faultWords[c.Fault] + c.Reason() }

// brief leaves out the kind where the reason says the same.
func (c Unavailability) brief() string {
	if c.Fault == GPUBusy {
		return c.Reason()
	}
	return c.String()
}

// Nameless returns the reason for a reader who may not see who has the GPU.
func (c Unavailability) Nameless() Unavailability {
	if c.By != "" {
		c.By = Somebody
	}
	return c
}

// ParseUnavailability reads a reason as the log stores it, and as hosts of every release report it. The
// result prints as the same text, and is never open.
func ParseUnavailability(text string) Unavailability {
	for fault := GPUBusy; fault < GPUBlocked; fault++ {
		reason, ok := strings.CutPrefix(text, faultWords[fault])
		if !ok {
			continue
		}
		if fault != GPUBusy {
			return Unavailability{Fault: fault, Why: reason}
		}
		user, ok := strings.CutPrefix(reason, usedBy)
		if !ok {
			return Unavailability{Fault: GPUBusy, By: reason}
		}
		if process, ok := strings.CutSuffix(user, outside); ok {
			return BusyWithProcess(process)
		}
		return BusyWithContainer(user)
	}
	return Unavailability{Fault: GPUBlocked, Why: text}
}
