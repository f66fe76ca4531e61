// libnvidia-ml.so.1 for machines without a card. It reads its cards from the text file that
// FAKE_NVML names, at every call, so that a test can change the machine by replacing the file.
// lab.sh builds it with NVML's own header, so that the compiler checks every signature here
// against NVIDIA's. A function that is missing here is missing as in an old driver.
//
// Each line of the file is a word and its settings, KEY=VALUE. Sizes are in MiB:
//
//	driver VERSION                550.54.15
//	cuda VERSION                  12.4
//	gpu [uuid= mem= used= util= temp= power= numa= bus= xid= recovery=ACTION fault=ERROR] [model=NAME to the end of the line]
//	gpu [reserved=]               the driver's part of mem, beside used; both default to the model's: see sizes
//	gpu [brand=NAME arch=8.6]     as images name them: tesla, geforce, nvidia ...; without them by the model
//	gpu [bursts=N samples=ERROR]  each new N is a kernel that only the driver's samples show; ERROR 3: it keeps none
//	gpu [mode=N unified=1]        its nvmlComputeMode_t, 3 is "exclusive process"; it has no memory of its own
//	gpu [fabric=STATE status=ERROR]   its NVLink fabric: 0 it has none, 1 not started, 2 in progress, 3 completed with that status
//	gpu [limits=ERROR]            setting a memory limit fails; -1: it succeeds without effect
//	mig [gpu=INDEX uuid= mem= used=] model=…     a device of the last gpu, or of that index
//	process pid= [gpu=INDEX mig=INDEX mem= type=C|G|C+G]   uses the last gpu or mig, or that one
//	process [util=N]              without it on any process of a gpu, the driver does not tell which ones work
//	link A B LEVEL                how near two gpus are: nvlink, or a number of nvmlGpuTopologyLevel_t
//	fault init=ERROR | fault call=ERROR | fault exit=CODE | fault hang
//
// ERROR is a number of nvmlReturn_t: 9 no driver, 15 lost, 999 unknown. With "fault hang", a call
// blocks until the line is removed. With "fault exit", it ends the process. Cards without a UUID
// are named after the host and their index: GPU-h1-0, MIG-h1-0-1.
//
// A process computes (C, the default), draws (G) or does both. ACTION is a number of
// nvmlDeviceGpuRecoveryAction_t: 0 none, 1 reset, 2 reboot. Without it the driver is too old to know.
//
// Drivers from 615 on limit the memory of control groups. Each limit that was set is a line in the file
// FAKE_NVML.limits: UUID, group, the group's inode, soft and hard limit in MiB.
#define NVML_NO_UNVERSIONED_FUNC_DEFS 1
#define _GNU_SOURCE
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <unistd.h>

#include "nvml.h"

enum { MOST_GPUS = 16, MOST_MIGS = 8, MOST_LINES = 128, WHOLE = -1 };

struct card {
	int lost, xid, recovery, numa, temp, power, util, bursts, samples;
	int mode, unified, limits, fabric, status;
	unsigned bus;
	unsigned long long mem, reserved, used;
	char uuid[80], model[96];
	char brand[16], arch[16];
};

struct process {
	int gpu, mig;
	unsigned pid;
	unsigned long long mem;
	char type[4];
	int util;
};

struct link {
	int a, b, level; // level -1: NVLink
};

static struct machine {
	char driver[80];
	int cuda, gpus, migs[MOST_GPUS], processes, links;
	int init, call, hang, quit;
	struct card card[MOST_GPUS][1 + MOST_MIGS]; // the GPU, then its MIG devices
	struct process process[MOST_LINES];
	struct link link[MOST_LINES];
} m;

// handles are opaque to callers. Only their position counts.
static char handles[MOST_GPUS * (1 + MOST_MIGS)];
#define HANDLE(gpu, mig) ((nvmlDevice_t){(void *)&handles[(gpu) * (1 + MOST_MIGS) + 1 + (mig)]})
#define PLACE(d) ((int)((char *)(d).handle - handles))
#define GPU(d) (PLACE(d) / (1 + MOST_MIGS))
#define MIG(d) (PLACE(d) % (1 + MOST_MIGS) - 1)
#define CARD(d) (&m.card[GPU(d)][1 + MIG(d)])

// value copies the text after KEY= in the line. It returns 0 if the key is missing.
static int value(const char *line, const char *key, char *to, size_t room) {
	char want[32];
	snprintf(want, sizeof want, " %s=", key);
	const char *at = strstr(line, want);
	if (!at) return 0;
	at += strlen(want);
	size_t n = strcmp(key, "model") ? strcspn(at, " \t\n") : strcspn(at, "\n");
	snprintf(to, room, "%.*s", (int)n, at);
	return 1;
}

static long long number(const char *line, const char *key, long long otherwise) {
	char text[32];
	return value(line, key, text, sizeof text) ? atoll(text) : otherwise;
}

