// The part of nvml.c that finds the processes which use the lab's libcuda. Each of them describes its use in the name of
// its file descriptor 900, which needs no shared file and ends with the process.
#include <glob.h>

static void add_cuda_processes(void) {
	glob_t found;
	// Only a host of the lab has a /proc without the processes of other hosts.
	if (access("/run/lab/cards", F_OK) || glob("/proc/[0-9]*/fd/900", GLOB_NOSORT, NULL, &found)) return;
	for (char **path = found.gl_pathv; *path; path++) {
		char name[128] = "", line[128];
		int gpu, mig, mib, util;
		if (readlink(*path, name, sizeof name - 1) < 0 || sscanf(name, "/memfd:cuda %d %d %d %d", &gpu, &mig, &mib, &util) != 4) continue;
		if (gpu < 0 || gpu >= m.gpus || mig < WHOLE || mig >= m.migs[gpu]) continue;
		snprintf(line, sizeof line, "process pid=%d gpu=%d mig=%d mem=%d util=%d", atoi(*path + strlen("/proc/")), gpu, mig, mib, util);
		read_line(line);
		struct card *c = &m.card[gpu][1 + mig];
		c->used += (unsigned long long)mib << 20;
		if (c->util >= 0 && c->util < util) c->util = util;
	}
	globfree(&found);
}
