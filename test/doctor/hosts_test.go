//go:build doctor

package doctor

import (
	"os"
	"os/exec"
	"path/filepath"
)

func disks(w ward) {
	w.sh(1, "ddocker run --name old -e constraint:node==h3 busybox dd if=/dev/zero of=/data bs=1M count=180")
	w.played(`h3 disk the disk of the Docker Engine .* stopped containers use 189MB: old \(root\)`, "", func() { w.sh(1, "ddocker rm old") })

	w.sh(1, `ddocker run -d --name chatty -e constraint:node==h3 busybox sh -c 'busybox yes $(busybox printf %04000d 0) | busybox head -n 46000'; ddocker wait chatty`)
	w.played(`h3 disk the disk of the Docker Engine .* logs use 18.MB: chatty \(root\)`, "", func() { w.sh(1, "ddocker rm chatty") })

	w.sh(3, "fallocate -l $(($(stat -fc %a*%S $H/state) - 4*1024*1024)) $H/state/ballast")
	w.played("h3 disk the disk of the agent", "", func() { w.sh(3, "rm $H/state/ballast") })

	w.sh(3, "mount -o remount,nr_inodes=1000 $H/state; touch $H/state/ballast{1..910}")
	w.played("h3 inodes the disk of the agent", "", func() { w.sh(3, "rm $H/state/ballast*") })
}

func memory(w ward) {
	const limit, eat = " -m 32m --memory-swap 32m busybox ", "dd if=/dev/zero of=/dev/null bs=40M count=1"
	w.try(1, "ddocker run --name train -e constraint:node==h3"+limit+"sh -c 'sleep 1; "+eat+"'")
	w.complains(`h3 memory train \(root\) ran out of memory and was killed .* its limit is 32MiB`)
	w.lab.Host(3).StopAgent(w)
	w.lab.Host(3).StartAgent(w)
	w.cure("h3 memory train")
	w.sh(1, `[ $(ddocker wait train) = 0 ]`)

	w.sh(1, "ddocker run -d --name kernel -e constraint:node==h4"+limit+"sleep 1d")
	w.try(1, "ddocker exec kernel "+eat)
	w.cure("h4 memory a process of kernel")
	w.sh(1, "ddocker exec kernel "+eat+"; ddocker kill kernel")
	w.healthy()
	w.sh(1, "ddocker rm -y train kernel")
}

func ports(w ward) {
	w.sh(3, "iptables -A INPUT -p udp --dport 7722 -j DROP")
	w.cure("h3 port its port 7722/udp cannot be reached from h1, h2, h4")
	w.sh(4, "iptables -A INPUT -s $(cat $H/../h2/address) -p tcp --syn --dport 7722 -j DROP")
	w.cure("h4 port its port 7722/tcp cannot be reached from h2")
	w.sh(2, "iptables -A INPUT -p tcp --dport 7722 -j REJECT --reject-with tcp-reset")
	w.cure("h2 agent its agent runs, but h1 cannot reach it", "h2 port its port 7722/tcp cannot be reached from h1, h3, h4")
}

func mtu(w ward) {
	w.sh(3, "ip link set eth0 mtu 9000")
	w.cure("h3 mtu the MTU of eth0 is 9000, and 1500 on h1, h2, h4")

	for i := 1; i <= 4; i++ {
		w.sh(i, "ip link set eth0 gso_max_segs 1") // packets as on a cable
	}
	w.lab.Host(3).Run("sh", "-c", "nsenter -t $(cat "+w.lab.Dir+"/switch/init) --net ip link set v3 mtu 1400")
	w.cure("(h3 agent .*\n)?h3 mtu small packets pass between this host and h1, h2, h4")
}

