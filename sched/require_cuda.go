package sched

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Many images bring CUDA's libraries without NVIDIA's variables, as PyTorch's own do. Such libraries run on every driver of
// their major version of CUDA and of later ones, so only that number counts here.

// Clues are what tells an image's version of CUDA, apart from NVIDIA's variables.
type Clues struct {
	// PyTorch is the version of CUDA for which the image's PyTorch was built, such as "13.0".
	PyTorch string
	// Packages are its Python packages, as NAME==VERSION with spaces between.
	Packages string
	// Names are its names, and then those of the images from which it was made.
	Names []string
	// Steps are the commands that have built it, the last first.
	Steps []string
}

// The values of [Requirement.Variable] for what the clues say.
const (
	inPyTorch  = "its PyTorch"
	inPackages = "its packages"
	inTag      = "its tag or that of its base"
	inHistory  = "its history"
)

// Each pattern's first group is a major version. Those from 16 on would be taken from versions of Ubuntu.
var (
	cudaOfVersion = regexp.MustCompile(`^(\d{1,2})(\.|$)`)
	cudaOfTorch   = regexp.MustCompile(`(?:^| )torch==[^ +]+\+cu(1\d)\d`)
	cudaOfRuntime = regexp.MustCompile(`(?:^| )(?:nvidia-cuda-runtime(?:-cu\d+)?|cuda-toolkit)==(1\d)\.`)
	cudaOfTag     = regexp.MustCompile(`(?i):(?:[^/]*[^/a-z])?cu(?:da)?[-_]?(1[0-5])\d?(?:[^/\d][^/]*)?$`)
	cudaOfStep    = regexp.MustCompile(`(?:\bCUDA_VERSION=|/whl/(?:nightly/)?cu)(1[0-5])`)
	cudaOfTerms   = regexp.MustCompile(`^cuda>=(\d{1,2})`)
)

// findMajor returns the lowest major version that a pattern finds, or 0.
func findMajor(pattern *regexp.Regexp, text string) (lowest int) {
	for _, found := range pattern.FindAllStringSubmatch(text, -1) {
		major, _ := strconv.Atoi(found[1]) // the group has only digits
		lowest = min(cmp.Or(lowest, major), major)
	}
	return lowest
}

// NamesCUDA reports whether the tag in an image's name tells a version of CUDA.
func NamesCUDA(name string) bool { return cudaOfTag.MatchString(name) }

// findCUDA returns the major version that the best clue tells, or 0. What is installed outweighs names and history, which stay
// when it is replaced. They are no clue if the image has NVIDIA's variables.
func (c *Clues) findCUDA(hasVariables bool) (major int, source string) {
	if major := findMajor(cudaOfVersion, c.PyTorch); major > 0 {
		return major, inPyTorch
	}
	if major := cmp.Or(findMajor(cudaOfTorch, c.Packages), findMajor(cudaOfRuntime, c.Packages)); major > 0 || hasVariables {
		return major, inPackages
	}

	for _, name := range c.Names {
		if major := findMajor(cudaOfTag, name); major > 0 {
			return major, inTag
		}
	}
	for _, step := range c.Steps {
		if major := findMajor(cudaOfStep, step); major > 0 {
			return major, inHistory
		}
	}
	return 0, ""
}

// firstWithoutVolta is the first version of CUDA that needs compute capability 7.5.
const firstWithoutVolta = 13

// require returns the requirements of NVIDIA's variables with what the clues add. Values has the environment.
func (c *Clues) require(list []Requirement, values map[string]string) []Requirement {
	declared := 0
	for _, q := range list {
		declared = max(declared, findMajor(cudaOfTerms, q.Terms))
	}
	major, source := c.findCUDA(declared > 0)
	if major == 0 || len(list) == maxRequirements {
		return list
	}

	var gpu []string
	if major >= firstWithoutVolta {
		gpu = []string{"arch>=7.5"}
	}
	alternatives := [][]string{append([]string{fmt.Sprintf("cuda>=%d", major)}, gpu...)}

	// NVIDIA's images bring libraries for forward compatibility, with which GPUs for servers run on an older driver.
	toolkit := findMajor(cudaOfVersion, values[legacyCUDA])
	isForwardCompatible := toolkit >= major || toolkit == 0 && strings.Contains(values[libraryPath], "/compat")
	switch {
	case declared >= major: // the variable lists those drivers itself
		alternatives = [][]string{gpu}
	case isForwardCompatible:
		alternatives = append(alternatives, slices.Concat([]string{"brand!=geforce", "brand!=titan"}, gpu))
	}

	var terms []string
	for _, conditions := range alternatives {
		terms = append(terms, strings.Join(conditions, ","))
	}
	if terms[0] == "" {
		return list
	}
	return append(list, Requirement{source, strings.Join(terms, " ")})
}

// pytorchImages are what refusals offer, the newest first, each with the GPUs that it runs on.
var pytorchImages = []struct{ name, terms string }{
	{"pytorch/pytorch:2.15.0-cuda13.2-cudnn9-runtime", "cuda>=13,arch>=7.5"},
	{"pytorch/pytorch:2.14.0-cuda12.6-cudnn9-runtime", "cuda>=12,arch>=5,arch<10"},
	{"pytorch/pytorch:2.11.0-cuda12.8-cudnn9-runtime", "cuda>=12,arch>=7.5"},
	{"pytorch/pytorch:2.7.1-cuda11.8-cudnn9-runtime", "cuda>=11,arch>=5,arch<10"},
}

// withGrace matches the models that come with an Arm processor, for which PyTorch has no images.
var withGrace = regexp.MustCompile(`\bG[HB]\d`)

// findImage returns an image that runs on the GPU, or "".
func (g *GPU) findImage() string {
	for _, image := range pytorchImages {
		if g.Traits.meet(image.terms) && !withGrace.MatchString(g.Model) {
			return image.name
		}
	}
	return ""
}
