# make           builds bin/ddocker
# make install   as root: installs the program, its units and its manual pages; needs no Go after "make"
# make uninstall as root: hands the containers back to plain docker, and removes those files; data stays
# make demo      a cluster of three hosts on this machine, to play with
# make quick     after each edit: the tests of the changed packages, and fifteen of whole clusters
# make test-packages  all tests that need neither root nor an engine
# make test      the tests of all packages but the SLOW ones, and the main job on real engines; installs what it needs
# make check     formatting, vet, staticcheck, errcheck, shellcheck, the house rules
# make test-all  every suite of SUITES that has not passed on these files yet; FOR=2h limits the time. See docs/dev/testing.md
# make test-status  the last passing commit of each of them
# make bench     all measurements, with the flags in BENCH
# make clients   the program without agent and setup for each of SYSTEMS, in bin/clients
# make packages  a .deb and an .rpm for each of ARCHS (amd64 arm64) and for the clients, in bin/packages
# make release   packages, clients and checksums of a clean tree, in bin/release
SHELL := bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := build

# go-nvml's generated code uses functions that NVIDIA has marked as deprecated.
export CGO_CFLAGS := -Wno-deprecated-declarations
# With the race detector, a program sleeps for a second before it exits.
export GORACE := atexit_sleep_ms=0
export DDOCKER_BIN := $(CURDIR)/bin/ddocker
export DDOCKER_ENGINES ?= $(CURDIR)/bin/engines

# These two are evaluated only for a build, so that "sudo make install" runs no git in another user's clone.
VERSION = $(shell cat RELEASE)$(addprefix +,$(shell git describe --exclude '*' --always --abbrev=8 --dirty 2>/dev/null))
GO_LDFLAGS = -X main.version=$(VERSION) -X github.com/docker/cli/cli/version.Version=$(VERSION)
PREFIX  ?= /usr/local
LAB     := test/lab/lab.sh
FUZZTIME ?= 60s
CLIENTS ?= $(CURDIR)/bin/docker-clients
SYSTEMS ?= darwin-arm64 darwin-amd64 windows-amd64 linux-amd64 linux-arm64
N       ?= 60
TURNS   ?= 40
MOVES   ?= 30
FAILOVERS ?= 18
VOLUMES ?= 40
DATASETS ?= 3
COPIES  ?= 3
RESULTS ?= 2
# Tests that crash a process at every possible step. Without the race detector they take a sixth of
# the time.
STEPS   := WhicheverStep|TestWhoeverDies
# The simulator's schedules. sim plays their seeds, and more.
SCHEDULES := ^TestSimulation
# The packages of test-slow: whole clusters and random histories in virtual time, large copies, and our tools for testing.
SLOW    := $(addprefix ddocker/,agent api api/images/blackbox consensus machine/image node/gpus \
  machine/engine/enginetest test/bench test/house test/lab test/mutants test/sim test/soak)
# Tests that measure time. They run alone.
TIMED   := ^TestTimedScripts$$
# The main job: what a cluster's users do all day.
MAIN    := ^TestScripts$$/^(manual|day|seed|docker|images|users|leader)$$
# Packages that need root for every test.
LABS    := ddocker/test/e2e ddocker/test/docker ddocker/test/lab
# Packages that start no goroutine, so that the race detector has nothing to find.
SERIAL  := ddocker $(addprefix ddocker/,sched settings api/notices/notice node/queue api/admission api/admission/blackbox api/request test/docs test/house test/week)
# The build tags of the suites that have a target of their own.
TAGS    := engines clients web release metrics doctor faults systemd editors sshd vm wine firstday training services jupyterhub moves shares manual
# errcheck and shellcheck read only the lines that are newer than this commit.
LINT_BASE := a3245096
# What .ci/run runs: test alone, then two lanes. No more fits into 40 minutes on two cores.
CI_SUITES := test -- test-slow -- check
# What "make test-all" runs. The race detector's suites and test-plain have all tests of test, test-slow and test-lab.
# These run alone. A guest of test-vm without a core to itself misses the agent's deadlines.
ALONE     := test-timed test-vm test-bench
# These mostly compute. They share a lane, and are nice.
COMPUTING := check test-plain test-race sim test-moves mutants
# These use bin/ddocker, which test-systemd builds anew. They share a lane, too.
INSTALLED := test-demo test-manual test-web test-metrics test-doctor test-editors test-training test-services test-sshd \
  test-jupyterhub test-systemd