func mounts(w ward) {
	const dir = " '/mnt/our data'"
	for i := 1; i <= 3; i++ {
		w.sh(i, `mkdir`+dir+`; echo "nas:$H/.. /mnt/our\\040data fuse.sshfs ro 0 0" | sed 's|/h./\.\.||' >/etc/fstab`)
	}
	w.cure("h1 mounts /mnt/our data .* is in /etc/fstab but not mounted", "h2 mounts", "h3 mounts")
	w.sh(4, "mkdir"+dir)
	w.cure("h4 mounts /mnt/our data is an empty directory here")
	w.sh(4, "findmnt -O ro"+dir)
	w.sh(4, "umount"+dir+"; sshfs -o ro nas:$H"+dir)
	w.cure("h4 mounts /mnt/our data is nas:.*/h4 here")

	for i, number := range []string{"41004", "41001", "41004"} {
		w.sh(i+1, "useradd -M -d /nonexistent -G ddocker -u "+number+" labuser")
	}
	w.cure("h2 user-ids labuser has user ID 41001 here and 41004 on h1, h3, and these hosts share /mnt/our data")

	w.sh(3, "kill -STOP $(cat /run/server.pid)")
	w.complains("h3 mounts .* cannot be used: no answer in time")
	w.complains("h3 mounts")
	if waiting := w.sh(3, "grep -slx stat /proc/[0-9]*/comm | wc -l"); waiting != "1" {
		w.Errorf("after four looks, %s processes wait for the server", waiting)
	}
	w.lab.Host(3).StopAgent(w)
	w.lab.Host(3).StartAgent(w)
	w.until(3, "ddocker run --rm -e constraint:node==h3 busybox true")
	w.played("h3 mounts .* no answer in time", "", func() { w.sh(3, "kill -CONT $(cat /run/server.pid)") })
	w.sh(3, "umount -l"+dir+"; sshfs -f -o ro nas:${H%/*}"+dir+" &>/dev/null & until findmnt"+dir+"; do sleep 0.1; done; kill -KILL $!")
	w.cure("h3 mounts .* not connected")
}

func group(w ward) {
	w.sh(4, "useradd -M -d /nonexistent -G docker olduser")
	w.cure("h4 docker-group olduser is in the group docker")
	w.sh(4, "id -nG olduser | grep -w ddocker")
}

func zones(w ward) {
	w.sh(1, "ddocker raft demote --yes h4; for set in 'h1 zone=a' 'h2 zone=a' 'h3 zone=b' 'h4 zone=c'; do ddocker node label $set; done")
	w.cure(`h1 zones 2 of 3 voters are in zone a \(h1, h2\).* h4 could vote`)
}

func versions(w ward) {
	other, h := filepath.Join(w.TempDir(), "ddocker"), w.lab.Host(4)
	if out, err := exec.Command("go", "build", "-trimpath", "-ldflags", "-s -X main.version=other", "-o", other, "ddocker").CombinedOutput(); err != nil {
		w.Fatalf("%v: %s", err, out)
	}
	h.StopAgent(w)
	start := exec.Command(w.lab.Script(), "agent", "4")
	start.Env = append(append(os.Environ(), w.lab.Env()...), "DDOCKER_BIN="+other)
	if out, err := start.CombinedOutput(); err != nil {
		w.Fatalf("%v: %s", err, out)
	}
	w.complains("h4 versions its ddocker has version other")
	w.sh(4, "install $(command -v ddocker) "+other)
	w.played("h4 versions", "systemctl restart ddocker", func() { h.StopAgent(w); h.StartAgent(w) })
}

func silence(w ward) {
	one, three := w.lab.Host(1), w.lab.Host(3)
	three.HangEngine(w)
	w.until(1, "ddocker nodes | grep 'out of order: its Docker Engine does not answer'")
	w.played("h3 engine out of order: its Docker Engine does not answer", "timeout 60 docker -c default ps -q || systemctl restart docker", func() { three.WakeEngine(w) })

	w.lab.Host(2).Cut(w)
	three.KillAgent(w)
	w.lab.Host(4).StopAgent(w)
	w.complains("h1 leader the cluster has no leader: . of 3 voters answer", "h2 agent .*nothing comes back", "h3 agent .*nothing listens", "h4 agent")

	one.StopAgent(w)
	one.HangEngine(w)
	w.complains("h1 agent the ddocker agent does not answer at unix:", "h1 engine")
	one.WakeEngine(w)
	w.lab.Host(2).Mend(w)
	for _, i := range []int{1, 3, 4} {
		w.lab.Host(i).StartAgent(w)
	}
}
