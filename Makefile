# Development tasks of bfsd. `make help` lists them.

SHELL := /bin/bash -o pipefail
BIN   := bin/bfsd
NFS   ?= 127.0.0.1:12049
DIR   ?= bfsd-data
FUZZTIME ?= 5s
SOAKTIME ?= 5m
OBS   ?= observations
RUNS  ?= 5
TOOL  := go tool -modfile=.ci/tools/go.mod
GOTEST := $(TOOL) gotestsum --format pkgname-and-test-fails --format-hide-empty-pkg --hide-summary skipped
SUITE := go run ./internal/test/suite

# Go compiles everything once for each of these settings. Only the race detector needs cgo, so all else shares the build that users get.
export CGO_ENABLED := 0
RACE := CGO_ENABLED=1
# The race detector would wait a second at the end of each process, in case another thread is about to report. The tests end hundreds.
export GORACE ?= atexit_sleep_ms=20

# In these packages no goroutines of ours share memory: the race detector would make the tests up to ten times slower and find nothing.
# In replica/world it makes goroutines wait so long for each other that simulated time seems to stand still.
# internal/server gets it in make test-long.
PLAIN := ./fsstate ./internal/backup ./internal/fsop ./internal/fssim ./internal/server ./internal/snapshots ./replica/pbft ./replica/sim ./replica/world
# The tests of these packages build or run programs. Go does not know what those depend on, so it must not reuse results (-count=1).
# They, too, run without the race detector, but for cmd/bfsd.
PROGRAMS := ./bench/andrew ./bench/capacity ./bench/null ./deploy ./deploy/helm ./internal/bench/workload ./internal/demo ./internal/test/conformance ./internal/test/e2e ./internal/test/lint
# The long tests of these packages move so many bytes that the race detector makes each take minutes. They get it in make race.
BULKY := ./internal/fsservice ./internal/operator ./internal/tree ./replica/client ./replica/internal/treestore ./replica/store
RACED = $(filter-out $(PLAIN) $(PROGRAMS) ./cmd/bfsd,$(patsubst bfsd/%,./%,$(shell go list ./...)))

# What the releases have stored, if it lies beside the source tree. Tests open it.
ifneq ($(wildcard ../shared/released),)
export BFSD_RELEASED_ee8dc4c ?= $(CURDIR)/../shared/released/data
export BFSD_RELEASED_22e4d6d ?= $(CURDIR)/../shared/released/22e4d6d/data
export BFSD_RELEASED_542be88 ?= $(CURDIR)/../shared/released/542be88/data
export BFSD_RELEASED_c4df344 ?= $(CURDIR)/../shared/released/c4df344/data
endif

.DEFAULT_GOAL := help

.PHONY: help
help: ## List the targets
	@awk 'BEGIN {FS = ":.*## "} /^[a-z-]+:.*## / {printf "  make %-14s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

.PHONY: build
build: ## Build bin/bfsd, without cgo: that saves a quarter of the first build
	go build -o $(BIN) ./cmd/bfsd

PREFIX ?= /usr/local

# sudo make install may not find go. It then copies what make build has made.
.PHONY: install
install: $(if $(shell command -v go),build) ## Copy bin/bfsd to PREFIX/bin (/usr/local/bin). For services, see docs/guide.md
	install -D -m 0755 $(BIN) "$(DESTDIR)$(PREFIX)/bin/bfsd"

# The package, the image and the guide take bin/release/bfsd to Linux machines, so builds for other systems lie elsewhere.
GOOS ?= $(shell go env GOOS)
GOARCH ?= $(shell go env GOARCH)
RELEASE = bin/release$(if $(filter-out linux,$(GOOS)),/$(GOOS)-$(GOARCH))/bfsd

.PHONY: release
release: ## Build bin/release/bfsd: static, without local paths, reproducible with the same commit and Go. With GOOS=darwin GOARCH=arm64: bin/release/darwin-arm64/bfsd
	go build -buildvcs=true -trimpath -ldflags '-s -w -buildid=' -o $(RELEASE) ./cmd/bfsd
	@install -d -m 0700 bin/release/data

.PHONY: for-linux
for-linux:
	@test "$(GOOS)" = linux || { echo "Packages and images are for Linux. For $(GOOS), use make release." >&2; exit 1; }

.PHONY: package
package: for-linux release ## Make a Debian package and a tar archive of it in bin/release (needs help2man)
	deploy/package/build bin/release/bfsd bin/release

