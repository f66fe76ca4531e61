package protocol

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

const (
	// LabelData lists the datasets that a container mounts, as NAME[@VERSION]:/PATH between commas.
	LabelData = "ddocker.data"
	// LabelJobOutput is NAME:PATH. That directory of the job's successful members becomes a version of the dataset.
	LabelJobOutput = "ddocker.job.output"
)

// PathDatasets lists each [Dataset] that the caller may see. The parameter "name" selects NAME or NAME@VERSION.
const PathDatasets = "/ddocker/datasets"

// DatasetContent identifies the files of a version.
type DatasetContent struct {
	Digest string `json:"digest"` // of its manifest
	Bytes  int64  `json:"bytes"`
	Files  int64  `json:"files"`
}

// Dataset is one version of a dataset.
type Dataset struct {
	ID      string `json:"id"`
	Name    string `json:"name"`
	Version int    `json:"version"`
	Owner   string `json:"owner"`
	// The content is zero while the version waits for its job.
	DatasetContent
	Created time.Time `json:"created"`
	Used    time.Time `json:"used,omitzero"`
	// Hosts have a whole copy. Down are those of them that do not answer.
	Hosts   []string `json:"hosts"`
	Down    []string `json:"down,omitempty"`
	Fetches []Fetch  `json:"fetches,omitempty"`
	// NoSecondCopy says why no other host can take a copy of a version that only one live host has.
	NoSecondCopy string `json:"noSecondCopy,omitempty"`
	// Job is set if the version is a job's output. Failure says why the output cannot be made.
	Job     string `json:"job,omitempty"`
	Failure string `json:"failure,omitempty"`
	// MissingMembers of that job have not succeeded, so the version lacks their files.
	MissingMembers int `json:"missingMembers,omitempty"`
}

// Fetch is a copy of a dataset or an image that is on its way to a host, or that has recently failed there.
type Fetch struct {
	Host string `json:"host"`
	ID   string `json:"id"` // of the version or the image
	// Done and Total are bytes.
	Done  int64 `json:"done"`
	Total int64 `json:"total"`
	// Failure is empty while the copy goes on. NoSpace says that the cause is the host's disk.
	Failure string `json:"failure,omitempty"`
	NoSpace bool   `json:"noSpace,omitempty"`
}

// DatasetRef is NAME or NAME@VERSION. Version 0 means the newest.
type DatasetRef struct {
	Name    string
	Version int
}

var datasetName = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9_.-]{0,127}$`)

// CheckDatasetName returns an error unless a dataset may have the name.
func CheckDatasetName(name string) error {
	if !datasetName.MatchString(name) {
		return fmt.Errorf(`invalid dataset name %.200q: use at most 128 letters, digits, "_", "." and "-", and begin with a letter or digit`, name)
	}
	return nil
}

// ParseDatasetRef reads NAME or NAME@VERSION.
func ParseDatasetRef(text string) (DatasetRef, error) {
	name, number, hasVersion := strings.Cut(text, "@")
	if err := CheckDatasetName(name); err != nil || !hasVersion {
		return DatasetRef{Name: name}, err
	}
	version, err := strconv.Atoi(number)
	if err != nil || version < 1 {
		return DatasetRef{}, fmt.Errorf(`invalid version in %.200q: use a number from "ddocker dataset ls", as in %s@1`, text, name)
	}
	return DatasetRef{name, version}, nil
}

// String returns the reference as users write it.
func (r DatasetRef) String() string {
	if r.Version == 0 {
		return r.Name
	}
	return r.Name + "@" + strconv.Itoa(r.Version)
}
