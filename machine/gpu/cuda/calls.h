// The part of CUDA's driver API that ddocker calls. test/doctor compiles this file after NVIDIA's cuda.h, where any
// difference is an error.
#include <stddef.h>

#ifndef CUDA_VERSION
typedef unsigned CUresult;
typedef struct { char bytes[16]; } CUuuid;
#endif
typedef int CUdevice;
typedef unsigned long long CUdeviceptr;
typedef struct CUctx_st *CUcontext;
typedef struct CUmod_st *CUmodule;
typedef struct CUfunc_st *CUfunction;
typedef struct CUstream_st *CUstream;

enum { OUT_OF_MEMORY = 2 };

// Each row has a function's symbol, its parameters, and their names.
#define CALLS(X) \
	X(cuGetErrorName, (CUresult code, const char **name), (code, name)) \
	X(cuInit, (unsigned flags), (flags)) \
	X(cuDeviceGetCount, (int *count), (count)) \
	X(cuDeviceGet, (CUdevice *device, int index), (device, index)) \
	X(cuDeviceGetUuid_v2, (CUuuid *uuid, CUdevice device), (uuid, device)) \
	X(cuDeviceGetPCIBusId, (char *bus, int size, CUdevice device), (bus, size, device)) \
	X(cuDevicePrimaryCtxRetain, (CUcontext *context, CUdevice device), (context, device)) \
	X(cuCtxSetCurrent, (CUcontext context), (context)) \
	X(cuMemAlloc_v2, (CUdeviceptr *memory, size_t size), (memory, size)) \
	X(cuModuleLoadData, (CUmodule *module, const void *image), (module, image)) \
	X(cuModuleGetFunction, (CUfunction *kernel, CUmodule module, const char *name), (kernel, module, name)) \
	X(cuLaunchKernel, \
	  (CUfunction kernel, unsigned gx, unsigned gy, unsigned gz, unsigned bx, unsigned by, unsigned bz, \
	   unsigned shared, CUstream stream, void **parameters, void **extra), \
	  (kernel, gx, gy, gz, bx, by, bz, shared, stream, parameters, extra)) \
	X(cuCtxSynchronize, (void), ()) \
	X(cuMemcpyDtoH_v2, (void *to, CUdeviceptr from, size_t size), (to, from, size))