static int within(long long n, int most) { return n < 0 ? 0 : n >= most ? most - 1 : (int)n; }

// sizes has the total and the reserved MiB of real GPUs, by the end of the model's name, from public output of "nvidia-smi -q".
// The reserve also depends on the driver, whose version follows each entry.
static const struct size {
	const char *model;
	int mem, reserved;
} sizes[] = {
	// github.com/influxdata/telegraf, plugins/inputs/nvidia_smi/testdata
	{"RTX 3060", 12288, 368},       // 570
	{"RTX 3080", 10240, 397},       // 595
	{"RTX 3090", 24576, 316},       // 525
	{"Tesla T4", 15360, 388},       // 515
	{"A10G", 23028, 435},           // 515
	{"A100-SXM4-80GB", 81920, 869}, // 535
	// github.com/utkuozdemir/nvidia_gpu_exporter, internal/captures
	{"RTX 2080 SUPER", 8192, 408},            // 595
	{"RTX 4080 SUPER", 16376, 434},           // 595
	{"L40S", 46068, 609},                     // 595
	{"H100 80GB HBM3", 81559, 479},           // 590
	{"H100 80GB HBM3 MIG 1g.10gb", 9984, 0},  // 590
	{"H100 80GB HBM3 MIG 2g.20gb", 20096, 0}, // 590
	{"H100 80GB HBM3 MIG 3g.40gb", 40448, 0}, // 590
	{"H200", 143771, 614},                    // 590
	{"H200 MIG 1g.18gb", 16384, 0},           // 590
	{"H200 MIG 2g.35gb", 33280, 0},           // 590
	// the notes "NCCL 4x4090 Baseline" of May 2026, on GitHub
	{"RTX 4090", 24564, 484}, // 580
	// All other models have the size of a TITAN Xp, whose reserve these sources lack.
	{"", 12288, 0},
};

static const struct size *size_of(const char *model) {
	for (const struct size *s = sizes;; s++) {
		size_t have = strlen(model), want = strlen(s->model);
		if (have >= want && !strcmp(model + have - want, s->model)) return s;
	}
}

// arch_of returns the compute capability of a model. All others have that of a TITAN Xp.
static const char *arch_of(const char *model) {
	static const char *const known[][2] = {
		{"V100", "7.0"}, {"T4", "7.5"}, {"RTX 20", "7.5"}, {"TITAN RTX", "7.5"}, {"A100", "8.0"}, {"RTX 30", "8.6"}, {"RTX A", "8.6"},
		{"A10", "8.6"}, {"A40", "8.6"}, {"RTX 40", "8.9"}, {"L4", "8.9"}, {"H100", "9.0"}, {"H200", "9.0"}, {"B200", "10.0"},
		{"RTX 50", "12.0"}, {"GB10", "12.1"},
	};
	for (size_t i = 0; i < sizeof known / sizeof *known; i++)
		if (strstr(model, known[i][0])) return known[i][1];
	return "6.1";
}

static void read_card(const char *line, int gpu, int mig) {
	char host[32] = "host", bus[32];
	gethostname(host, sizeof host - 1);
	struct card *c = &m.card[gpu][1 + mig];
	if (mig == WHOLE) snprintf(c->uuid, sizeof c->uuid, "GPU-%s-%d", host, gpu);
	else snprintf(c->uuid, sizeof c->uuid, "MIG-%s-%d-%d", host, gpu, mig);
	snprintf(c->model, sizeof c->model, "NVIDIA TITAN Xp");
	value(line, "uuid", c->uuid, sizeof c->uuid);
	value(line, "model", c->model, sizeof c->model);
	if (!value(line, "brand", c->brand, sizeof c->brand))
		strcpy(c->brand, strstr(c->model, "TITAN") ? "titan" : strstr(c->model, "GeForce") ? "geforce" : strstr(c->model, "Tesla") ? "tesla" : "nvidia");
	if (!value(line, "arch", c->arch, sizeof c->arch)) strcpy(c->arch, arch_of(c->model));
	c->mem = (unsigned long long)number(line, "mem", size_of(c->model)->mem) << 20;
	c->reserved = (unsigned long long)number(line, "reserved", size_of(c->model)->reserved) << 20;
	c->used = (unsigned long long)number(line, "used", 0) << 20;
	c->util = (int)number(line, "util", 0);
	c->bursts = (int)number(line, "bursts", 0);
	c->samples = (int)number(line, "samples", 0);
	c->temp = (int)number(line, "temp", 30);
	c->power = (int)number(line, "power", 10) * 1000;
	c->numa = (int)number(line, "numa", 0);
	c->xid = (int)number(line, "xid", 0);
	c->recovery = (int)number(line, "recovery", -1);
	c->mode = (int)number(line, "mode", 0);
	c->unified = (int)number(line, "unified", 0);
	c->limits = (int)number(line, "limits", 0);
	c->fabric = (int)number(line, "fabric", 0);
	c->status = (int)number(line, "status", 0);
	c->lost = (int)number(line, "fault", 0);
	c->bus = value(line, "bus", bus, sizeof bus) ? (unsigned)strtoul(bus, NULL, 16) : 0x3b + (unsigned)gpu;
}

