package setup

import "fmt"

// inventory counts what a host's Docker has.
type inventory struct{ containers, volumes, images int }

func parseInventory(text string) (has inventory) {
	fmt.Sscan(text, &has.containers, &has.volumes, &has.images) // an engine that does not answer counts nothing
	return has
}

// explainExisting says what becomes of the things that new hosts have already.
func (r *run) explainExisting(hosts []*target) {
	used := false
	for _, t := range those(hosts, found, join) {
		if has := t.inventory; has != (inventory{}) && !t.parted {
			r.say(t, "its Docker is in use (containers: %d, volumes: %d, images: %d)", has.containers, has.volumes, has.images)
			used = true
		}
	}
	if used {
		fmt.Fprint(r.Progress, `Existing containers, volumes and images stay, and plain docker keeps working:
  Containers keep running with their GPUs, outside quotas and the queue.
  Containers and volumes have no owner until "ddocker chown" gives them one.
  Images can run on every host. Each gets a copy on a second host's disk.
`)
	}
}
