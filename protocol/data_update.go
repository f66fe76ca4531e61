package protocol

import (
	"errors"
	"fmt"
	"strings"
)

const (
	// PathContainerData gives a container that does not run other datasets. It takes a POST with [QueryData], and answers with a
	// [JobUpdated].
	PathContainerData = "/ddocker/containers/{}/data"
	// QueryData has what [ParseDataChanges] reads. [PathJobUpdate] takes it too.
	QueryData = "data"
)

// DataUpdated lists by name what an update has done to the containers that have one of the mounts.
type DataUpdated struct {
	// Mounts are the new mounts of the Switched containers, as in [LabelData].
	Mounts string `json:",omitempty"`
	// Started keep their datasets because they or their peers are running or moving, and Ended because they are done or lost.
	Switched, Started, Ended []string `json:",omitempty"`
}

// ParseDataChanges reads the values of an update's --data. They are as in [LabelData], but a request may lack its Target.
func ParseDataChanges(values []string) (requests []DataRequest, err error) {
	for entry := range strings.SplitSeq(strings.Join(values, ","), ",") {
		var request DataRequest
		switch entry = strings.TrimSpace(entry); {
		case entry == "": // mostly from a variable that was not set
			return nil, errors.New("--data is empty: write NAME[@VERSION]")
		case strings.Contains(entry, ":"):
			request, err = parseDataRequest(entry)
		default:
			request.Ref, err = ParseDatasetRef(entry)
		}
		if err != nil {
			return nil, fmt.Errorf("cannot mount %.200q as a dataset: %w", entry, err)
		}
		requests = append(requests, request)
	}

	if len(requests) > MaxDataMounts {
		return nil, fmt.Errorf("--data takes at most %d datasets, not %d", MaxDataMounts, len(requests))
	}
	return requests, nil
}