static void read_line(const char *line) {
	int last = m.gpus - 1, a, b, n = 0;
	if (sscanf(line, "driver %79s", m.driver) == 1) return;
	if (sscanf(line, "cuda %d.%d", &a, &b) == 2) {
		m.cuda = 1000 * a + 10 * b;
	} else if (!strncmp(line, "gpu", 3) && m.gpus < MOST_GPUS) {
		read_card(line, m.gpus++, WHOLE);
	} else if (!strncmp(line, "mig", 3) && m.gpus) {
		a = within(number(line, "gpu", last), m.gpus);
		if (m.migs[a] < MOST_MIGS) read_card(line, a, m.migs[a]), m.migs[a]++;
	} else if (!strncmp(line, "process", 7) && m.processes < MOST_LINES) {
		a = within(number(line, "gpu", last), MOST_GPUS);
		m.process[m.processes++] = (struct process){
			a, (int)number(line, "mig", m.migs[a] - 1), (unsigned)number(line, "pid", 0),
			(unsigned long long)number(line, "mem", 100) << 20, "C", (int)number(line, "util", -1)};
		value(line, "type", m.process[m.processes - 1].type, sizeof m.process->type);
	} else if (sscanf(line, "link %d %d %n", &a, &b, &n) == 2 && n && m.links < MOST_LINES) {
		m.link[m.links++] = (struct link){a, b, strncmp(line + n, "nvlink", 6) ? atoi(line + n) : -1};
	} else if (!strncmp(line, "fault", 5)) {
		m.hang |= strstr(line, " hang") != NULL;
		m.init = (int)number(line, "init", m.init);
		m.call = (int)number(line, "call", m.call);
		m.quit = (int)number(line, "exit", m.quit);
	}
}

// file returns the name of the file. CDI hooks run without the engine's environment, so they get that of a host of the lab.
static const char *file(void) { return getenv("FAKE_NVML") ?: "/run/lab/host/gpus"; }

#include "cuda_processes.h"

// look reads the file, and then hangs, exits or fails as the file says.
static nvmlReturn_t look(void) {
	char line[512];
	do {
		if (m.hang) usleep(20000);
		memset(&m, 0, sizeof m);
		snprintf(m.driver, sizeof m.driver, "550.54.15");
		m.cuda = 12040;
		FILE *f = fopen(file(), "r");
		if (!f) return NVML_ERROR_DRIVER_NOT_LOADED;
		while (fgets(line, sizeof line, f)) read_line(line);
		fclose(f);
	} while (m.hang);
	add_cuda_processes();
	if (m.quit) {
		fprintf(stderr, "symbol lookup error: undefined symbol: nvmlFake\n");
		_exit(m.quit);
	}
	return m.call;
}

// find reads the file and returns an error if the device no longer exists.
static nvmlReturn_t find(nvmlDevice_t d) {
	nvmlReturn_t r = look();
	if (r) return r;
	if (PLACE(d) < 0 || PLACE(d) >= (int)sizeof handles) return NVML_ERROR_INVALID_ARGUMENT;
	if (GPU(d) >= m.gpus || MIG(d) >= m.migs[GPU(d)]) return NVML_ERROR_GPU_IS_LOST;
	if (m.card[GPU(d)][0].lost) return m.card[GPU(d)][0].lost;
	return CARD(d)->lost;
}
#define FIND(d) do { nvmlReturn_t r = find(d); if (r) return r; } while (0)
#define LOOK() do { nvmlReturn_t r = look(); if (r) return r; } while (0)
#define WHOLE_ONLY(d) do { if (MIG(d) != WHOLE) return NVML_ERROR_NOT_SUPPORTED; } while (0)

static nvmlReturn_t text(char *to, unsigned room, const char *from) {
	if (strlen(from) >= room) return NVML_ERROR_INSUFFICIENT_SIZE;
	strcpy(to, from);
	return NVML_SUCCESS;
}

nvmlReturn_t nvmlInit_v2(void) {
	nvmlReturn_t r = look();
	return m.init ? (nvmlReturn_t)m.init : r;
}

nvmlReturn_t nvmlShutdown(void) { return NVML_SUCCESS; }

