//go:build clients

package docker

import (
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"ddocker/test/lab"
)

// This is the part of test/e2e's search for markers that needs buildx.
const (
	buildxPrelude = `export DOCKER_CONTEXT=cluster
		build() { printf '%s\n' "$@" | docker buildx build --progress plain - ${TAG:+-t $TAG} 2>&1; }
	`

	// The image is named for a registry that nobody runs, so that no build asks a public one.
	plantWithBuildx = `echo MARK_secret_END >token
		TAG=127.0.0.1:1/app build 'FROM busybox' 'RUN echo MARK_$(echo file)_END >/file'
		build 'FROM busybox' 'RUN --mount=type=cache,target=/cache echo MARK_$(echo cache)_END >/cache/file; echo MARK_$(echo log)_END'
		printf '%s\n' 'FROM busybox' 'RUN --mount=type=secret,id=token cat /run/secrets/token >/made' | docker buildx build -q --secret id=token,src=token -`

	// A step that has the time in it is in no cache. The last build repeats her step with another secret.
	searchWithBuildx = `set +e; now=$(date +%s%N); echo none >other
		build 'FROM 127.0.0.1:1/app' "RUN cat /file # $now"
		build 'FROM busybox' 'COPY --from=127.0.0.1:1/app /file /' "RUN cat /file # $now"
		build 'FROM busybox' "RUN --mount=from=127.0.0.1:1/app,target=/app cat /app/file # $now"
		build 'FROM busybox' "RUN --mount=type=cache,target=/cache cat /cache/file # $now"
		printf '%s\n' 'FROM busybox' 'RUN --mount=type=secret,id=token cat /run/secrets/token >/made' "RUN cat /made # $now" |
			docker buildx build --progress plain --secret id=token,src=other -
		docker buildx du --verbose`

	// His own records would have what he has read while the image was shared, so he asks for hers.
	readRecords = `
		for ref in $RECORDS; do docker buildx history logs --progress plain $ref; docker buildx history inspect $ref; done; true`
)

func TestAColleaguesBuildxFindsOnlyWhatIsShared(t *testing.T) {
	l := lab.StartForTest(t, 1)
	l.Cluster(t)
	alice, bob := l.Host(1).NewLaptop(t, "alice"), l.Host(1).NewLaptop(t, "bob")
	for _, user := range []*lab.Laptop{alice, bob} {
		if err := plugin(clients(t), filepath.Join(user.Home, ".docker")); err != nil {
			t.Fatal(err)
		}
		user.Want(t, "docker context import cluster login.tar", "")
	}

	alice.Want(t, buildxPrelude+plantWithBuildx, "")
	records := alice.Want(t, buildxPrelude+"echo $(docker buildx history ls --format '{{.Ref}}')", `(?m)^[\w/ ]+$`)[0]
	check := func(who string, user *lab.Laptop, want ...string) {
		t.Helper()
		output := user.Want(t, buildxPrelude+"RECORDS='"+records+"'\n"+searchWithBuildx+readRecords, "(?s).*")[0]
		found := map[string]bool{}
		for _, match := range regexp.MustCompile(`MARK_([a-z]+)_END`).FindAllStringSubmatch(output, -1) {
			found[match[1]] = true
		}
		if got := slices.Sorted(maps.Keys(found)); !slices.Equal(got, want) {
			t.Errorf("%s finds %v, want %v:\n%s", who, got, want, output)
		}
	}

	check("alice", alice, "cache", "file", "log", "secret")
	check("bob", bob)
	alice.Want(t, "ddocker image share 127.0.0.1:1/app", "")
	check("after share, bob", bob, "file")
	alice.Want(t, "ddocker image unshare 127.0.0.1:1/app", "")
	check("after unshare, bob", bob)
}
