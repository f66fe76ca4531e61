package doctor

import "ddocker/machine/disk"

func copiesOfHost(f *Facts) []complaint {
	found := uncopiedImages(f)
	if len(f.UnknownBackups) > 0 {
		found = append(found, complaint{
			Problem: "the cluster cannot use these backups on this host, and keeps their files: " + some(f.UnknownBackups),
			Advice:  "root can read the files there; they stay until root deletes those directories",
			Note:    true,
		})
	}
	if len(f.UnknownDatasets) > 0 {
		found = append(found, complaint{
			Problem: "the cluster does not know these datasets on this host: " + some(f.UnknownDatasets),
			Advice: `to bring a dataset back, restore a snapshot, or run "sudo ddocker dataset create NAME DIR" on this host; ` +
				`otherwise it stays until root deletes its directory in "versions"`,
		})
	}
	return found
}

// uncopiedImages names the images that lack a copy for want of space. Unused images get only a note, because they are as safe
// as they were without the cluster.
func uncopiedImages(f *Facts) (found []complaint) {
	if names := f.Uncopied[disk.ForReplica]; len(names) > 0 {
		found = one("no other host has the disk space for a copy of these images: "+some(names), "",
			`free some space on another host, or raise "image_disk_percent"; "ddocker system df" shows the disks`)
	}
	if names := f.Uncopied[disk.ForUnused]; len(names) > 0 {
		found = append(found, complaint{
			Problem: "no other host has plenty of disk space, so these unused images get no second copy: " + some(names),
			Advice:  `to copy an image anyway, run "ddocker image replicate ` + names[0] + `"`,
			Note:    true,
		})
	}
	return found
}