const char *nvmlErrorString(nvmlReturn_t r) {
	switch (r) {
	case NVML_SUCCESS: return "Success";
	case NVML_ERROR_NOT_SUPPORTED: return "Not Supported";
	case NVML_ERROR_NOT_FOUND: return "Not Found";
	case NVML_ERROR_DRIVER_NOT_LOADED: return "Driver Not Loaded";
	case NVML_ERROR_GPU_IS_LOST: return "GPU is lost";
	case NVML_ERROR_INSUFFICIENT_SIZE: return "Insufficient Size";
	case NVML_ERROR_INVALID_ARGUMENT: return "Invalid Argument";
	default: return "Unknown Error";
	}
}

nvmlReturn_t nvmlSystemGetDriverVersion(char *to, unsigned room) { LOOK(); return text(to, room, m.driver); }
nvmlReturn_t nvmlSystemGetCudaDriverVersion(int *version) { LOOK(); *version = m.cuda; return NVML_SUCCESS; }

nvmlReturn_t nvmlDeviceGetCount_v2(unsigned *count) { LOOK(); *count = (unsigned)m.gpus; return NVML_SUCCESS; }

nvmlReturn_t nvmlDeviceGetHandleByIndex_v2(unsigned index, nvmlDevice_t *d) {
	LOOK();
	if (index >= (unsigned)m.gpus) return NVML_ERROR_INVALID_ARGUMENT;
	*d = HANDLE(index, WHOLE);
	return m.card[index][0].lost;
}

nvmlReturn_t nvmlDeviceGetHandleByUUID(const char *uuid, nvmlDevice_t *d) {
	LOOK();
	for (int gpu = 0; gpu < m.gpus; gpu++)
		for (int mig = WHOLE; mig < m.migs[gpu]; mig++)
			if (!strcmp(m.card[gpu][1 + mig].uuid, uuid)) return *d = HANDLE(gpu, mig), m.card[gpu][0].lost;
	return NVML_ERROR_NOT_FOUND;
}

nvmlReturn_t nvmlDeviceGetIndex(nvmlDevice_t d, unsigned *index) { FIND(d); *index = (unsigned)(MIG(d) == WHOLE ? GPU(d) : MIG(d)); return NVML_SUCCESS; }
nvmlReturn_t nvmlDeviceGetName(nvmlDevice_t d, char *to, unsigned room) { FIND(d); return text(to, room, CARD(d)->model); }
nvmlReturn_t nvmlDeviceGetUUID(nvmlDevice_t d, char *to, unsigned room) { FIND(d); return text(to, room, CARD(d)->uuid); }

nvmlReturn_t nvmlDeviceGetBrand(nvmlDevice_t d, nvmlBrandType_t *to) {
	static const char *names[] = {"unknown", "quadro", "tesla", "nvs", "grid", "geforce", "titan", "vapps", "vpc", "vcs", "vws",
		"cloudgaming", "quadrortx", "nvidiartx", "nvidia", "geforcertx", "titanrtx"}; // in the order of nvmlBrandType_t
	FIND(d);
	*to = NVML_BRAND_UNKNOWN;
	for (unsigned i = 0; i < sizeof names / sizeof *names; i++)
		if (!strcasecmp(names[i], m.card[GPU(d)][0].brand)) *to = (nvmlBrandType_t)i;
	return NVML_SUCCESS;
}
nvmlReturn_t nvmlDeviceGetCudaComputeCapability(nvmlDevice_t d, int *major, int *minor) {
	FIND(d);
	return sscanf(m.card[GPU(d)][0].arch, "%d.%d", major, minor) == 2 ? NVML_SUCCESS : NVML_ERROR_NOT_SUPPORTED;
}

static void pci(const struct card *c, nvmlPciInfo_t *to) {
	memset(to, 0, sizeof *to);
	to->bus = c->bus;
	snprintf(to->busId, sizeof to->busId, "00000000:%02X:00.0", c->bus);
	snprintf(to->busIdLegacy, sizeof to->busIdLegacy, "0000:%02X:00.0", c->bus);
}
nvmlReturn_t nvmlDeviceGetMinorNumber(nvmlDevice_t d, unsigned *minor) { FIND(d); WHOLE_ONLY(d); *minor = (unsigned)GPU(d); return NVML_SUCCESS; }

nvmlReturn_t nvmlDeviceGetPciInfo_v3(nvmlDevice_t d, nvmlPciInfo_t *to) { FIND(d); pci(&m.card[GPU(d)][0], to); return NVML_SUCCESS; }

nvmlReturn_t nvmlDeviceGetMemoryAffinity(nvmlDevice_t d, unsigned words, unsigned long *set, nvmlAffinityScope_t scope) {
	(void)scope;
	FIND(d);
	if (!words) return NVML_ERROR_INSUFFICIENT_SIZE;
	memset(set, 0, words * sizeof *set);
	if (m.card[GPU(d)][0].numa < 0) return NVML_ERROR_NOT_SUPPORTED;
	set[0] = 1UL << m.card[GPU(d)][0].numa;
	return NVML_SUCCESS;
}