# These mostly wait. Each takes the next free lane, so the long ones come first.
WAITING   := test-faults test-lab-race test-old-releases test-docker test-release test-engines test-soak test-first-day \
  test-wine test-shares
SUITES    := $(ALONE) -- $(COMPUTING) -- $(INSTALLED) $(addprefix -- ,$(WAITING))
LANES     ?= 4
# The pages that suites type or check. An edit of another page discards no pass.
export PAGES := test-plain:*.md,docs test-manual:*.md,docs test-systemd:README.md \
  test-lab-race:docs/admin/tutorial.md,docs/admin/lab-settings.md \
  test-training:docs/use/data.md,docs/use/multi-node.md,docs/admin/lab-settings.md \
  test-race:docs/reference/routes.md test-faults:docs/admin/disks.md test-first-day:docs/use/first-day.md test-jupyterhub:docs/admin/jupyterhub.md \
  test-metrics:docs/admin/monitoring.md test-services:docs/admin/maintenance.md

# $(call except,PACKAGES) lists all other packages. The slowest comes first, so that the rest fits beside it.
except = ddocker/agent $$(go list ./... | grep -vxFf <(printf '%s\n' ddocker/agent $(1)))
GOTEST := go test -json -vet=off -timeout 70m
# $(call progress,PACKAGES) reads the output of GOTEST.
progress = go run ./test/progress $$(go list -e $(1) | wc -l)
# $(call gotest,FLAGS,PACKAGES) runs tests, shows their progress and counts them.
gotest = $(GOTEST) $(1) $(2) | $(call progress,$(2))
# Go compiles a package once for each set of flags, so every target has the same. With -trimpath,
# other clones and releases share the result, too. A compiler that collects less garbage and writes no
# debug data needs a quarter less time. Linters and the tests of packages gain, too. The lab's agents keep the usual GOGC.
LESS_GC := env GOGC=400
export GOFLAGS += -trimpath -gcflags=all=-dwarf=false '-toolexec=$(LESS_GC)'
# Without inlining, the compiler needs a third less time. Tests spend most of theirs in the libraries, which keep it.
ifdef DDOCKER_NO_INLINING
GOFLAGS += '-gcflags=ddocker/...=-dwarf=false -l'
endif

.PHONY: build clients tools engines quick test-packages test-all test-status ci test-lab test-race-short $(filter-out --,$(SUITES) $(CI_SUITES)) \
  fuzz soak record-log record-release bench demo demo-down install uninstall packages release man clean

build:
	CGO_ENABLED=1 go build -ldflags '$(GO_LDFLAGS)' -o bin/ddocker .

clients:
	VERSION='$(VERSION)' GO_LDFLAGS='$(GO_LDFLAGS)' packaging/clients.sh bin/clients $(SYSTEMS)

# Installs the Debian packages that are missing.
tools:
	@test/lab/install.sh

engines: tools
	@test/engines/build.sh $(DDOCKER_ENGINES)
	@$(LAB) build-toolkit

check: tools
	@out=$$(gofmt -l .); [ -z "$$out" ] || { echo "gofmt would change: $$out"; exit 1; }
	nice -n 5 go vet -tags "$(TAGS)" ./...
	nice -n 5 go run ./test/crossvet darwin-arm64 windows-amd64 linux-arm64
	nice -n 5 $(LESS_GC) go run honnef.co/go/tools/cmd/staticcheck@v0.8.2 -tags "$(TAGS)" ./...
	@test/lab/install.sh shellcheck
	nice -n 5 test/lint.sh $(LINT_BASE) "$(TAGS)"
	go test -count=1 -vet=off -run '^TestHouse' ./test/house

# -short leaves fifteen tests of agent, so an edit in agent itself goes without that flag.
# Most of the time goes into compiling all that imports the changed package, so quick does not optimize.
quick:
	@unset CI DDOCKER_TEST_ENGINES; changed=$$(test/changed.sh); short=-short; \
	  if grep -qx ddocker/agent <<<"$$changed"; then short=; fi; \
	  others=$$(grep -vxFf <(printf '%s\n' ddocker/agent $(LABS)) <<<"$$changed" || true); \
	  $(call gotest,$$short '-gcflags=ddocker/...=-dwarf=false -N -l' -skip '$(STEPS)',$$others ddocker/agent)