.PHONY: image
image: for-linux release ## Make bin/release/bfsd-image.tar, an OCI image of the release, without a container engine (needs jq)
	deploy/container/image bin/release/bfsd bin/release/bfsd-image.tar

.PHONY: up
up: build ## Run four replicas and a gateway on this machine, and print how to mount them
	@$(BIN) up --dir $(DIR) --nfs $(NFS)

# /tmp is in memory on many systems, where a sync costs nothing.
SCRATCH ?= /var/tmp

# After sudo make andrew, however it ends, the tree's owner must still be able to build and to measure.
.PHONY: andrew andrew-steps
andrew: ## Run the Andrew benchmark on bfsd and on unreplicated NFS, and compare: 3 minutes. As root it installs Debian packages, and mounts
	@command -v go >/dev/null || { echo 'go is not in the PATH. With sudo, run: sudo env "PATH=$$PATH" make andrew' >&2; exit 1; }
	@trap '[ -O . ] || chown -fhR --from=0 --reference=. bin observations' EXIT; trap : HUP; \
		$(MAKE) --no-print-directory andrew-steps

# Only a kernel without NFS needs user-mode Linux, and not every system has a package of it.
andrew-steps: build
	go build -o bin/ ./bench/andrew ./bench/report
	@if [ "$$(id -u)" = 0 ] && command -v apt-get >/dev/null; then \
		.ci/bench-deps nfs-kernel-server rpcbind e2fsprogs iproute2 kmod tcc libc6-dev && \
		{ grep -qw nfsd /proc/filesystems || modprobe -qn nfsd || .ci/bench-deps user-mode-linux gcc; } || echo "Going on without them."; fi
	@bin/andrew --auto --bfsd $(BIN) --runs $(RUNS) --scale 5 --scratch "$(SCRATCH)" --out "$(OBS)/compared"
	@bin/report --out "$(OBS)/andrew.html" "$(OBS)/compared"
	@echo "The report is in $(OBS)/andrew.html"

.PHONY: demo
demo: ## Watch a temporary cluster survive a killed primary, a lying replica and the death of all: a minute, without root
	go build -tags byzantine -o $(BIN)-byzantine ./cmd/bfsd
	go build -o bin/demo ./internal/demo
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

.PHONY: test
test: build ## The tests of every package, with the race detector and, as root, kernel mounts: 8 to 21 minutes
	$(call tier,test-race test-programs test-plain,.ci/deps)

# The first tier has fixed seeds, also for the property tests. Only CI=true measures the packages against their budgets, because
# Go reuses no results with -exec.
FIRST = RAPID_SEED=1 $(GOTEST) --jsonfile bin/test.$(1).json -- -vet=off $(if $(filter true,$(CI)),-exec "'$(CURDIR)/.ci/timed'")

.PHONY: test-race test-programs test-plain
test-race:
	@$(RACE) $(call FIRST,race) -p 1 -race $(RACED)

test-programs:
	@$(call FIRST,programs) -p 1 -count=1 $(PROGRAMS)

# Of fsstate, several goroutines use the snapshots and the codec: two tests are for the race detector.
test-plain:
	@$(RACE) $(call FIRST,commands) -count=1 -race ./cmd/bfsd; status=$$?; \
		$(call FIRST,plain) -p 1 $(PLAIN) || status=1; \
		$(RACE) $(call FIRST,shared) -race -run 'SnapshotsAnswer|ConcurrentUse' ./fsstate ./internal/fsop && exit $$status