static unsigned long long free_memory(const struct card *c) { return c->mem > c->reserved + c->used ? c->mem - c->reserved - c->used : 0; }

// Drivers before 510 leave their reserve out of the total. Later ones count it as used, except in version 2 of the call.
static int reports_reserve(void) { return atoi(m.driver) >= 510; }

nvmlReturn_t nvmlDeviceGetMemoryInfo(nvmlDevice_t d, nvmlMemory_t *to) {
	FIND(d);
	if (CARD(d)->unified) return NVML_ERROR_NOT_SUPPORTED;
	*to = (nvmlMemory_t){.total = CARD(d)->mem - (reports_reserve() ? 0 : CARD(d)->reserved), .free = free_memory(CARD(d))};
	to->used = to->total - to->free;
	return NVML_SUCCESS;
}

nvmlReturn_t nvmlDeviceGetMemoryInfo_v2(nvmlDevice_t d, nvmlMemory_v2_t *to) {
	FIND(d);
	if (!reports_reserve()) return NVML_ERROR_FUNCTION_NOT_FOUND;
	if (to->version != nvmlMemory_v2) return NVML_ERROR_ARGUMENT_VERSION_MISMATCH;
	if (CARD(d)->unified) return NVML_ERROR_NOT_SUPPORTED;
	*to = (nvmlMemory_v2_t){.version = nvmlMemory_v2, .total = CARD(d)->mem, .reserved = CARD(d)->reserved, .used = CARD(d)->used, .free = free_memory(CARD(d))};
	return NVML_SUCCESS;
}

nvmlReturn_t nvmlDeviceGetComputeMode(nvmlDevice_t d, nvmlComputeMode_t *to) { FIND(d); *to = (nvmlComputeMode_t)CARD(d)->mode; return NVML_SUCCESS; }

// open_limits opens the file of limits. Inode tells a control group from an earlier one of the same name.
static nvmlReturn_t open_limits(nvmlDevice_t d, const char *group, FILE **f, unsigned long long *inode) {
	char name[512];
	struct stat is;
	FIND(d);
	WHOLE_ONLY(d);
	if (atoi(m.driver) < 615) return NVML_ERROR_FUNCTION_NOT_FOUND;
	snprintf(name, sizeof name, "%s.limits", file());
	if (stat(group, &is) || !(*f = fopen(name, "a+"))) return NVML_ERROR_OPERATING_SYSTEM;
	*inode = is.st_ino;
	return NVML_SUCCESS;
}

nvmlReturn_t nvmlDeviceSetMemoryLimits_v1(nvmlDevice_t d, nvmlSetMemoryLimits_v1_t *l) {
	FILE *f;
	unsigned long long inode;
	nvmlReturn_t r = open_limits(d, l->nameSpace, &f, &inode);
	if (r) return r;
	if (l->softLimit > l->hardLimit || (l->hardLimit > CARD(d)->mem && l->hardLimit != NVML_DEVICE_MEMORY_LIMIT_MAX)) r = NVML_ERROR_INVALID_ARGUMENT;
	else if (CARD(d)->limits > 0) r = (nvmlReturn_t)CARD(d)->limits;
	else if (!CARD(d)->limits) fprintf(f, "%s %s %llu %llu %llu\n", CARD(d)->uuid, l->nameSpace, inode, l->softLimit >> 20, l->hardLimit >> 20);
	fclose(f);
	return r;
}

nvmlReturn_t nvmlDeviceGetMemoryLimits_v1(nvmlDevice_t d, nvmlGetMemoryLimits_v1_t *l) {
	FILE *f;
	char uuid[80];
	unsigned long long inode, of, soft, hard;
	nvmlReturn_t r = open_limits(d, l->nameSpace, &f, &inode);
	if (r) return r;
	for (r = NVML_ERROR_NOT_FOUND; fscanf(f, "%79s %*s %llu %llu %llu", uuid, &of, &soft, &hard) == 4;)
		if (of == inode && !strcmp(uuid, CARD(d)->uuid)) l->softLimit = soft << 20, l->hardLimit = hard << 20, r = NVML_SUCCESS;
	fclose(f);
	return r;
}

// A GPU with MIG devices does not report its utilization, and neither do the devices.
nvmlReturn_t nvmlDeviceGetUtilizationRates(nvmlDevice_t d, nvmlUtilization_t *to) {
	FIND(d);
	if (MIG(d) != WHOLE || m.migs[GPU(d)]) return NVML_ERROR_NOT_SUPPORTED;
	*to = (nvmlUtilization_t){.gpu = (unsigned)CARD(d)->util};
	return CARD(d)->util < 0 ? NVML_ERROR_NOT_SUPPORTED : NVML_SUCCESS;
}

