# The tiers of the tests, and their parts (TESTING.md). The Makefile at the top includes this file.
#
# A part runs alone as TIER/PART, such as: make long/worlds
# It sets BFSD_TIER, and each test decides by that whether it runs, and at which size (package tier).

# The parts of each tier. The slowest start first.
first := first/commands first/libraries
check := check/e2e check/libraries check/worlds check/tools check/conformance check/commands check/deploy check/helm \
	check/wirediff check/faulty check/seeds check/mutations
race  := long/race long/race-commands long/race-fsstate long/race-e2e
long  := long/e2e long/deploy $(race) long/worlds long/libraries long/tools long/conformance long/commands long/helm \
	long/wirediff long/evicting long/faulty long/seeds long/mutations long/fuzz long/bench
hours := hours/e2e hours/platforms hours/race hours/mutations hours/libraries hours/guide hours/deploy hours/conformance \
	hours/upgrades hours/fuzz hours/worlds hours/tools hours/faults hours/programs hours/race-commands hours/commands \
	hours/evicting hours/crash hours/helm hours/wirediff hours/faulty hours/race-fsstate hours/race-e2e hours/seeds hours/bench hours/alone
# No tier has these parts: each takes as long as a tier.
others := hours/race-everywhere hours/race-libraries

# What each part runs. A row with % holds in every tier that has no row of its own.

first/libraries:       RUN = $(RARE_GC) $(GO_TEST) $(NO_REUSE_IN_CI) $(LIBRARIES)
first/commands:        RUN = $(RARE_GC) $(TEST) ./internal/test/e2e $(COMMANDS)
%/libraries:           RUN = $(TEST) -p 2 $(LIBRARIES)
%/commands:            RUN = $(TEST) $(COMMANDS)
%/tools:               RUN = $(TEST) $(TOOLS)
check/tools:           RUN = $(TEST) $(filter-out bfsd/internal/test/lint,$(TOOLS)) && $(TEST) ./internal/test/lint -run '$(NOT_IN_LINT)'
%/worlds:              RUN = $(TEST) ./internal/test/worlds
%/wirediff:            RUN = $(TEST) ./internal/test/wirediff
%/faulty:              RUN = $(TEST) ./replica ./internal/server -tags byzantine -run 'Faulty|Corrupt|Misbehaviour|StatusTells'

%/e2e:                 RUN = $(TEST) ./internal/test/e2e
hours/e2e:             RUN = $(TEST) ./internal/test/e2e -skip '$(FAULTS)|$(CRASH)|$(UPGRADES)|$(PLATFORMS)|$(ALONE)'
hours/faults:          RUN = $(TEST) ./internal/test/e2e -run '$(FAULTS)'
hours/crash:           RUN = $(TEST) ./internal/test/e2e -run '$(CRASH)'
hours/upgrades:        RUN = $(TEST) ./internal/test/e2e -run '$(UPGRADES)'
hours/alone:           RUN = $(TEST) ./internal/test/e2e -run '$(ALONE)'
hours/platforms:       RUN = $(TEST) ./internal/test/e2e ./internal/test/helm -run '$(PLATFORMS)'
%/helm:                RUN = $(TEST) ./internal/test/helm
hours/helm:            RUN = $(TEST) ./internal/test/helm -skip '$(PLATFORMS)'
%/deploy:              RUN = $(TEST) ./internal/test/deploy
hours/deploy:          RUN = $(TEST) ./internal/test/deploy -skip '$(GUIDE)'
hours/guide:           RUN = $(TEST) ./internal/test/deploy -run '$(GUIDE)'
%/conformance:         RUN = $(TEST) ./internal/test/conformance
hours/conformance:     RUN = $(TEST) ./internal/test/conformance -skip '^TestPrograms'
hours/programs:        RUN = $(TEST) ./internal/test/conformance -run '^TestPrograms'

long/evicting:         RUN = $(SHORT_AND_SLOW) $(TEST) ./fsstate -run Random -args -evict
hours/evicting:        RUN = BFSD_TIER=long $(TEST) ./fsstate -args -evict

long/race:             RUN = $(SHORT_AND_SLOW) $(RACE) $(RACED) -skip '$(SEQUENTIAL)'
hours/race:            RUN = $(SHORT_AND_SLOW) $(RACE) $(RACED)
long/race-commands:    RUN = $(SHORT_AND_SLOW) $(RACE) ./cmd/bfsd -run 'FirstDay|UpComesBack|MetricsAreAsDocumented'
hours/race-commands:   RUN = $(SHORT_AND_SLOW) $(RACE) ./cmd/bfsd
%/race-fsstate:        RUN = $(SHORT_AND_SLOW) CGO_ENABLED=1 $(TEST) -race -pgo=off ./fsstate -run SnapshotsAnswer
%/race-e2e:            RUN = BFSD_TIER=long BFSD_RACE=1 $(TEST) ./internal/test/e2e -run 'SentAgainToAnotherReplica|OwnNamesAreLoopback'
hours/race-everywhere: RUN = BFSD_TIER=long BFSD_RACE=1 CGO_ENABLED=1 $(TEST) -race -pgo=off ./cmd/bfsd ./internal/test/e2e ./bench/...
hours/race-libraries:  RUN = BFSD_TIER=long $(RACE) $(RACED)

