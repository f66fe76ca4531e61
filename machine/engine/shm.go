package engine

// Sizes of /dev/shm in bytes. It takes memory only for what is written to it.
const (
	defaultShm   = 64 << 20 // of engines
	unlimitedShm = 8 << 30  // for a container without a limit on its memory
)

// SizeSharedMemory returns the size of /dev/shm for a limit on memory, which may be 0: half of it, as Linux does for a machine.
func SizeSharedMemory(memory int64) int64 {
	if memory == 0 {
		return unlimitedShm
	}
	return max(memory/2, defaultShm)
}