// The buffer has two samples: the last burst, and the present utilization.
nvmlReturn_t nvmlDeviceGetSamples(nvmlDevice_t d, nvmlSamplingType_t kind, unsigned long long seen, nvmlValueType_t *type, unsigned *count, nvmlSample_t *to) {
	static struct { int number; unsigned long long at; } burst[MOST_GPUS];
	FIND(d);
	if (kind != NVML_GPU_UTILIZATION_SAMPLES || MIG(d) != WHOLE || m.migs[GPU(d)] || CARD(d)->util < 0) return NVML_ERROR_NOT_SUPPORTED;
	if (CARD(d)->samples) return CARD(d)->samples;
	struct timeval clock;
	gettimeofday(&clock, NULL);
	unsigned long long now = clock.tv_sec * 1000000ULL + clock.tv_usec;
	if (burst[GPU(d)].number != CARD(d)->bursts) burst[GPU(d)].number = CARD(d)->bursts, burst[GPU(d)].at = now - 1;
	*type = NVML_VALUE_TYPE_UNSIGNED_INT;
	if (!to) return *count = 2, NVML_SUCCESS;
	if (!*count) return NVML_ERROR_INVALID_ARGUMENT;
	const nvmlSample_t all[] = {{burst[GPU(d)].at, {.uiVal = 30}}, {now, {.uiVal = (unsigned)CARD(d)->util}}};
	unsigned n = 0;
	for (int i = 0; i < 2 && n < *count; i++)
		if (all[i].timeStamp > seen) to[n++] = all[i];
	*count = n;
	return n ? NVML_SUCCESS : NVML_ERROR_NOT_FOUND;
}

nvmlReturn_t nvmlDeviceGetTemperature(nvmlDevice_t d, nvmlTemperatureSensors_t sensor, unsigned *to) {
	(void)sensor;
	FIND(d);
	WHOLE_ONLY(d);
	*to = (unsigned)CARD(d)->temp;
	return CARD(d)->temp < 0 ? NVML_ERROR_NOT_SUPPORTED : NVML_SUCCESS;
}
nvmlReturn_t nvmlDeviceGetPowerUsage(nvmlDevice_t d, unsigned *to) { FIND(d); WHOLE_ONLY(d); *to = (unsigned)CARD(d)->power; return NVML_SUCCESS; }

static const struct link *linked(int a, int b) {
	for (int i = 0; i < m.links; i++)
		if ((m.link[i].a == a && m.link[i].b == b) || (m.link[i].a == b && m.link[i].b == a)) return &m.link[i];
	return NULL;
}

nvmlReturn_t nvmlDeviceGetTopologyCommonAncestor(nvmlDevice_t d, nvmlDevice_t e, nvmlGpuTopologyLevel_t *to) {
	FIND(d);
	FIND(e);
	const struct link *l = linked(GPU(d), GPU(e));
	int near = m.card[GPU(d)][0].numa == m.card[GPU(e)][0].numa;
	*to = GPU(d) == GPU(e) ? NVML_TOPOLOGY_INTERNAL : near ? NVML_TOPOLOGY_NODE : NVML_TOPOLOGY_SYSTEM;
	if (l && l->level >= 0) *to = (nvmlGpuTopologyLevel_t)l->level;
	return NVML_SUCCESS;
}

// peer returns the GPU at the other end of a card's n-th NVLink, or -1 if that link is down.
static int peer(int gpu, unsigned n) {
	for (int i = 0; i < m.links; i++)
		if (m.link[i].level < 0 && (m.link[i].a == gpu || m.link[i].b == gpu) && !n--)
			return m.link[i].a == gpu ? m.link[i].b : m.link[i].a;
	return -1;
}

nvmlReturn_t nvmlDeviceGetNvLinkState(nvmlDevice_t d, unsigned n, nvmlEnableState_t *to) {
	FIND(d);
	if (!m.links || n >= NVML_NVLINK_MAX_LINKS) return NVML_ERROR_NOT_SUPPORTED;
	*to = peer(GPU(d), n) < 0 ? NVML_FEATURE_DISABLED : NVML_FEATURE_ENABLED;
	return NVML_SUCCESS;
}

nvmlReturn_t nvmlDeviceGetNvLinkRemotePciInfo_v2(nvmlDevice_t d, unsigned n, nvmlPciInfo_t *to) {
	FIND(d);
	int other = peer(GPU(d), n);
	if (other < 0 || other >= m.gpus) return NVML_ERROR_NOT_SUPPORTED;
	pci(&m.card[other][0], to);
	return NVML_SUCCESS;
}

nvmlReturn_t nvmlDeviceGetMigMode(nvmlDevice_t d, unsigned *now, unsigned *then) {
	FIND(d);
	*now = *then = m.migs[GPU(d)] > 0;
	return NVML_SUCCESS;
}
nvmlReturn_t nvmlDeviceGetMaxMigDeviceCount(nvmlDevice_t d, unsigned *count) { FIND(d); *count = m.migs[GPU(d)] ? MOST_MIGS : 0; return NVML_SUCCESS; }

