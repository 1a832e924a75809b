# Development tasks of bfsd. `make help-all` lists them.

SHELL := /bin/bash -o pipefail
BIN   := bin/bfsd
NFS   ?= 127.0.0.1:12049
DIR   ?= bfsd-data
FUZZTIME ?= 5s
SOAKTIME ?= 5m
TOOL  := go tool -modfile=.ci/tools/go.mod
SUITE := go run ./internal/test/suite

# Go compiles everything once for each of these settings. Only the race detector needs cgo, so all else shares the build that users get.
export CGO_ENABLED := 0
RACE := CGO_ENABLED=1
# The race detector would wait a second at the end of each process, in case another thread is about to report. The tests end hundreds.
export GORACE ?= atexit_sleep_ms=20
# The property tests have a fixed seed, too, except where a part names that of the commit.
export RAPID_SEED ?= 1

# holding lists the packages whose Go files match a pattern.
holding = $(sort $(patsubst %/,./%,$(dir $(shell grep -rlE --include='*.go' --exclude-dir=testdata '$(1)' bench cmd deploy files fsstate internal nfs replica))))
PACKAGES = $(call holding,^func (Test|Fuzz))
E2E := ./internal/test/e2e
# Benchmarks, deployment and the tools of the tests are no part of the product. All their tests are in the second tier.
TOOLS = $(filter-out $(E2E),$(filter ./bench/% ./deploy% ./internal/test/% ./replica/world,$(PACKAGES)))
# The tests of these packages build or run programs. Go does not know what those depend on, so it must not reuse results (-count=1).
PROGRAMS := ./cmd/bfsd ./internal/admin/bench/workload
LIBRARIES = $(filter-out $(E2E) $(TOOLS) $(PROGRAMS),$(PACKAGES))
# The race detector is for the product's packages with goroutines. Those of replica/sim share nothing, and only one test of fsstate has any.
CONCURRENT = $(call holding,^\s+go \w|\.Go\b|sync\.(RW)?Mutex)
RACED = $(filter-out ./fsstate ./replica/sim,$(filter $(LIBRARIES),$(CONCURRENT)))

.DEFAULT_GOAL := help

FIRST_TARGETS := build install up demo andrew quick test test-long test-hours lint clean help-all
DESCRIBE := awk 'BEGIN {FS = ":.*\#\# "} /^[a-z-]+:.*\#\# / {printf "  make %-16s %s\n", $$1, $$2}'

.PHONY: help help-all
help:
	@for target in $(FIRST_TARGETS); do grep -h "^$$target:" $(MAKEFILE_LIST); done | $(DESCRIBE)

help-all: ## List the other targets, too: releases, benchmarks, and parts of make test-hours
	@$(DESCRIBE) $(MAKEFILE_LIST)

.PHONY: build
build: ## Build bin/bfsd, without cgo: that saves a quarter of the first build
	go build -o $(BIN) ./cmd/bfsd

PREFIX ?= /usr/local

# sudo make install may not find go. It then copies what make build has made.
.PHONY: install
install: $(if $(shell command -v go),build) ## Copy bin/bfsd to PREFIX/bin (/usr/local/bin). For services, see docs/guide.md
	install -D -m 0755 $(BIN) "$(DESTDIR)$(PREFIX)/bin/bfsd"