# Go does not repeat the tests of a package if nothing that they depend on has changed.
test-packages:
	@unset CI DDOCKER_TEST_ENGINES; $(LESS_GC) $(call gotest,-cpu 1 -skip '$(STEPS)',$(call except,$(LABS)))

# with-engine.sh gives the tests of single packages a real engine. With CI set, a test without its
# engine fails instead of being skipped.
test test-slow test-plain test-race test-race-short test-lab test-lab-race test-timed: export CI := 1
test test-slow test-plain: override DDOCKER_ENGINES := installed
# The main job mostly waits, so it runs beside the packages, which are nice. The program is compiled first, or both
# would compile it. The pipe between them carries nothing: unlike &, it passes Ctrl-C to both and fails if either fails.
test: FAST = $$(go list ./... | grep -vxFf <(printf '%s\n' $(SLOW) $(LABS)))
# What the race detector's suites leave out: some packages, and the installed engine. doctor and cli check pages.
test-plain: FAST = $(SERIAL) ddocker/test/lab ddocker/doctor ddocker/cli ddocker/machine/...
test test-plain: tools
	nice -n 5 go build -o /dev/null .
	@{ $(GOTEST) -count=1 -run '$(MAIN)' ./test/e2e >&3 3>&- | \
	  test/lab/with-engine.sh nice -n 5 $(LESS_GC) $(GOTEST) -count=1 -cpu 1 -p $$(($$(nproc) + 2)) $(FAST) 3>&-; \
	} 3>&1 | $(call progress,./test/e2e $(FAST))

# sim and check run the tests that this skips.
test-slow: tools
	@test/lab/with-engine.sh nice -n 5 $(LESS_GC) $(call gotest,-count=1 -cpu 1 -skip '$(STEPS)|$(SCHEDULES)|^TestHouse',$(SLOW))

# The engines are built first, or several lanes would build them at once.
test-all: engines
	@test/suites.sh --resume --lanes $(LANES) $(if $(FOR),--for '$(FOR)') $(SUITES)

test-status:
	@test/suites.sh --status $(SUITES)

# Elsewhere, property tests draw new cases at each run.
ci: export RAPID_SEED := 1
# CI starts with an empty build cache.
ci: export DDOCKER_NO_INLINING := 1
ci:
	@test/suites.sh $(CI_SUITES)

# Each package gets one processor: with two, timers of one synctest bubble that fire at once can crash
# Go's race detector with SIGSEGV because both use the bubble's context (timer.unlockAndRun, at least
# up to Go 1.26).
test-race: engines
	@test/lab/with-engine.sh nice -n 5 $(call gotest,-count=1 -race -timeout 2h -cpu 1 -p 2 -skip '$(STEPS)',$(call except,$(LABS) $(SERIAL)))

# The quick clusters of agent run the code of nearly all other packages. Their own tests are left to test-race.
test-race-short:
	@nice -n 5 $(call gotest,-count=1 -short -race -cpu 1 -skip '$(STEPS)',./agent)

test-lab: engines
	@$(call gotest,-count=1 -p 1 -skip '$(TIMED)',./test/e2e ./test/docker)

test-lab-race: engines
	@$(call gotest,-count=1 -race -timeout 2h -skip '$(TIMED)',./test/e2e ./test/docker)

test-timed: engines
	@$(call gotest,-count=1 -run '$(TIMED)',./test/e2e)

test-shares: export DDOCKER_LAB_CGROUP2 := h1 h2
test-shares: engines
	@$(call gotest,-count=1 -tags shares -run '^TestShares$$',./test/e2e)

test-engines: engines
	@$(call gotest,-count=1 -race -tags engines,./test/engines)

# The other tests of this package are in test-lab.
test-docker: engines
	nice test/docker/build.sh $(CLIENTS)
	@DDOCKER_CLIENTS=$(CLIENTS) $(call gotest,-count=1 -race -tags clients -skip '^Test(DockerCommand|NetworkOverHosts|PythonSDK)$$',./test/docker)

test-editors: engines build
	test/web/build.sh bin/web
	test/lab/install.sh mmdebstrap
	test/editors/build.sh bin/editors
	@$(call gotest,-count=1 -tags editors,./test/editors)

test-training: engines build
	test/lab/install.sh mmdebstrap
	test/training/build.sh bin/training
	@$(call gotest,-count=1 -tags training,./test/training)