check/seeds:           RUN = .ci/seeds
long/seeds:            RUN = .ci/seeds $(SEED) 30s
hours/seeds:           RUN = .ci/seeds $(SEED) $(SEEDTIME)
%/mutations:           RUN = BFSD_TIER= BFSD_BINARY= .ci/mutate --quick
hours/mutations:       RUN = BFSD_TIER= BFSD_BINARY= .ci/mutate
long/fuzz:             RUN = BFSD_TIER= .ci/fuzz 10s 1
hours/fuzz:            RUN = BFSD_TIER= .ci/fuzz $(FUZZTIME)
%/bench:               RUN = $(MAKE) --no-print-directory bench-quick OBS=bin/observations

# The commands.

# This is go test, plus a second try after a frozen guest kernel, and a line about what the machine lacks.
GO_TEST = go run ./internal/test/suite -timeout $(TIMEOUT)
# Go does not know what the programs that a test starts depend on, so it must not reuse results.
TEST = $(GO_TEST) -count=1 -p 1
NO_REUSE_IN_CI := $(if $(CI),-count=1)
# The race detector needs a compilation of its own, which the profile would only make slower. With several threads, the timers of
# simulated time crash it (go.dev/issue/78156). It finds races with one, too.
RACE = CGO_ENABLED=1 $(TEST) -race -pgo=off -cpu 1
# Where a test is several times slower than usual, the short and the slow tests run, at the sizes of the first tier.
SHORT_AND_SLOW := BFSD_TIER= BFSD_SLOW=1
# Most short tests have small heaps, which Go would collect all the time. Those of the later tiers can take gigabytes.
RARE_GC := GOGC=400
# The race detector would wait a second at the end of each process, in case another thread is about to report. The tests end hundreds.
export GORACE ?= atexit_sleep_ms=20

# The packages. Each is in exactly one of these lists, or has a part of its own.

# The tests of these build or run programs.
COMMANDS := ./cmd/bfsd ./internal/admin/bench/workload
LIBRARIES = $(shell go list ./... | grep -vE '^bfsd/(bench/|internal/test/|cmd/bfsd$$|internal/admin/bench/workload$$)')
# These are no part of the product.
TOOLS = $(shell go list ./bench/... ./internal/test/... | grep -vE '^bfsd/internal/test/(e2e|deploy|helm|conformance|wirediff|worlds)$$')
# The race detector is for the libraries with goroutines. Those of replica/sim share nothing, and only one test of fsstate has any.
CONCURRENT = $(shell grep -rlE --include='*.go' '^\s+go \w|\.Go\b|sync\.(RW)?Mutex' deploy files fsstate internal nfs replica | xargs dirname | sed 's|^|bfsd/|')
RACED = $(filter-out bfsd/fsstate bfsd/replica/sim,$(filter $(CONCURRENT),$(LIBRARIES)))

# make lint runs all other tests of internal/test/lint, so the check does not repeat them.
NOT_IN_LINT := TheWorkflowIsValid

# The third tier divides large packages by their tests' names, so that an interruption loses little.
FAULTS := FaultyReplica|Outage|Partition|HugeDirectory|FailsOver|MountWaits|MountOfFourReplicas|DuringACopy|OwnGateways|WasCutOff|HasLostALock
CRASH := KillingReplicas|DamagedStore
UPGRADES := Upgrade|ANewRule|[^s]Release
PLATFORMS := RealKubelet|Arm64
GUIDE := ^TestFirstMount$$|^TestGuide
# These tests have limits on real time, so they wait for all other parts.
ALONE := AWaitingLockComesWhenItIsReleased|AReplicaKeepsUpBehindANarrowLink|NoViewEndsOnAnOverloadedMachine|ASaturatingStream|DelaysALargeCopy|UpIsMounted
hours/alone: | $(filter-out hours/alone,$(filter $(hours),$(MAKECMDGOALS)))
# The race detector makes these tests slow, and they do one thing at a time. So only the third tier races them.
SEQUENTIAL := RandomLockHistories|EncodingMatches|EveryWrongBit|WhatMakesALazyRecordDurable|CommandsChangeOnlyWhatTheyName|EveryClusterFileProves

# Seeds and sizes.

# A run draws one seed, which its parts inherit. make long/PART SEED=N repeats a part.
ifndef SEED
export SEED := $(or $(BFSD_COMMIT_SEED),$(shell echo $$((RANDOM * 32768 + RANDOM + 1))))
endif
# Up to the check, the same files must give the same result.
$(first) $(check): override SEED = 1
export BFSD_BRIEF := $(BRIEF)
ifdef BRIEF
SEEDTIME := 30s
FUZZTIME ?= 2s
else
SEEDTIME := 30m
FUZZTIME ?= 5s
endif