# bin/release/bfsd is the program that the manual runs on this machine, so builds for others lie elsewhere.
GOOS ?= $(shell go env GOOS)
GOARCH ?= $(shell go env GOARCH)
HOST_OS = $(shell go env GOHOSTOS)
HOST_ARCH = $(shell go env GOHOSTARCH)
FOREIGN = $(filter-out $(HOST_OS)-$(HOST_ARCH),$(GOOS)-$(GOARCH))
NATIVE := bin/release/bfsd
RELEASE = $(if $(FOREIGN)$(filter-out linux,$(GOOS)),bin/release/$(GOOS)-$(GOARCH)/bfsd,$(NATIVE))
# -trimpath compiles all dependencies a second time, so the second tier follows the guide without it.
BFSD_TRIMPATH ?= true
# build-release removes a symbolic link first, because Go may write through it.
build-release = { test ! -L $(1) || rm $(1); } && go build -buildvcs=true -trimpath=$(BFSD_TRIMPATH) -ldflags '-s -w -buildid=' -o $(1) ./cmd/bfsd
# Users' scripts take a foreign build for Linux from bin/release/bfsd. They find it there, unless this machine's program would be lost.
link-foreign = if [ "$$(deploy/package/platform $(NATIVE) 2>/dev/null)" = $(HOST_OS)-$(HOST_ARCH) ]; \
	then echo "Built $(RELEASE). $(NATIVE) is still for this machine."; else ln -sf $(FOREIGN)/bfsd $(NATIVE); fi

.PHONY: release
release: ## Build bin/release/bfsd: static, without local paths, reproducible with the same commit and Go. With another GOOS or GOARCH: bin/release/OS-ARCH/bfsd
	$(call build-release,$(RELEASE))
	@install -d -m 0700 bin/release/data
	@$(if $(filter linux,$(GOOS)),mkdir -p bin/release/container && cp -f $(RELEASE) bin/release/container/bfsd)
	@$(if $(filter linux-%,$(FOREIGN)),$(link-foreign))

# A package's manual pages come from a program that runs here, and so do the keys for an image's cluster.
.PHONY: release-and-native
release-and-native: for-linux release
	$(if $(FOREIGN),export GOOS=$(HOST_OS) GOARCH=$(HOST_ARCH); $(call build-release,$(NATIVE)))

.PHONY: for-linux
for-linux:
	@test "$(GOOS)" = linux || { echo "Packages and images are for Linux. For $(GOOS), use make release." >&2; exit 1; }

.PHONY: package
package: release-and-native ## Make a Debian package and a tar archive of it in bin/release (needs help2man)
	deploy/package/build $(RELEASE) bin/release $(NATIVE)

.PHONY: image
image: release-and-native ## Make bin/release/bfsd-image.tar, an OCI image of the release, without a container engine (needs jq)
	deploy/container/image $(RELEASE) bin/release/bfsd-image.tar

.PHONY: up
up: build ## Run four replicas and a gateway on this machine, and print how to mount them
	@$(BIN) up --dir $(DIR) --nfs $(NFS)

.PHONY: demo
demo: ## Watch a temporary cluster survive a killed primary, a lying replica and the death of all: a minute, without root
	go build -tags byzantine -o $(BIN)-byzantine ./cmd/bfsd
	go build -o bin/demo ./bench/demo
	@bin/demo --bfsd $(BIN)-byzantine

.PHONY: deps
deps: ## Install what the tests need beyond Go and gcc (Debian packages; as root or with sudo)
	@.ci/deps

# tier runs the parts of a tier, three at a time, so that tests which wait leave the cores to others. A failure in one part does not
# keep the others from running. As root on Debian it first installs what the tests need; elsewhere, tests skip themselves.
define tier
	@if [ "$$(id -u)" = 0 ] && command -v apt-get >/dev/null; then $(2) || echo "Going on without them."; fi
	@rm -f bin/$@.*.json
	@BFSD_BINARY="$$(realpath $(BIN))" BFSD_TEST_RUN=$$(date +%s) $(MAKE) --no-print-directory --keep-going -j3 $(1); \
		status=$$?; $(SUITE) report bin/$@.*.json && exit $$status
endef

FOR_A_MOUNT := user-mode-linux gcc libc6-dev kmod iproute2 util-linux mount

.PHONY: test
test: build ## The short tests of the product and, as root, a kernel mount: 4 minutes after the first build
	$(call tier,test-programs test-plain,.ci/bench-deps $(FOR_A_MOUNT))