test-services: engines build
	test/services/build.sh bin/services
	@$(call gotest,-count=1 -tags services,./test/services)

test-jupyterhub: engines build
	test/jupyterhub/build.sh bin/jupyterhub
	@$(call gotest,-count=1 -tags jupyterhub,./test/jupyterhub)

test-sshd: engines build
	test/lab/install.sh mmdebstrap python3-paramiko dropbear-bin rclone sshfs
	test/sshd/build.sh bin/sshd
	@$(call gotest,-count=1 -tags sshd,./test/sshd)

# Unpacked, not installed: the package would start a server on this machine.
bin/prometheus:
	mkdir -p $@.new
	flock /var/lib/apt apt-get -qq update
	cd $@.new && apt-get -qq download prometheus $$(apt-cache pkgnames promtool) && for p in *.deb; do dpkg -x $$p .; done
	mv $@.new $@

test-metrics: engines build bin/prometheus
	@$(call gotest,-count=1 -tags metrics,./test/metrics)

test-web: engines build
	test/web/build.sh bin/web
	@$(call gotest,-count=1 -tags web,./test/web)

test-manual: engines build
	@$(call gotest,-count=1 -tags manual,./test/manual)

test-release: engines
	@$(call gotest,-count=1 -tags release -run '^TestTheLastRelease',./test/release)

test-old-releases: engines
	@$(call gotest,-count=1 -tags release -run '^TestOldReleases' -timeout 90m,./test/release)

# Adds the data of a release to test/stored, once the list in test/release/release_test.go has it.
record-release: engines
	go test -v -vet=off -count=1 -tags release -run '^TestRecord$$' -timeout 90m ./test/release

# This test uses Debian's own engine, started by systemd.
test-systemd: tools build
	test/lab/install.sh systemd dbus openssh-server sudo lintian rpm procps
	@$(call gotest,-count=1 -tags systemd -timeout 3h,./test/systemd)

# DDOCKER_VM_STEPS=NAME,… plays only these steps, and keeps the guests.
test-vm: engines
	test/lab/install.sh mmdebstrap e2fsprogs qemu-system-x86 qemu-utils
	test/vm/image.sh bin/vm
	@trap 'cat bin/vm/steps' EXIT; $(call gotest,-count=1 -tags vm -timeout 3h,./test/vm)

test-wine: engines
	test/lab/install.sh wine64 binutils-mingw-w64-x86-64
	@$(call gotest,-count=1 -tags wine,./test/wine)

test-first-day: engines
	test/lab/install.sh openssh-server procps
	@$(call gotest,-count=1 -tags firstday,./test/firstday)

test-faults: engines
	test/lab/install.sh nftables sqlite3 postgresql-15 xfsprogs btrfs-progs
	@$(call gotest,-count=1 -tags faults -timeout 2h,./test/faults)

test-doctor: engines build
	test/lab/install.sh sshfs openssh-sftp-server
	@$(call gotest,-count=1 -tags doctor,./test/doctor)

# Shows only that each row of the bench works.
test-bench:
	@$(MAKE) --no-print-directory bench BENCH='-n 1'

