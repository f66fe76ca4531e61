package engine

// Sizes of /dev/shm in bytes. It takes memory only for what is written to it.
const (
	defaultShm   = 64 << 20 // of engines
	unlimitedShm = 10 << 30 // for a container without a limit on its memory. With less than 10 GB, Ray keeps its objects on disk
	formerShm    = 8 << 30  // what older releases gave such a container
)

// SizeSharedMemory returns the size of /dev/shm for a limit on memory, which may be 0: half of it, as Linux does for a machine.
func SizeSharedMemory(memory int64) int64 {
	if memory == 0 {
		return unlimitedShm
	}
	return max(memory/2, defaultShm)
}

// IsUsualSharedMemory reports whether the cluster has chosen this size of /dev/shm, and not the user or the engine.
func IsUsualSharedMemory(size, memory int64) bool {
	return size == SizeSharedMemory(memory) || memory == 0 && size == formerShm
}