# Only CI=true measures the packages' processor time, because Go reuses no results with -exec.
TIMED = $(if $(filter true,$(CI)),-exec "'$(CURDIR)/.ci/timed'")
# Most tests have small heaps, which Go would collect all the time. Those of the later tiers can take gigabytes.
RARE_GC := GOGC=400
FIRST = $(RARE_GC) BFSD_TIER= go test -json -vet=off -timeout 30m $(TIMED) $(2) | tee bin/test.$(1).json | $(SUITE) show

.PHONY: test-programs test-plain
test-programs:
	@$(call FIRST,programs,-p 1 -count=1 $(E2E) $(PROGRAMS))

test-plain:
	@$(call FIRST,plain,$(LIBRARIES))

# Otherwise three parts would build it at once.
.PHONY: gotestsum
gotestsum:
	@$(TOOL) -n gotestsum >/dev/null

.PHONY: test-long
test-long: build gotestsum ## The slow tests, the race detector, new seeds and some fuzzers: 45 minutes on two slow cores
	$(call tier,long-e2e long-deploy long-race long-tools long-programs long-plain long-more long-random,.ci/long-deps)

# PART runs some packages' tests. It repeats none that has failed (.ci/go-test).
TIER := long
PART = .ci/go-test bin/test-$(TIER).$(1) "$(2)" -timeout $(if $(filter long,$(TIER)),70m,12h) -p 1 $(TIMED)
# Each commit has seeds of its own.
COMMIT_SEED = $(shell printf %d 0x$$(git rev-parse --short=7 HEAD 2>/dev/null || echo 1))
SEEDS = BFSD_COMMIT_SEED=$(COMMIT_SEED) RAPID_SEED=$(COMMIT_SEED)
# make test-long selects the tests that ask for it. make test-hours runs all, unless BRIEF is set.
export BFSD_BRIEF := $(BRIEF)
ifeq ($(TIER),long)
LONG = long=$$($(SUITE) long) && BFSD_TIER=long $(SEEDS) $(call PART,$(1),$(filter $(call holding,tier\.(Long|Slow|Pick)),$(2))) -run "$$long"
else ifdef BRIEF
LONG = hours=$$($(SUITE) hours) && BFSD_TIER=hours $(call PART,$(1),$(filter $(call holding,tier\.Hours),$(2))) -run "$$hours"
else
LONG = BFSD_TIER=hours $(SEEDS) $(PART)
endif
# WHOLE is LONG for packages that make test leaves out.
WHOLE = $(if $(filter long,$(TIER)),BFSD_TIER=long $(SEEDS) $(PART),$(LONG))
# Where a test is several times slower than usual, it has the size of the tier below; with BRIEF, of the first.
FULL = $(if $(BRIEF),,$(filter hours,$(TIER)))
BELOW = BFSD_SLOW=1 BFSD_TIER=$(if $(FULL),long)
# short gives flags that narrow a part in make test-long. make test-hours runs the part whole.
short = $(if $(filter long,$(TIER)),$(1))
# The race detector makes these tests slow, and they do one thing at a time.
SEQUENTIAL := RandomLockHistories|EncodingMatches|EveryWrongBit|WhatMakesALazyRecordDurable

.PHONY: long-e2e long-deploy long-tools long-programs long-race test-race long-plain long-more long-random
long-e2e:
	@$(call LONG,e2e,$(E2E)) $(if $(filter hours,$(TIER)),-skip '$(ALONE)')

# These tests of the third tier have limits on real time, so they wait for all other parts.
ALONE := AWaitingLockComesWhenItIsReleased|AReplicaKeepsUpBehindANarrowLink
.PHONY: long-alone
long-alone: | $(filter long-% mutations,$(filter-out long-alone,$(MAKECMDGOALS)))
	@BFSD_TIER=hours $(call PART,alone,$(E2E)) -run '$(ALONE)'

