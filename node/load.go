package node

import (
	"ddocker/consensus/ledger"
	"ddocker/gossip"
	"ddocker/machine/disk"
)

// load returns what this node tells the others about its load.
func (n *Node) load() gossip.Load {
	cpu, memory := n.Cfg.Machine.Usage()
	l := gossip.Load{CPUPercent: uint8(cpu), MemoryPercent: uint8(memory)}
	n.Cfg.Log.View(func(led *ledger.Ledger) {
		fullest := disk.Rule{Buffer: led.Settings().Buffer.Disk}.Fullest(n.Cfg.Disks.Last(), led.Node(n.Cfg.ID).DiskShortage())
		l.SetDisk(fullest.Free, fullest.Total)
		h := led.Host(n.Cfg.ID)
		if h == nil {
			return
		}
		l.FreeMilliCPU = uint32(h.FreeMilliCPU())
		l.FreeMemoryMiB = uint32(h.FreeMemory() >> 20)
		l.FreeGPUs = uint16(h.FreeGPUs(""))
		l.Containers = uint16(h.Held.Containers)
	})
	return l
}
