package cdi_test

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	registry "tags.cncf.io/container-device-interface/pkg/cdi"

	"ddocker/machine/engine/cdi"
)

func TestAnAliasKeepsItsLimitAndReservesNothing(t *testing.T) {
	dirs, all := machine(t), cdi.Aliases{"part": {GPUs: []string{"GPU-a"}, Limit: 2050}, "whole": {GPUs: []string{"GPU-b"}}}
	write(t, dirs, all)
	if got := dirs.Read(); !reflect.DeepEqual(got, all) {
		t.Errorf("read %v, want %v", got, all)
	}
	cache, _ := registry.NewCache(registry.WithSpecDirs(dirs...), registry.WithAutoRefresh(false))
	for alias, want := range map[string][]string{
		"part":  {"NVIDIA_VISIBLE_DEVICES=GPU-a", "NVIDIA_GPU_MEMORY_LIMIT=2050", "NVIDIA_GPU_MEMORY_REQUEST=0"},
		"whole": {"NVIDIA_VISIBLE_DEVICES=GPU-b"},
	} {
		if got := cache.GetDevice(cdi.Prefix + alias).ContainerEdits.Env; !slices.Equal(got, want) {
			t.Errorf("%s sets %q, want %q", alias, got, want)
		}
	}
}

func TestOnlyGPUsWithTheHookAreLimitable(t *testing.T) {
	const gpu = "{name: GPU-b, containerEdits: {"
	dirs := machine(t)
	put(t, dirs[0], "nvidia.yaml", strings.Replace(toolkit, gpu, gpu+"hooks: [{hookName: createRuntime, path: /bin/sh, args: [hook, apply-cuda-memory-limits]}], ", 1))
	if got := dirs.ListLimitable([]string{"GPU-a", "GPU-b", "GPU-d"}, driver()); !slices.Equal(got, []string{"GPU-b"}) {
		t.Errorf("limitable are %q", got)
	}
}