nvmlReturn_t nvmlDeviceGetMigDeviceHandleByIndex(nvmlDevice_t d, unsigned index, nvmlDevice_t *mig) {
	FIND(d);
	if (index >= (unsigned)m.migs[GPU(d)]) return NVML_ERROR_NOT_FOUND;
	*mig = HANDLE(GPU(d), (int)index);
	return NVML_SUCCESS;
}

// The name of a MIG device contains the number of its slices: "… MIG 3g.40gb", "… MIG
// 1c.3g.40gb".
nvmlReturn_t nvmlDeviceGetAttributes_v2(nvmlDevice_t d, nvmlDeviceAttributes_t *to) {
	FIND(d);
	if (MIG(d) == WHOLE) return NVML_ERROR_NOT_SUPPORTED;
	const char *profile = strstr(CARD(d)->model, "MIG ");
	int slices = profile ? atoi(profile + 4) : 1;
	*to = (nvmlDeviceAttributes_t){.gpuInstanceSliceCount = (unsigned)slices, .computeInstanceSliceCount = (unsigned)slices,
		.multiprocessorCount = 14 * (unsigned)slices, .memorySizeMB = CARD(d)->mem >> 20};
	return NVML_SUCCESS;
}

// Each MIG device is the only compute instance, 0, of a GPU instance of its own. Both have the device's
// handle, and the first profile.
#define MIG_ONLY(d) do { if (MIG(d) == WHOLE) return NVML_ERROR_NOT_SUPPORTED; } while (0)

nvmlReturn_t nvmlDeviceIsMigDeviceHandle(nvmlDevice_t d, unsigned *is) { FIND(d); *is = MIG(d) != WHOLE; return NVML_SUCCESS; }
nvmlReturn_t nvmlDeviceGetDeviceHandleFromMigDeviceHandle(nvmlDevice_t d, nvmlDevice_t *whole) { FIND(d); MIG_ONLY(d); *whole = HANDLE(GPU(d), WHOLE); return NVML_SUCCESS; }
nvmlReturn_t nvmlDeviceGetGpuInstanceId(nvmlDevice_t d, unsigned *id) { FIND(d); MIG_ONLY(d); *id = (unsigned)MIG(d) + 1; return NVML_SUCCESS; }
nvmlReturn_t nvmlDeviceGetComputeInstanceId(nvmlDevice_t d, unsigned *id) { FIND(d); MIG_ONLY(d); *id = 0; return NVML_SUCCESS; }

nvmlReturn_t nvmlDeviceGetGpuInstanceById(nvmlDevice_t d, unsigned id, nvmlGpuInstance_t *to) {
	FIND(d);
	if (id < 1 || id > (unsigned)m.migs[GPU(d)]) return NVML_ERROR_NOT_FOUND;
	to->handle = (void *)HANDLE(GPU(d), (int)id - 1).handle;
	return NVML_SUCCESS;
}
nvmlReturn_t nvmlGpuInstanceGetComputeInstanceById(nvmlGpuInstance_t i, unsigned id, nvmlComputeInstance_t *to) {
	to->handle = (void *)i.handle;
	return id ? NVML_ERROR_NOT_FOUND : NVML_SUCCESS;
}
nvmlReturn_t nvmlGpuInstanceGetInfo(nvmlGpuInstance_t i, nvmlGpuInstanceInfo_t *to) {
	*to = (nvmlGpuInstanceInfo_t){.device = HANDLE(GPU(i), WHOLE), .id = (unsigned)MIG(i) + 1};
	return NVML_SUCCESS;
}
nvmlReturn_t nvmlComputeInstanceGetInfo_v2(nvmlComputeInstance_t i, nvmlComputeInstanceInfo_t *to) {
	*to = (nvmlComputeInstanceInfo_t){.device = HANDLE(GPU(i), WHOLE), .gpuInstance = {(void *)i.handle}};
	return NVML_SUCCESS;
}
nvmlReturn_t nvmlDeviceGetGpuInstanceProfileInfo(nvmlDevice_t d, unsigned profile, nvmlGpuInstanceProfileInfo_t *to) {
	FIND(d);
	memset(to, 0, sizeof *to);
	return profile ? NVML_ERROR_NOT_SUPPORTED : NVML_SUCCESS;
}
nvmlReturn_t nvmlGpuInstanceGetComputeInstanceProfileInfo(nvmlGpuInstance_t i, unsigned profile, unsigned engines, nvmlComputeInstanceProfileInfo_t *to) {
	(void)i;
	memset(to, 0, sizeof *to);
	return profile || engines ? NVML_ERROR_NOT_SUPPORTED : NVML_SUCCESS;
}

