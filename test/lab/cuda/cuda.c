// libcuda.so.1 for machines without a GPU. It runs no PTX: it knows the result of doctor's one kernel.
//
// A container has only one text file of its host, the lab's nvidia-smi, so the settings are comments in that script.
// FAKE_CUDA names another file.
//
//	# device FILE UUID GPU MIG BUS    visible if FILE exists; MIG is -1 for a whole GPU
//	# libcuda WORD…                   a line of "lab.sh gpus", with any of these faults:
//
//	fail=FUNCTION | hang=FUNCTION | crash=FUNCTION
//	wrong       the last number of the result is wrong
//	all         all GPUs of the host are visible
//	hidden      NVML does not see the process
//	idle        NVML sees no utilization
//	unlimited   the limit of an enforced share has no effect
#define _GNU_SOURCE
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "../../../machine/gpu/cuda/calls.h"

#define DECLARE(symbol, parameters, names) CUresult symbol parameters;
CALLS(DECLARE)

enum { INVALID_VALUE = 1, NO_DEVICE = 100, INVALID_CONTEXT = 201, NOT_FOUND = 500, UNKNOWN = 999 };
enum { MOST = 128, CONTEXT_MIB = 300, USE_FD = 900 };
static const CUdeviceptr BASE = 1ULL << 40;

static struct device { char file[256], uuid[80]; int gpu, mig; unsigned bus; } devices[MOST];
static __thread struct device *current;
static int visible;
static char faults[512];
static size_t allocated, written;
static unsigned seed;

static int has(const char *key, const char *value) {
	char word[80];
	snprintf(word, sizeof word, " %s%s ", key, value);
	return strstr(faults, word) != NULL;
}

static int fails(const char *function) {
	if (has("crash=", function)) abort();
	while (has("hang=", function)) pause();
	return has("fail=", function);
}
#define ENTER() do { if (fails(__func__)) return UNKNOWN; } while (0)
#define IN_CONTEXT() do { ENTER(); if (!current) return INVALID_CONTEXT; } while (0)

// publish tells NVML what this process uses: see ../nvml/cuda_processes.h.
static void publish(void) {
	char name[128];
	if (has("hidden", "")) return;
	snprintf(name, sizeof name, "cuda %d %d %zu %d", current->gpu, current->mig, CONTEXT_MIB + (allocated >> 20), written && !has("idle", "") ? 90 : 0);
	int fd = memfd_create(name, 0);
	dup2(fd, USE_FD);
	close(fd);
}

CUresult cuGetErrorName(CUresult code, const char **name) {
	*name = code == UNKNOWN ? "CUDA_ERROR_UNKNOWN" : code == NO_DEVICE ? "CUDA_ERROR_NO_DEVICE" : NULL;
	return *name ? 0 : INVALID_VALUE;
}

CUresult cuInit(unsigned flags) {
	char line[500];
	FILE *f = fopen(getenv("FAKE_CUDA") ?: "/usr/bin/nvidia-smi", "r");
	if (!f) return NO_DEVICE;
	while (fgets(line, sizeof line, f))
		if (!strncmp(line, "# libcuda ", 10)) snprintf(faults, sizeof faults, "%s ", strtok(line, "\n"));
	rewind(f);
	for (visible = 0; visible < MOST && fgets(line, sizeof line, f);) {
		struct device *d = &devices[visible];
		if (sscanf(line, "# device %255s %79s %d %d %x", d->file, d->uuid, &d->gpu, &d->mig, &d->bus) != 5) continue;
		if (!has("all", "") && access(d->file, F_OK)) continue;
		if (visible && d[-1].gpu == d->gpu) d[-1] = *d; // a MIG device takes the place of its GPU
		else visible++;
	}
	fclose(f);
	ENTER();
	return flags ? INVALID_VALUE : visible ? 0 : NO_DEVICE;
}

CUresult cuDeviceGetCount(int *count) { ENTER(); *count = visible; return 0; }
CUresult cuDeviceGet(CUdevice *device, int index) { ENTER(); *device = index; return index < visible ? 0 : INVALID_VALUE; }
CUresult cuDeviceGetPCIBusId(char *bus, int size, CUdevice device) { ENTER(); snprintf(bus, size, "0000:%02x:00.0", devices[device].bus); return 0; }

CUresult cuDeviceGetUuid_v2(CUuuid *uuid, CUdevice device) {
	ENTER();
	memset(uuid, 0, sizeof *uuid);
	const char *at = devices[device].uuid + strlen("GPU");
	for (int i = 0; i < 16; i++, at += 2) {
		at += *at == '-';
		if (sscanf(at, "%2hhx", (unsigned char *)&uuid->bytes[i]) != 1) break;
	}
	return 0;
}

CUresult cuDevicePrimaryCtxRetain(CUcontext *context, CUdevice device) { ENTER(); *context = (CUcontext)&devices[device]; return 0; }
CUresult cuCtxSetCurrent(CUcontext context) { ENTER(); current = (struct device *)context; return 0; }

CUresult cuMemAlloc_v2(CUdeviceptr *memory, size_t size) {
	IN_CONTEXT();
	const char *limit = getenv("NVIDIA_GPU_MEMORY_LIMIT"); // what NVIDIA's hook has given to the driver
	if (limit && !has("unlimited", "") && CONTEXT_MIB + ((allocated + size) >> 20) > strtoull(limit, NULL, 10)) return OUT_OF_MEMORY;
	*memory = BASE + allocated;
	allocated += size;
	publish();
	return 0;
}

CUresult cuModuleLoadData(CUmodule *module, const void *image) { IN_CONTEXT(); *module = (CUmodule)strdup(image); return 0; }

CUresult cuModuleGetFunction(CUfunction *kernel, CUmodule module, const char *name) {
	IN_CONTEXT();
	char entry[80];
	snprintf(entry, sizeof entry, ".entry %s(", name);
	*kernel = (CUfunction)strstr((char *)module, entry);
	return *kernel ? 0 : NOT_FOUND;
}

CUresult cuLaunchKernel(CUfunction kernel, unsigned gx, unsigned gy, unsigned gz, unsigned bx, unsigned by, unsigned bz,
			unsigned shared, CUstream stream, void **parameters, void **extra) {
	IN_CONTEXT();
	if (!kernel || gy * gz * by * bz != 1 || bx > 1024 || shared || stream || extra) return INVALID_VALUE;
	if (*(CUdeviceptr *)parameters[0] != BASE || 4ULL * gx * bx > allocated) return INVALID_VALUE;
	seed = *(unsigned *)parameters[1];
	written = (size_t)gx * bx;
	publish();
	return 0;
}

CUresult cuCtxSynchronize(void) { IN_CONTEXT(); usleep(10000); return 0; }

CUresult cuMemcpyDtoH_v2(void *to, CUdeviceptr from, size_t size) {
	IN_CONTEXT();
	if (from < BASE || from + size > BASE + allocated) return INVALID_VALUE;
	unsigned *out = to, first = (from - BASE) / 4, right = written - has("wrong", "");
	for (unsigned i = first; i < first + size / 4; i++) *out++ = i * i + seed + (i >= right);
	return 0;
}
