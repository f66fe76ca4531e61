package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
)

// coreShare matches the result of the benchmark in package gpu.
var coreShare = regexp.MustCompile(`([0-9.e+-]+) %core`)

// gpu measures the cost of reading eight GPUs at every interval. It runs the benchmark of
// package gpu, which has the child process and a simulated driver.
func (b *bench) gpu(ctx context.Context) error {
	cmd := exec.CommandContext(ctx, "go", "test", "-vet=off", "ddocker/machine/gpu", "-run", "^$", "-bench", "^BenchmarkReadingOfEightGPUs$", "-benchtime", fmt.Sprint(b.size(1000, 10), "x"), "-count", strconv.Itoa(b.n))
	cmd.Env = append(os.Environ(), "CGO_CFLAGS=-Wno-deprecated-declarations")
	out, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	share := sample{unit: "%"}
	for _, found := range coreShare.FindAllSubmatch(out, -1) {
		percent, err := strconv.ParseFloat(string(found[1]), 64)
		if err != nil {
			return err
		}
		share.values = append(share.values, percent)
	}
	b.report("reading 8 GPUs: CPU of one core, driver's own time aside", share.median(), "%.3f %%", share.String())
	return nil
}