long-deploy:
	@$(call WHOLE,deploy,$(filter ./deploy%,$(TOOLS)))

long-tools:
	@$(call WHOLE,tools,$(filter-out ./deploy%,$(TOOLS)))

long-programs:
	@$(call LONG,programs,$(PROGRAMS))

# This part ends last, and one of its packages seldom fills two cores.
long-plain:
	@$(call LONG,plain,$(LIBRARIES)) -p 2

# With several threads, the timers of simulated time crash the race detector (go.dev/issue/78156). It finds races with one, too.
long-race test-race:
	@$(BELOW) $(RACE) $(call PART,race,$(RACED)) -race -cpu 1 $(call short,-skip '$(SEQUENTIAL)')
	@$(BELOW) $(RACE) $(call PART,commands,./cmd/bfsd) -race -cpu 1 $(call short,-run 'FirstDay|UpComesBack|MetricsAreAsDocumented')
	@$(BELOW) $(RACE) $(call PART,shared,./fsstate) -race -run SnapshotsAnswer
	@BFSD_TIER=long BFSD_RACE=1 $(call PART,raced,$(E2E)) -run 'SentAgainToAnotherReplica|OwnNamesAreLoopback'

# Faulty replicas need a build tag.
long-more:
	@$(BELOW) $(call PART,evict,./fsstate) $(call short,-run Random) -args -evict
	@BFSD_TIER=$(TIER) $(call PART,faulty,./replica ./internal/server) -tags byzantine -run 'Faulty|Corrupt|Misbehaviour|StatusTells'

long-random:
	for service in fs kv; do $(BIN) sim --service $$service --seeds 1000 --within $(if $(FULL),30m,30s) \
		--from $(COMMIT_SEED) || exit; done
	@$(MAKE) --no-print-directory bench-quick OBS=bin/observations
	@.ci/fuzz $(if $(filter long,$(TIER)),10s 1,$(if $(FULL),1m,2s))

MUTATIONS ?= mutations

.PHONY: test-hours
test-hours: build gotestsum bin/debian.tar ## Every test at its full size, every fuzzer, and every deliberate bug: hours. BRIEF=1: at small sizes
	$(call tier,TIER=hours long-e2e long-deploy long-race long-tools long-programs long-plain long-more long-random $(MUTATIONS) long-alone,.ci/long-deps fio stress-ng && .ci/platform-deps)

.PHONY: mutations
mutations: ## Insert the deliberate bugs of .ci/mutate, one at a time: a test must notice each
	BFSD_BINARY= .ci/mutate

# The targets with HOURS are parts of make test-hours.
HOURS := BFSD_REQUIRE_KERNEL_CLIENT=1 BFSD_TIER=hours go test -count=1 -timeout 12h -v

.PHONY: faults
faults: deps ## The long tests with a kernel mount: faulty replicas, outages and partitions of 4 and 7, a million names, crowds of clients, lost locks
	$(HOURS) -run 'FaultyReplica|Outage|Partition|HugeDirectory|FailsOver|MountWaits|StartLate|MountOfFourReplicas|DuringACopy|UpIsMounted|OutliveCrowds|OwnGateways|WasCutOff|AWaitingLock|HasLostALock|OrdinaryPrograms' ./cmd/bfsd $(E2E)

.PHONY: race
race: deps ## The race detector in the long tests of the programs, and in all processes that they start on loopback
	$(RACE) BFSD_TIER=long BFSD_RACE=1 go test -race -timeout 2h ./cmd/bfsd $(E2E) ./bench/...

CYCLES ?= 200

.PHONY: crash
crash: deps ## Kill random sets of replicas, up to all, under load on a kernel mount, CYCLES (200) times; damage every file of a store
	BFSD_SIZE=$(CYCLES) $(HOURS) -run 'KillingReplicas' $(E2E)
	$(HOURS) -run 'Damage|PowerCut|AnyByte' ./replica ./replica/store
	$(HOURS) -run 'DamagedStore|NoSecondCopy' $(E2E)

