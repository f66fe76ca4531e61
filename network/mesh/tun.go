package mesh

import (
	"errors"
	"os"
	"sync/atomic"
	"syscall"

	"golang.org/x/sys/unix"
	"golang.zx2c4.com/wireguard/tun"
)

// virtioHeader is the size of what precedes each packet of a device with IFF_VNET_HDR.
const virtioHeader = 10

// tunQueue is how many packets may wait for wireguard-go. One TCP stream overflows the default of 500.
const tunQueue = 4096

// batchingTun is wireguard-go's tun device with another Read.
//
// wireguard-go is fast because one read gives it up to 64 KiB of TCP, which it encrypts and sends as
// one batch. The kernel cuts VXLAN into packets before the device, and each would be a batch of its
// own. So Read takes all packets that wait. The receiver then gets batches, too, and merges them.
type batchingTun struct {
	tun.Device
	raw    syscall.RawConn
	mtu    atomic.Int32
	events chan tun.Event
}

// openTun makes the device in the namespace of the calling thread.
func openTun() (int, error) {
	request, err := unix.NewIfreq(tunnelName)
	if err != nil {
		return 0, err
	}
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		return 0, err
	}
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI | unix.IFF_VNET_HDR)
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil {
		unix.Close(fd)
		return 0, err
	}
	return fd, nil
}

func newBatchingTun(mtu int) (*batchingTun, error) {
	fd, err := openTun()
	if err != nil {
		return nil, err
	}
	device, _, err := tun.CreateUnmonitoredTUNFromFD(fd)
	if err != nil {
		return nil, err // the library's file has the descriptor
	}
	t := &batchingTun{Device: device, events: make(chan tun.Event, 1)}
	t.mtu.Store(int32(mtu))
	t.raw, err = device.File().SyscallConn()
	// Without offloads, every packet that is read is complete. Merged packets can still be written.
	if err := errors.Join(err, unix.IoctlSetInt(fd, unix.TUNSETOFFLOAD, 0)); err != nil {
		device.Close()
		return nil, err
	}
	return t, nil
}

func (t *batchingTun) Read(bufs [][]byte, sizes []int, offset int) (count int, err error) {
	closed := t.raw.Read(func(fd uintptr) bool {
		for count < len(bufs) {
			var n int
			if n, err = unix.Read(int(fd), bufs[count][offset-virtioHeader:]); err != nil {
				break
			}
			sizes[count] = n - virtioHeader
			count++
		}
		err = ignore(err, unix.EAGAIN, unix.EINTR)
		return count > 0 || err != nil
	})
	if closed != nil {
		return 0, os.ErrClosed
	}
	return count, err
}

// MTU is the size up to which wireguard-go pads packets. The library would ask the host's namespace.
func (t *batchingTun) MTU() (int, error) { return int(t.mtu.Load()), nil }

func (t *batchingTun) setMTU(mtu int) {
	if t.mtu.Swap(int32(mtu)) != int32(mtu) {
		select {
		case t.events <- tun.EventMTUUpdate:
		default: // one is waiting
		}
	}
}

func (t *batchingTun) Events() <-chan tun.Event { return t.events }
