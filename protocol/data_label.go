package protocol

import (
	"errors"
	"fmt"
	"path"
	"strings"
	"unicode"
)

const (
	// MaxDataMounts is how many datasets a container can mount.
	MaxDataMounts = 32
	maxDataTarget = 512 // bytes
)

// QueryDataOnly makes a POST of [PathRestoreContainer] fetch the container's datasets, and restore nothing yet. If the restore
// would stop a container, it also verifies the backup's checksums.
const QueryDataOnly = "data-only"

// DataRequest is one entry of [LabelData]. Target is a clean, absolute path.
type DataRequest struct {
	Ref    DatasetRef
	Target string
	// Scratch asks for a writable layer over the files, which is thrown away when the container stops.
	Scratch bool
}

const optionScratch = "scratch"

// String returns the request as users write it.
func (r DataRequest) String() string {
	if r.Scratch {
		return r.Ref.String() + ":" + r.Target + ":" + optionScratch
	}
	return r.Ref.String() + ":" + r.Target
}

// ParseDataLabel reads the value of [LabelData], which may be empty.
func ParseDataLabel(label string) (requests []DataRequest, err error) {
	for entry := range strings.FieldsFuncSeq(label, func(r rune) bool { return r == ',' || r == '\n' }) {
		if entry = strings.TrimSpace(entry); entry == "" {
			continue
		}
		request, err := parseDataRequest(entry)
		if err != nil {
			return nil, fmt.Errorf("cannot mount %.200q as a dataset: %w", entry, err)
		}
		requests = append(requests, request)
	}
	return requests, nil
}

func parseDataRequest(entry string) (r DataRequest, err error) {
	name, rest, _ := strings.Cut(entry, ":")
	target, mode, _ := strings.Cut(rest, ":")
	if _, bare := cutOwner(name); strings.ContainsAny(bare, `/\`) || bare == "." || strings.HasSuffix(name, "/") {
		return r, errors.New(`first make the directory a dataset with "ddocker dataset create NAME DIR", then write NAME:/data`)
	}
	if r.Ref, err = ParseDatasetRef(name); err != nil {
		return r, err
	}
	r.Target, r.Scratch = path.Clean(target), mode == optionScratch
	top, _, _ := strings.Cut(strings.TrimPrefix(r.Target, "/"), "/")
	switch {
	case !path.IsAbs(target):
		return r, fmt.Errorf("write NAME[@VERSION]:/PATH with an absolute path in the container, as in %s:/data", r.Ref)
	case mode != "" && mode != "ro" && !r.Scratch:
		return r, errors.New("a dataset never changes, so the options are :ro, and :scratch for writes that are thrown away when the container stops")
	case top == "", top == "proc", top == "sys", top == "dev", r.Target == "/etc":
		return r, fmt.Errorf("the container needs its own /%s: choose another path, such as /data", top)
	case len(target) > maxDataTarget, strings.ContainsFunc(target, unicode.IsControl):
		return r, fmt.Errorf("the path must have at most %d bytes, and no control characters", maxDataTarget)
	}
	return r, nil
}