.PHONY: test-long
test-long: build ## What make test leaves out (package tier), seeds from the commit, the benchmarks' short form and some fuzzers: 25 to 50 minutes
	$(call tier,long-e2e long-race long-plain long-bulky long-more,.ci/long-deps)
	for service in fs kv; do $(BIN) sim --service $$service --seeds 1000 --within 90s --from $$((16#$$(git rev-parse --short=7 HEAD || echo 1))) || exit; done
	@$(MAKE) --no-print-directory bench-quick OBS=bin/observations
	@.ci/fuzz 5s 1

# Here a failed test runs once more, alone, unless it found a data race or more than ten failed: on a busy machine real processes
# can be too slow for a test. Both outcomes are printed. make test-long RERUNS=0 shows which tests depend on that.
RERUNS ?= 1
LONG = $(GOTEST) --rerun-fails=$(RERUNS) --rerun-fails-max-failures=10 --rerun-fails-abort-on-data-race --rerun-fails-run-root-test \
	--jsonfile bin/test-long.$(1).json --packages "$(2)" -- -vet=off -count=1 -timeout 60m -p 1
WITH_LONG = $(sort $(patsubst %/,%,$(dir $(shell grep -rl --include='*_test.go' '^\s"bfsd/internal/test/tier"' .))))

.PHONY: long-e2e long-race long-plain long-bulky long-more
long-e2e:
	@long=$$($(SUITE) long) && $(call LONG,e2e,./internal/test/e2e) -run "$$long"

long-race:
	@long=$$($(SUITE) long) && $(RACE) $(call LONG,race,$(filter-out $(PLAIN) $(PROGRAMS) $(BULKY),$(WITH_LONG))) -p 2 -race -run "$$long"

long-plain:
	@long=$$($(SUITE) long) && $(call LONG,plain,$(filter-out ./internal/test/e2e,$(filter $(PLAIN) $(PROGRAMS),$(WITH_LONG)))) -run "$$long"

long-bulky:
	@long=$$($(SUITE) long) && $(call LONG,bulky,$(BULKY)) -run "$$long"

# BFSD_EVICT takes every page out of memory after each operation. Faulty replicas need a build tag. Two tests of cmd/bfsd read so much
# that the race detector would take minutes. Two of internal/test/e2e need it in their replicas.
long-more:
	@BFSD_EVICT=1 $(call LONG,evict,./fsstate) -short -run .
	@$(RACE) $(call LONG,faulty,./replica) -race -tags byzantine -run 'Faulty|Corrupt|Misbehaviour'
	@$(RACE) $(call LONG,server,./internal/server) -race -run .
	@$(call LONG,verdict,./internal/server) -tags byzantine -run 'TestStatusTells'
	@$(call LONG,large,./cmd/bfsd) -run 'TakeLittleMemory|ChangesOnItsDisk'
	@BFSD_RACE=1 $(call LONG,raced,./internal/test/e2e) -run 'SentAgainToAnotherReplica|OwnNamesAreLoopback'

.PHONY: faults
faults: deps ## The long tests with a kernel mount: faulty replicas, outages and partitions of 4 and 7, a million names, crowds of clients, lost locks
	BFSD_REQUIRE_KERNEL_CLIENT=1 BFSD_LONG_TESTS=1 go test -tags byzantine -timeout 30m -run 'FaultyReplica' -v ./internal/test/e2e
	BFSD_REQUIRE_KERNEL_CLIENT=1 BFSD_LONG_TESTS=1 go test -timeout 60m -run 'Outage|Partition|HugeDirectory|FailsOver|MountWaits|StartLate|MountOfFourReplicas|DuringACopy|UpIsMounted|OutliveCrowds|OwnGateways|WasCutOff|AWaitingLock|HasLostALock|OrdinaryPrograms' -v ./cmd/bfsd ./internal/test/e2e

.PHONY: race
race: deps ## The race detector in the benchmarks' tests, in the long tests that move many bytes, and in all processes that tests start on loopback
	$(RACE) BFSD_RACE=1 go test -race -timeout 60m -run . ./cmd/bfsd ./internal/test/e2e ./bench/... $(BULKY)

CYCLES ?= 200

.PHONY: crash
crash: deps ## Kill random sets of replicas, up to all, under load on a kernel mount, CYCLES (200) times; damage every file of a store
	BFSD_REQUIRE_KERNEL_CLIENT=1 BFSD_CRASH_CYCLES=$(CYCLES) go test -timeout 120m -run 'KillingReplicas' -v ./internal/test/e2e
	BFSD_LONG_TESTS=1 go test -timeout 120m -run 'Damage|PowerCut|AnyByte' -v ./replica ./replica/store
	BFSD_LONG_TESTS=1 go test -timeout 120m -run 'DamagedStore|NoSecondCopy' -v ./internal/test/e2e

# A bare Debian 12. It stays until make clean.
bin/debian.tar:
	@.ci/deps mmdebstrap
	@mkdir -p bin
	mmdebstrap --format=tar --variant=minbase --include=systemd-sysv,libpam-systemd,dbus,e2fsprogs,iproute2,linux-libc-dev,netbase,nfs-common,openssh-server,procps bookworm $@.new
	@mv $@.new $@

.PHONY: guide
guide: deps bin/debian.tar ## Follow docs/guide.md word by word on seven Debian machines with systemd and ssh (downloads Debian once)
	@.ci/deps openssh-client
	BFSD_REQUIRE_KERNEL_CLIENT=1 BFSD_GUIDE_DEBIAN=$(CURDIR)/bin/debian.tar go test -count=1 -timeout 60m -run '^(TestFirstMount|TestGuide|TestGuideFromThePackage)$$' -v ./deploy

.PHONY: conformance
conformance: ## The long form of the conformance tests, on kernel mounts with two kernels: every case, and many random ones (make programs has the rest)
	@.ci/deps fio stress-ng
	BFSD_REQUIRE_KERNEL_CLIENT=1 BFSD_LONG_TESTS=1 go test -count=1 -timeout 3h -run . -skip '^TestPrograms$$' -v ./internal/test/conformance

.PHONY: wirediff
wirediff: ## Compare the answers of bfsd, Linux knfsd and nfs-ganesha to random NFS calls
	@.ci/bench-deps
	BFSD_REQUIRE_KERNEL_CLIENT=1 BFSD_LONG_TESTS=1 go test -count=1 -timeout 10m -v ./internal/test/wirediff

.PHONY: programs
programs: ## Compare a kernel mount of four replicas with a local file system: git, make, sqlite, tar, rsync, find, fio, stress-ng, and rm -r of 100,000 files
	@.ci/deps fio stress-ng
	BFSD_REQUIRE_KERNEL_CLIENT=1 BFSD_LONG_TESTS=1 go test -count=1 -timeout 3h -run '^TestPrograms$$' -v ./internal/test/conformance

.PHONY: quick
quick: ## The tests of make test that need no kernel mount, without the race detector: up to 3 minutes
	go test -vet=off -short ./...

.PHONY: lint
lint: ## go vet, golangci-lint with staticcheck, and gofumpt, at the versions of .ci/tools/go.mod; the Go API against the last release; the types on other systems
	go vet ./...
	go vet -tags byzantine ./replica ./internal/server ./internal/test/e2e
	.ci/api
	go run ./internal/test/typecheck ./cmd/bfsd darwin/arm64 freebsd/amd64 linux/arm64
	$(TOOL) golangci-lint run ./...
	@dirty=$$($(TOOL) gofumpt -l .); test -z "$$dirty" || { echo "not gofumpt-clean:"; echo "$$dirty"; exit 1; }

.PHONY: fuzz
fuzz: ## Run every fuzz target for FUZZTIME (5s)
	@.ci/fuzz $(FUZZTIME)

.PHONY: soak
soak: ## Send damaged calls to the NFS server through its socket for SOAKTIME (5m)
	BFSD_SOAK=$(SOAKTIME) go test -count 1 -timeout 25h -run '^TestSoak$$' -v ./nfs

# Each of these takes less than eight minutes on two idle cores. Other programs distort the figures.
.PHONY: bench
bench: bench-andrew bench-disk bench-postmark bench-sequential bench-faults bench-wan bench-report ## All benchmarks with files, and the report; first install the other servers with make bench-deps

# The series that bench/report/manual.tmpl names. Large files stall in user-mode Linux, where knfsd may have to run.
DEFAULTS := --durability disk --targets bfs@4.2,knfsd-ext4@4.2
LARGE := --durability disk --targets bfs@4.2,ganesha-vfs@4.2 --workload sequential
APART := --flush 1ms --network 1gbit --scratch /dev/shm
FIGURES = bin/andrew --bfsd $(BIN) --runs $(RUNS) --timeout 3m --scratch "$(SCRATCH)" --out $(OBS)/figures

.PHONY: figures
figures: build bench-deps ## Measure, and write the tables and the chart of README.md and docs/performance.md: 25 minutes, as root on an idle machine
	go build -o bin/ ./bench/andrew ./bench/report
	rm -rf $(OBS)/figures
	$(FIGURES)/andrew $(DEFAULTS)
	$(FIGURES)/postmark $(DEFAULTS) --workload postmark --scale 4
	$(FIGURES)/sequential $(LARGE)
	$(FIGURES)/probed --durability disk --targets bfs@4.2 --workload sequential --prober
	$(FIGURES)/andrew-network $(DEFAULTS) $(APART) --scale 4
	$(FIGURES)/postmark-network $(DEFAULTS) $(APART) --workload postmark --scale 4
	$(FIGURES)/sequential-network $(LARGE) $(APART)
	$(FIGURES)/andrew-memory --targets bfs@4.2,plain@4.2,ganesha-mem@4.2,knfsd@4.2,plain,go-nfs --baseline plain@4.2 --scale 4
	$(FIGURES)/sequential-memory --targets bfs@4.2,plain@4.2 --workload sequential
	$(FIGURES)/faults --durability disk --targets bfs@4.2 --faults all --scale 4 --runs 3
	bin/report --out $(OBS)/figures.html --chart docs/andrew.svg --manual README.md,docs/performance.md \
		$(OBS)/figures/{{andrew,postmark,sequential},probed,{andrew,postmark,sequential}-network,{andrew,sequential}-memory,faults}

.PHONY: bench-andrew
bench-andrew: ## The Andrew benchmark through the kernel client: bfs, plain NFS servers in memory
	go run ./bench/andrew --targets bfs,plain,go-nfs,ganesha-mem,knfsd --runs $(RUNS) --out $(OBS)/andrew

.PHONY: bench-disk
bench-disk: ## The same with everything on disk
	go run ./bench/andrew --durability disk --targets bfs,plain,go-nfs,ganesha-vfs,knfsd-ext4 --runs $(RUNS) --out $(OBS)/andrew-disk

.PHONY: bench-postmark
bench-postmark: ## Many small files, through the kernel client
	go run ./bench/andrew --workload postmark --targets bfs,plain,go-nfs,ganesha-mem,knfsd --runs $(RUNS) --out $(OBS)/postmark

.PHONY: bench-sequential
bench-sequential: ## A large file, through the kernel client and the library client
	go run ./bench/andrew --workload sequential --targets bfs,plain,go-nfs,ganesha-vfs,knfsd --runs $(RUNS) --out $(OBS)/sequential-kernel
	go run ./bench/andrew --workload sequential --targets bfs,plain,go-nfs,ganesha-vfs,knfsd --client library --runs $(RUNS) --out $(OBS)/sequential-library

.PHONY: bench-faults
bench-faults: ## The Andrew benchmark while replicas crash, stop, lie, are slow, come back
	go run ./bench/andrew --faults all --targets bfs,plain --scale 4 --runs 3 --out $(OBS)/faults

.PHONY: bench-wan
bench-wan: ## An estimate of latency around the world, in the simulator
	go run ./bench/wan --out $(OBS)/wan

.PHONY: bench-report
bench-report: ## Make observations/report.html of all results, null operations included
	go run ./bench/report --out $(OBS)/report.html $(addprefix $(OBS)/,andrew andrew-disk postmark sequential-kernel sequential-library faults null wan)

.PHONY: bench-quick
bench-quick: ## Test the benchmarks and the report in a few seconds; the figures mean nothing
	go run ./bench/andrew --quick --client library --faults none,crashed-primary --targets bfs,plain --out $(OBS)/quick/andrew
	go run ./bench/andrew --quick --client library --workload sequential --targets bfs,plain --out $(OBS)/quick/sequential
	go run ./bench/wan --f 1 --calls 10 --out $(OBS)/quick/wan
	go run ./bench/report --out $(OBS)/quick/report.html $(addprefix $(OBS)/quick/,andrew sequential wan)

.PHONY: bench-deps
bench-deps: ## Install the other NFS servers that the Andrew benchmark compares with (Debian packages; as root or with sudo)
	@.ci/bench-deps

RECOVERY_MIB ?= 1024

.PHONY: bench-recovery
bench-recovery: ## Restart a replica with 1 GiB, and transfer 1 GiB to an empty one under load; measure the log's cost (RECOVERY_MIB=64: short)
	BFSD_REJOIN_MIB=$(RECOVERY_MIB) go test -timeout 60m -run '^$$' -bench 'Recovery' -benchtime 3x ./internal/test/e2e
	BFSD_REJOIN_MIB=$(RECOVERY_MIB) go test -timeout 60m -run '^$$' -bench 'Load|StateTransfer' -benchtime 3x ./internal/fsservice
	go test -timeout 60m -run '^$$' -bench 'Checkpoint' ./replica/store

.PHONY: bench-null
bench-null: ## Null operations: groups beside an unreplicated server, optimisations off and on, view change, checkpoints
	go run ./bench/null

.PHONY: clean
clean: ## Remove build results, but not the data directory
	rm -rf bin