// A whole GPU also reports the processes on its MIG devices.
static nvmlReturn_t list_processes(nvmlDevice_t d, char type, unsigned *count, nvmlProcessInfo_t *to) {
	FIND(d);
	unsigned n = 0;
	for (int i = 0; i < m.processes; i++) {
		const struct process *p = &m.process[i];
		if (p->gpu != GPU(d) || (MIG(d) != WHOLE && p->mig != MIG(d)) || !strchr(p->type, type)) continue;
		if (n < *count) to[n] = (nvmlProcessInfo_t){.pid = p->pid, .usedGpuMemory = p->mem,
			.gpuInstanceId = p->mig == WHOLE ? ~0U : (unsigned)p->mig + 1, .computeInstanceId = p->mig == WHOLE ? ~0U : 0};
		n++;
	}
	int fits = n <= *count;
	*count = n;
	return fits ? NVML_SUCCESS : NVML_ERROR_INSUFFICIENT_SIZE;
}
nvmlReturn_t nvmlDeviceGetComputeRunningProcesses_v3(nvmlDevice_t d, unsigned *count, nvmlProcessInfo_t *to) { return list_processes(d, 'C', count, to); }
nvmlReturn_t nvmlDeviceGetGraphicsRunningProcesses_v3(nvmlDevice_t d, unsigned *count, nvmlProcessInfo_t *to) { return list_processes(d, 'G', count, to); }

// Only processes that work have a sample.
nvmlReturn_t nvmlDeviceGetProcessUtilization(nvmlDevice_t d, nvmlProcessUtilizationSample_t *to, unsigned *count, unsigned long long seen) {
	FIND(d);
	WHOLE_ONLY(d);
	unsigned n = 0, tells = 0, room = to ? *count : 0;
	for (const struct process *p = m.process; p < m.process + m.processes; p++) {
		if (p->gpu != GPU(d) || p->util < 0) continue;
		tells = 1;
		if (p->util && n++ < room) to[n - 1] = (nvmlProcessUtilizationSample_t){.pid = p->pid, .timeStamp = seen + 1, .smUtil = (unsigned)p->util};
	}
	*count = n;
	return !tells ? NVML_ERROR_NOT_SUPPORTED : !n ? NVML_ERROR_NOT_FOUND : n > room ? NVML_ERROR_INSUFFICIENT_SIZE : NVML_SUCCESS;
}

nvmlReturn_t nvmlDeviceGetGpuFabricInfo(nvmlDevice_t d, nvmlGpuFabricInfo_t *info) {
	FIND(d);
	*info = (nvmlGpuFabricInfo_t){.state = (nvmlGpuFabricState_t)CARD(d)->fabric, .status = (nvmlReturn_t)CARD(d)->status};
	return NVML_SUCCESS;
}

// Each field has its own result. The only known field is the recovery action.
nvmlReturn_t nvmlDeviceGetFieldValues(nvmlDevice_t d, int count, nvmlFieldValue_t *fields) {
	FIND(d);
	for (nvmlFieldValue_t *f = fields; f < fields + count; f++) {
		int known = f->fieldId == NVML_FI_DEV_GET_GPU_RECOVERY_ACTION && MIG(d) == WHOLE && CARD(d)->recovery >= 0;
		f->nvmlReturn = known ? NVML_SUCCESS : NVML_ERROR_NOT_SUPPORTED;
		f->valueType = NVML_VALUE_TYPE_UNSIGNED_INT;
		f->value.uiVal = known ? (unsigned)CARD(d)->recovery : 0;
	}
	return NVML_SUCCESS;
}

// There is one set of events. A GPU reports each new value of its xid once.
static int watched[MOST_GPUS], reported[MOST_GPUS];

nvmlReturn_t nvmlEventSetCreate(nvmlEventSet_t *set) { LOOK(); set->handle = (void *)watched; return NVML_SUCCESS; }

nvmlReturn_t nvmlDeviceRegisterEvents(nvmlDevice_t d, unsigned long long types, nvmlEventSet_t set) {
	(void)set;
	FIND(d);
	WHOLE_ONLY(d);
	watched[GPU(d)] = (types & nvmlEventTypeXidCriticalError) != 0;
	return NVML_SUCCESS;
}

nvmlReturn_t nvmlEventSetWait_v2(nvmlEventSet_t set, nvmlEventData_t *to, unsigned milliseconds) {
	(void)set, (void)milliseconds;
	LOOK();
	for (int gpu = 0; gpu < m.gpus; gpu++) {
		int xid = m.card[gpu][0].xid;
		if (!watched[gpu] || !xid || xid == reported[gpu]) continue;
		reported[gpu] = xid;
		*to = (nvmlEventData_t){.device = HANDLE(gpu, WHOLE), .eventType = nvmlEventTypeXidCriticalError, .eventData = (unsigned)xid};
		return NVML_SUCCESS;
	}
	return NVML_ERROR_TIMEOUT;
}
