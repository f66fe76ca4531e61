package cuda

/*
#cgo LDFLAGS: -ldl
#include <dlfcn.h>
#include "calls.h"

enum { NO_FUNCTION = 1 << 30 }; // no code of CUDA's

static void *library;

static const char *load(void) {
	library = dlopen("libcuda.so.1", RTLD_NOW);
	return library ? NULL : dlerror();
}

#define FORWARD(symbol, parameters, names) \
	static CUresult symbol parameters { \
		CUresult (*function) parameters = dlsym(library, #symbol); \
		return function ? function names : NO_FUNCTION; \
	}
CALLS(FORWARD)

static CUresult launch(CUfunction kernel, unsigned blocks, unsigned threads, CUdeviceptr out, unsigned seed) {
	void *parameters[] = {&out, &seed};
	return cuLaunchKernel(kernel, blocks, 1, 1, threads, 1, 1, 0, NULL, parameters, NULL);
}
*/
import "C"

import (
	_ "embed"
	"errors"
	"fmt"
	"unsafe"
)

// Nothing here is freed: the process ends soon, and the test wants to see the driver clean up after it.

//go:embed squares.ptx
var squaresPTX string

const (
	threadsPerBlock = 256
	wordSize        = 4
)

var errOutOfMemory = errors.New("CUDA_ERROR_OUT_OF_MEMORY")

func check(function string, code C.CUresult) error {
	switch code {
	case 0:
		return nil
	case C.NO_FUNCTION:
		return fmt.Errorf("libcuda.so.1 has no function %s", function)
	case C.OUT_OF_MEMORY:
		return fmt.Errorf("%s: %w", function, errOutOfMemory)
	}
	var name *C.char
	if C.cuGetErrorName(code, &name) != 0 {
		return fmt.Errorf("%s: CUDA error %d", function, code)
	}
	return fmt.Errorf("%s: %s (%d)", function, C.GoString(name), code)
}

// device is a GPU as CUDA shows it.
type device struct {
	handle C.CUdevice
	uuid   string // without "GPU-" or "MIG-"; empty before driver 470
	bus    string
}

// listDevices loads the library. After an error, the result has the devices that were found before.
func listDevices() (devices []device, err error) {
	if why := C.load(); why != nil {
		return nil, errors.New(C.GoString(why))
	}
	if err := check("cuInit", C.cuInit(0)); err != nil {
		return nil, err
	}
	var count C.int
	if err := check("cuDeviceGetCount", C.cuDeviceGetCount(&count)); err != nil {
		return nil, err
	}
	for index := range count {
		found, err := describeDevice(index)
		if err != nil {
			return devices, err
		}
		devices = append(devices, found)
	}
	return devices, nil
}

func describeDevice(index C.int) (d device, err error) {
	if err := check("cuDeviceGet", C.cuDeviceGet(&d.handle, index)); err != nil {
		return d, err
	}
	var bus [32]C.char
	if err := check("cuDeviceGetPCIBusId", C.cuDeviceGetPCIBusId(&bus[0], C.int(len(bus)-1), d.handle)); err != nil {
		return d, err
	}
	d.bus = C.GoString(&bus[0])
	var uuid C.CUuuid
	code := C.cuDeviceGetUuid_v2(&uuid, d.handle)
	if code == C.NO_FUNCTION {
		return d, nil
	}
	b := C.GoBytes(unsafe.Pointer(&uuid), C.sizeof_CUuuid)
	d.uuid = fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
	return d, check("cuDeviceGetUuid_v2", code)
}

// kernel is squares.ptx with the memory for its result. Only the thread that has loaded the kernel may use it.
type kernel struct {
	function C.CUfunction
	out      C.CUdeviceptr
	words    int
}

func loadKernel(d device, bytes int64) (*kernel, error) {
	var context C.CUcontext
	if err := check("cuDevicePrimaryCtxRetain", C.cuDevicePrimaryCtxRetain(&context, d.handle)); err != nil {
		return nil, err
	}
	if err := check("cuCtxSetCurrent", C.cuCtxSetCurrent(context)); err != nil {
		return nil, err
	}
	var module C.CUmodule
	if err := check("cuModuleLoadData", C.cuModuleLoadData(&module, unsafe.Pointer(C.CString(squaresPTX)))); err != nil {
		return nil, err
	}
	var function C.CUfunction
	if err := check("cuModuleGetFunction", C.cuModuleGetFunction(&function, module, C.CString("squares"))); err != nil {
		return nil, err
	}
	out, err := allocate(bytes)
	return &kernel{function: function, out: out, words: int(bytes / wordSize)}, err
}

func allocate(bytes int64) (memory C.CUdeviceptr, err error) {
	err = check("cuMemAlloc_v2", C.cuMemAlloc_v2(&memory, C.size_t(bytes)))
	return memory, err
}

func (k *kernel) run(seed uint32) error {
	if err := check("cuLaunchKernel", C.launch(k.function, C.uint(k.words/threadsPerBlock), threadsPerBlock, k.out, C.uint(seed))); err != nil {
		return err
	}
	return check("cuCtxSynchronize", C.cuCtxSynchronize())
}

// read copies the part of the result that begins at this word.
func (k *kernel) read(to []uint32, first int) error {
	from := k.out + C.CUdeviceptr(first*wordSize)
	return check("cuMemcpyDtoH_v2", C.cuMemcpyDtoH_v2(unsafe.Pointer(&to[0]), from, C.size_t(len(to)*wordSize)))
}