# How a part runs.

PARTS := $(first) $(check) $(long) $(hours) $(others)
.PHONY: $(PARTS)
$(PARTS): export BFSD_TIER = $(@D)
$(PARTS): export BFSD_BINARY = $(abspath $(BIN))
$(PARTS): export BFSD_TEST_RUN = $(shell date +%s)
$(first): export BFSD_TIER =
$(PARTS): export BFSD_COMMIT_SEED = $(SEED)
$(PARTS): export RAPID_SEED = $(SEED)
# For the targets that are no parts, such as quick.
export RAPID_SEED ?= 1

# On two slow cores that it shares with two other parts, long/deploy takes 90 minutes.
TIMEOUT = 150m
$(hours) $(others): TIMEOUT = 12h

$(first): build mount-deps
	@$(RUN)

$(check) $(long): build long-deps
	@echo "$@ starts with SEED=$(SEED)"
	@$(RUN) && echo "$@ passed in $$SECONDS s"

# The third tier notes in this directory which parts the tree has passed.
PASSED = bin/tiers/passed/$(shell GOFLAGS='$(subst ',,$(GOFLAGS))' .ci/tree $(BRIEF),$(BFSD_SIZE),$(BFSD_SEED),$(FUZZTIME))
unpassed = $(filter-out $(addprefix hours/,$(notdir $(wildcard $(PASSED)/*) $(WITHOUT))),$(hours))

# A part whose tests have skipped themselves must not count as passed.
$(hours) $(others): export BFSD_REQUIRE_ALL = 1
$(hours) $(others): export BFSD_REQUIRE_KERNEL_CLIENT = 1
$(hours) $(others): build long-deps
	@echo "$@ starts with SEED=$(SEED)"
	@note=$(PASSED)/$(@F) && mkdir -p $${note%/*} && rm -f $$note && $(RUN) && echo "$@ passed in $$SECONDS s" | tee $$note

# Three parts run at a time, so that tests which wait leave the cores to others. A failure in one does not keep the others from running.
RUN_PARTS = $(MAKE) --no-print-directory --keep-going -j3 build

.PHONY: parts
parts: ## List the parts of the tiers. Each runs alone, such as: make long/worlds
	@printf '%s\n\n' '$(first)' '$(check)' '$(long)' '$(hours)' '$(others)' | fmt

.PHONY: mutations
mutations: hours/mutations ## Check that the tests find every deliberate bug

# What the parts need.

# As root on Debian a part first installs it. Elsewhere, tests below the third tier skip themselves.
CAN_INSTALL := [ "$$(id -u)" = 0 ] && command -v apt-get >/dev/null
GO_ON := echo "Going on without them."

.PHONY: deps mount-deps long-deps hours-deps
deps: ## Install what the tests need beyond Go and gcc (Debian packages; as root or with sudo)
	@.ci/deps

mount-deps:
	@if $(CAN_INSTALL); then .ci/bench-deps user-mode-linux gcc libc6-dev kmod iproute2 util-linux mount || $(GO_ON); fi

long-deps:
	@if $(CAN_INSTALL); then .ci/long-deps || $(GO_ON); fi

hours/programs hours/platforms: hours-deps
hours-deps: long-deps
	@if $(CAN_INSTALL); then .ci/deps fio stress-ng mmdebstrap && .ci/platform-deps || $(GO_ON); fi

# A bare Debian 12. It stays until make clean.
hours/guide hours/deploy: bin/debian.tar
bin/debian.tar: | hours-deps
	@mkdir -p $(@D)
	mmdebstrap --format=tar --variant=minbase --include=systemd-sysv,libpam-systemd,dbus,e2fsprogs,iproute2,linux-libc-dev,netbase,nfs-common,openssh-server,procps bookworm $@.new
	@mv $@.new $@

.PHONY: screenshot
screenshot: ## Draw docs/status-page.png and docs/diagram.png: the status page and the live diagram of real clusters
	@.ci/deps chromium
	BFSD_TIER=long go test -count=1 -run 'StatusPageIsRight|DiagramFollows' ./internal/test/browser \
		-screenshot "$(CURDIR)/docs/status-page.png" -diagram "$(CURDIR)/docs/diagram.png"

SOAKTIME ?= 5m

.PHONY: fuzz
fuzz: ## Run every fuzz target for FUZZTIME (5s)
	@.ci/fuzz $(FUZZTIME)

.PHONY: soak
soak: ## Send damaged calls to the NFS server through its socket for SOAKTIME (5m)
	go test -count 1 -timeout 25h -run '^TestSoak$$' -v ./nfs -soak $(SOAKTIME)
