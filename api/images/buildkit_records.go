package images

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"ddocker/api/fleet"
	"ddocker/api/images/rpc"
	"ddocker/api/local"
	"ddocker/api/wire"
)

// BuildKit knows a build by a reference that its client has chosen. The agent adds a user's mark to it on the way there, and removes
// it on the way back. So users can name only their own builds, and records without a mark are for administrators.

// The fields of BuildKit's messages, from its control.proto and containerd's content.proto.
const (
	firstRef, historyRef, historyLimit, eventRecord                    = 1, 2, 5, 2
	recordLogs, recordResult, recordResults, recordTrace, recordError  = 8, 10, 11, 13, 18
	resultOldImage, resultAttestations, resultImages, descriptorDigest = 1, 2, 3, 2
	contentDigest                                                      = 1
	pruneFilters, usageEntries, usageID, usageCreated                  = 1, 1, 1, 6
	timeSeconds, timeNanoseconds                                       = 1, 2
)

// headerBuild has the reference of the build that a call of the gateway belongs to.
const headerBuild = "Buildkit-Controlapi-Buildid"

// attachmentLife is how long a user may read the parts of a record after it was listed.
const attachmentLife = time.Hour

// ownRef returns the reference by which BuildKit knows a build of the caller's.
func (a *Images) ownRef(c *fleet.Call, ref string) string {
	if a.Who(c).Admin() {
		return ref
	}
	return ref + "-" + a.mark(c, "records")
}

// passOwnRef passes on a request whose first field is a build's reference.
func (k *buildKitCall) passOwnRef() error {
	k.request = k.request.WithText(firstRef, k.ownRef(k.c, k.request.Text(firstRef)))
	return k.pass(k.reply.Send)
}

// listHistory passes on the records of the caller's builds.
func (k *buildKitCall) listHistory() error {
	if ref := k.request.Text(historyRef); ref != "" {
		k.request = k.request.WithText(historyRef, k.ownRef(k.c, ref))
	}
	k.request = k.request.Without(historyLimit) // it would count the records of all users

	return k.pass(func(event rpc.Message) error {
		record := event.Part(eventRecord)
		ref, isOwn := strings.CutSuffix(record.Text(firstRef), k.ownRef(k.c, ""))
		if !isOwn {
			return nil
		}

		for _, descriptor := range listDescriptors(record) {
			k.Builds.attachments.Put(k.ownRef(k.c, descriptor.Text(descriptorDigest)), "", attachmentLife)
		}
		return k.reply.Send(event.WithList(eventRecord, record.WithText(firstRef, ref)))
	})
}

// listDescriptors returns what a record keeps in the content store. Digests in its other fields may be the client's own text.
func listDescriptors(record rpc.Message) []rpc.Message {
	descriptors := slices.Concat(record.List(recordLogs), record.List(recordTrace), record.List(recordError))

	results := record.List(recordResult)
	for _, entry := range record.List(recordResults) {
		results = append(results, entry.Part(rpc.Value))
	}
	for _, result := range results {
		descriptors = slices.Concat(descriptors, result.List(resultOldImage), result.List(resultAttestations))
		for _, entry := range result.List(resultImages) {
			descriptors = append(descriptors, entry.Part(rpc.Value))
		}
	}
	return descriptors
}

// readAttachment passes on a request for a part of the caller's records. With containerd's store, that service also has all images.
func (k *buildKitCall) readAttachment() error {
	digest := k.request.Text(contentDigest)
	if _, isOwn := k.Builds.attachments.Get(k.ownRef(k.c, digest)); !isOwn {
		return &wire.StatusError{Status: http.StatusNotFound, Message: "content " + digest + ": not found in the records of your builds"}
	}
	return k.pass(k.reply.Send)
}

// ownsEntry reports whether an entry of the cache was made while only the caller was building.
func (k *buildKitCall) ownsEntry(built local.Built, entry rpc.Message) bool {
	created := entry.Part(usageCreated)
	users := built.FindBuilders(time.Unix(int64(created.Count(timeSeconds)), int64(created.Count(timeNanoseconds))))
	return slices.Equal(users, []string{k.Who(k.c).Name})
}

// listCache passes on the caller's entries of the cache. Their descriptions have the commands of steps.
func (k *buildKitCall) listCache() error {
	usage, err := k.ask()
	if err != nil {
		return err
	}

	built := k.Local.ReadBuilt()
	own := slices.DeleteFunc(usage.List(usageEntries), func(entry rpc.Message) bool { return !k.ownsEntry(built, entry) })
	return k.reply.Send(usage.WithList(usageEntries, own...))
}

// prune limits a prune to the caller's entries.
func (k *buildKitCall) prune() error {
	var own, others []string
	err := rpc.Call(k.c.Context(), k.engine, serviceControl+"DiskUsage", k.c.Header, nil, func(usage rpc.Message) error {
		built := k.Local.ReadBuilt()
		for _, entry := range usage.List(usageEntries) {
			if k.ownsEntry(built, entry) {
				own = append(own, entry.Text(usageID))
			} else {
				others = append(others, entry.Text(usageID))
			}
		}
		return nil
	})
	if err != nil || len(own) == 0 {
		return err
	}

	// An entry goes if it meets all conditions of any filter.
	filters := k.request.List(pruneFilters)
	if len(filters) == 0 {
		filters = []rpc.Message{nil}
	}
	for i, filter := range filters {
		filters[i] = rpc.Message(strings.TrimSuffix("id~="+strconv.Quote(matchOnly(own, others))+","+string(filter), ","))
	}
	k.request = k.request.WithList(pruneFilters, filters...)
	return k.pass(k.reply.Send)
}