# Fuzz targets run one after another because each of them uses all cores. Go's build cache keeps the
# corpora, so the next run continues with them.
fuzz:
	@grep -rn --include='*_test.go' -o '^func Fuzz[A-Za-z0-9]*' . | sort | while IFS=: read -r file _ name; do \
	  name=$${name#func }; echo "$$(dirname "$$file") $$name"; \
	  go test -run '^$$' -fuzz "^$$name\$$" -fuzztime $(FUZZTIME) "$$(dirname "$$file")"; done

# Runs mixed load and random faults for TIME. The report is bin/soak/report.md.
TIME ?= 30m
soak: engines
	go run ./test/soak -time $(TIME)

test-soak: engines
	go run ./test/soak -time 3m

# Adds the log of the cluster in TEST to the recorded logs, and then its results.
record-log:
	DDOCKER_RECORD_LOGS=$(CURDIR)/consensus/ledger/testdata/logs \
	  go test -vet=off -count=1 -run '^$(or $(TEST),$(error name a test with TEST=))$$' $(or $(PACKAGE),./agent)
	go test -vet=off -count=1 ./consensus/ledger -run RecordedLogs -update

# The seeds are fixed and decide everything, so a commit that passes once passes always.
sim:
	nice -n 5 go run ./test/sim -short -tests '$(STEPS)' -n $(N) -turns $(TURNS) -moves $(MOVES) -failovers $(FAILOVERS) -volumes $(VOLUMES) -datasets $(DATASETS) -copies $(COPIES) -results $(RESULTS) -twice 5

# All passages of the tours, of which sim plays a part, a large drain, and more schedules of moves.
test-moves:
	@nice -n 5 $(call gotest,-count=1 -tags moves -run 'HappensToAMove|DrainOfHundreds',./agent)
	nice -n 5 go run ./test/sim -moves 1000

# Those in files that have changed since the last pass in test-all, or else since the last release. SINCE=all plants all.
LAST_RELEASE = $(shell sed -n 's/^\slastRelease *= "\(.*\)"/\1/p' test/release/release_test.go)
SINCE ?= $(or $(shell test/suites.sh --commit mutants),$(LAST_RELEASE))
mutants:
	nice go run ./test/mutants $(addprefix -since ,$(filter-out all,$(SINCE)))

# Unpacked like bin/prometheus.
bin/registry:
	mkdir -p $@.new
	flock /var/lib/apt apt-get -qq update
	cd $@.new && apt-get -qq download docker-registry && dpkg -x docker-registry*.deb .
	mv $@.new $@

bench: engines bin/registry
	@test/lab/install.sh docker-compose iperf3 mmdebstrap
	test/training/build.sh bin/training || echo "bench: the rows image and fan need trees of conda-forge" >&2
	test/services/build.sh bin/services || echo "bench: the row failover needs Traefik" >&2
	test/docker/build.sh bin/docker-clients || echo "bench: the row aged-build needs compose 2" >&2
	go run ./test/bench $(BENCH)

# sudo takes Go's usual directory out of PATH.
demo: export PATH := $(PATH):/usr/local/go/bin
demo:
	@test/lab/install.sh --demo
	@$(MAKE) --no-print-directory build
	@test/lab/demo.sh

demo-down:
	@$(LAB) down

# In a lab of its own, so that a demo that is running stays.
test-demo: export DDOCKER_LAB := /tmp/ddocker-lab-demo
test-demo: export DDOCKER_LAB_NET := 10.88.100
test-demo:
	trap '$(MAKE) --no-print-directory demo-down' EXIT; $(MAKE) --no-print-directory demo </dev/null
	test ! -e $(DDOCKER_LAB)

SOURCES := $(filter-out bin/ docs/ test/,$(wildcard */ *.go)) go.mod go.sum RELEASE info_template.json
IS_BUILT := { [ -x bin/ddocker ] && [ -z "$$(find $(SOURCES) -newer bin/ddocker -print -quit)" ]; }
HAS_GO  := command -v go >/dev/null
# In another user's clone, root installs that user's build if it is current: root has an empty build cache, and often no Go.
install: $(shell if $(HAS_GO) && { [ -O . ] || ! $(IS_BUILT); }; then echo build; fi)
	@$(HAS_GO) || $(IS_BUILT) || \
	  { echo 'install: bin/ddocker is missing or older than its sources, and Go is not in PATH: run "make" without sudo first' >&2; exit 1; }
	DESTDIR='$(DESTDIR)' PREFIX='$(PREFIX)' packaging/install.sh bin/ddocker
	if grep -qsxF "$$(bin/ddocker --version | cut -d' ' -f3)" bin/clients/VERSION; then \
	  install -d '$(DESTDIR)/usr/share/ddocker/clients'; cp -R --preserve=mode bin/clients '$(DESTDIR)/usr/share/ddocker'; fi

uninstall:
	@DESTDIR='$(DESTDIR)' PREFIX='$(PREFIX)' packaging/uninstall.sh

ARCHS    ?= amd64 arm64
PACKAGES ?= bin/packages
packages: build $(if $(SYSTEMS),clients)
	SYSTEMS='$(SYSTEMS)' VERSION='$(VERSION)' GO_LDFLAGS='$(GO_LDFLAGS)' packaging/packages.sh '$(PACKAGES)' $(ARCHS)

release:
	+@VERSION='$(VERSION)' ARCHS='$(ARCHS)' SYSTEMS='$(SYSTEMS)' packaging/release.sh bin/release

man: build
	mkdir -p bin/man
	bin/ddocker man bin/man

clean:
	rm -rf bin
