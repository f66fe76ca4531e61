package metrics

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"sync"

	"ddocker/api/fleet"
	"ddocker/api/local"
	"ddocker/machine/usage"
	"ddocker/protocol"
)

// recordOverhead is at least the length of a record's line without its day, in bytes.
const recordOverhead = 100

// Collect returns the days of all meters for a backup, each from the host that has the most of it.
// Their lines have at most space bytes. Missing names the hosts of which hours may be left out.
func Collect(ctx context.Context, f *fleet.Fleet, space int) (all []usage.Record, missing []protocol.MissingUsage) {
	a := server{f}
	hosts := a.Hosts.All()
	lists, failures := make([]local.Meters, len(hosts)), make([]error, len(hosts))
	var asking sync.WaitGroup
	for i, h := range hosts {
		asking.Go(func() { lists[i], failures[i] = a.readMeters(ctx, h.ID) })
	}
	asking.Wait()
	holders := map[string][]int{} // by meter
	for i, list := range lists {
		if failures[i] != nil {
			missing = append(missing, protocol.MissingUsage{Host: hosts[i].Name, Why: whyMissing(failures[i])})
		}
		for meter := range list.Sums {
			holders[meter] = append(holders[meter], i)
		}
	}
	for _, meter := range slices.Sorted(maps.Keys(holders)) {
		slices.SortStableFunc(holders[meter], func(i, j int) int { return cmp.Compare(lists[j].Sums[meter], lists[i].Sums[meter]) })
		for _, i := range holders[meter] {
			records, err := a.readDays(ctx, hosts[i].ID, url.Values{local.QueryMeter: {meter}})
			if err != nil {
				missing = append(missing, protocol.MissingUsage{Host: hosts[i].Name, Why: whyMissing(err)})
				continue
			}
			if size := encodedSize(records); size <= space {
				all, space = append(all, records...), space-size
			} else {
				missing = append(missing, protocol.MissingUsage{Host: hosts[i].Name, Why: "has more than fits into the file"})
			}
			break
		}
	}
	return all, missing
}

func encodedSize(records []usage.Record) (size int) {
	for _, r := range records {
		size += recordOverhead + base64.StdEncoding.EncodedLen(len(r.Gzip))
	}
	return size
}

func (a server) readMeters(ctx context.Context, node string) (list local.Meters, err error) {
	err = a.readIfUp(ctx, node, local.PathUsageMeters, nil, &list)
	return list, err
}

func (a server) readDays(ctx context.Context, node string, ask url.Values) ([]usage.Record, error) {
	ctx, cancel := context.WithTimeout(ctx, readingTime)
	defer cancel()
	body, err := a.Hosts.Do(ctx, http.MethodGet, node, local.PathUsageDays, ask)
	if err != nil {
		return nil, err
	}
	return usage.ReadRecords(json.NewDecoder(bytes.NewReader(body)))
}
