//go:build doctor

package doctor

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// callsCheck declares each call again after NVIDIA's header. A name that the header replaces is an outdated symbol.
const callsCheck = `#include <cuda.h>
#include "calls.h"
#define TEXT(symbol) #symbol
#define CHECK(symbol, parameters, names) \
	_Static_assert(__builtin_types_compatible_p(__typeof__(symbol), CUresult parameters), #symbol); \
	_Static_assert(sizeof #symbol == sizeof TEXT(symbol), #symbol);
CALLS(CHECK)
_Static_assert(__builtin_types_compatible_p(CUresult, unsigned) && sizeof(CUuuid) == 16, "types");
_Static_assert((int)OUT_OF_MEMORY == (int)CUDA_ERROR_OUT_OF_MEMORY && CUDA_SUCCESS == 0, "codes");
`

func TestNVIDIAsToolsAcceptTheCallsAndTheKernel(t *testing.T) {
	const source = "../../machine/gpu/cuda"
	run := func(input string, args ...string) {
		t.Helper()
		c := exec.Command(args[0], args[1:]...)
		c.Stdin = strings.NewReader(input)
		if out, err := c.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", args, err, out)
		}
	}
	for version, architectures := range map[string]string{"12": "50 61 70 86 90 120", "13": "75 80 89 100 121"} {
		dir, err := filepath.Abs("../../bin/cuda" + version)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := os.Stat(dir + "/bin/ptxas"); err != nil {
			run("", "micromamba", "create", "-qy", "-p", dir, "-c", "conda-forge", "--no-deps", "cuda-nvcc-tools="+version, "cuda-cudart-dev_linux-64="+version)
		}
		run(callsCheck, "cc", "-fsyntax-only", "-Werror", "-I", source, "-I", dir+"/targets/x86_64-linux/include", "-x", "c", "-")
		for sm := range strings.FieldsSeq(architectures) {
			run("", dir+"/bin/ptxas", "--warning-as-error", "-arch", "sm_"+sm, "-o", t.TempDir()+"/kernel", source+"/squares.ptx")
		}
	}
}