# A bare Debian 12. It stays until make clean.
bin/debian.tar:
	@.ci/deps mmdebstrap
	@mkdir -p bin
	mmdebstrap --format=tar --variant=minbase --include=systemd-sysv,libpam-systemd,dbus,e2fsprogs,iproute2,linux-libc-dev,netbase,nfs-common,openssh-server,procps bookworm $@.new
	@mv $@.new $@

.PHONY: guide
guide: deps bin/debian.tar ## Follow docs/guide.md word by word on Debian machines with systemd and ssh (downloads Debian once)
	@.ci/long-deps
	$(HOURS) -run '^(TestFirstMount|TestGuide.*)$$' ./deploy

.PHONY: screenshot
screenshot: ## Draw docs/status-page.png: the status page of a real cluster whose primary was killed
	@.ci/deps chromium
	BFSD_TIER=long go test -count=1 -run StatusPageIsRight ./internal/test/browser -screenshot "$(CURDIR)/docs/status-page.png"

.PHONY: platforms
platforms: ## Run the Helm chart on a real kubelet, and an emulated arm64 replica among three others
	@.ci/long-deps
	@.ci/platform-deps
	$(HOURS) -p 1 -run 'RealKubelet|Arm64' ./deploy/helm $(E2E)

.PHONY: conformance
conformance: ## The long form of the conformance tests, on kernel mounts with two kernels: every case, and many random ones (make programs has the rest)
	@.ci/deps fio stress-ng
	$(HOURS) -skip '^TestPrograms$$' ./internal/test/conformance

.PHONY: wirediff
wirediff: ## Compare the answers of bfsd, Linux knfsd and nfs-ganesha to random NFS calls
	@.ci/bench-deps
	$(HOURS) ./internal/test/wirediff

.PHONY: programs
programs: ## Compare a kernel mount of four replicas with a local file system: git, make, sqlite, tar, rsync, find, fio, stress-ng, and rm -r of 100,000 files
	@.ci/deps fio stress-ng
	$(HOURS) -run '^TestPrograms$$' ./internal/test/conformance

.PHONY: quick
quick: ## The tests of make test that need no root and mount nothing
	$(RARE_GC) go test -vet=off -short $(E2E) $(PROGRAMS) $(LIBRARIES)

# The checkers spend much of their time collecting garbage.
.PHONY: lint
lint: export GOGC ?= 300
lint: ## go vet, the linters of .ci/tools/go.mod, the Go API against the last release, the types on other systems
	go vet ./...
	go vet -tags byzantine ./replica ./internal/server
	.ci/api
	go test -vet=off -count=1 ./internal/test/lint
	go run ./internal/test/typecheck ./cmd/bfsd darwin/arm64 freebsd/amd64 linux/arm64
	$(TOOL) golangci-lint run ./...
	@dirty=$$($(TOOL) gofumpt -l .); test -z "$$dirty" || { echo "not gofumpt-clean:"; echo "$$dirty"; exit 1; }

.PHONY: vulnerabilities
vulnerabilities: ## Look for known vulnerabilities in the code that we call (asks the Go project's database)
	go run golang.org/x/vuln/cmd/govulncheck@v1.10.0 ./...

.PHONY: fuzz
fuzz: ## Run every fuzz target for FUZZTIME (5s)
	@.ci/fuzz $(FUZZTIME)

.PHONY: soak
soak: ## Send damaged calls to the NFS server through its socket for SOAKTIME (5m)
	go test -count 1 -timeout 25h -run '^TestSoak$$' -v ./nfs -soak $(SOAKTIME)

include $(dir $(firstword $(MAKEFILE_LIST)))bench/bench.mk

.PHONY: clean
clean: ## Remove build results, but not the data directory
	rm -rf bin
