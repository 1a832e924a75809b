# The three tiers of the tests, and their parts (TESTING.md). The Makefile at the top includes this file.
#
# A part runs alone as TIER/PART, such as: make long/worlds

# The parts of each tier. The slowest start first.
first := $(addprefix first/,commands libraries)
long := $(addprefix long/,e2e deploy race worlds libraries tools conformance commands helm wirediff evicting faulty race-commands race-fsstate race-e2e seeds fuzz bench)
# The third tier leaves out the parts that would only repeat the second.
hours := $(addprefix hours/,e2e platforms race mutations libraries guide deploy conformance upgrades fuzz worlds tools faults programs race-commands commands evicting crash wirediff faulty seeds alone)
# No tier has these parts: each takes as long as a tier.
others := hours/race-everywhere hours/race-libraries

# What each part runs.
part.libraries       = $(call product,$(LIBRARIES)) $(call in,long hours,-p 2)
part.commands        = $(call product,$(call in,first,$(E2E)) $(COMMANDS)) -p 1 -count=1
part.e2e             = $(call product,$(E2E)) $(call in,hours,-skip '$(FAULTS)|$(CRASH)|$(UPGRADES)|$(PLATFORMS)|$(ALONE)')
part.faults          = $(call product,$(E2E)) -run '$(FAULTS)'
part.crash           = $(call product,$(E2E)) -run '$(CRASH)'
part.upgrades        = $(call product,$(E2E)) -run '$(UPGRADES)'
part.alone           = $(call product,$(E2E)) -run '$(ALONE)'
part.deploy          = $(call whole,$(T)/deploy) $(call in,hours,-skip '$(GUIDE)')
part.guide           = $(call whole,$(T)/deploy) -run '$(GUIDE)'
part.helm            = $(call whole,$(T)/helm)
part.platforms       = $(call whole,$(T)/helm $(E2E)) -run '$(PLATFORMS)'
part.conformance     = $(call whole,$(T)/conformance) $(call in,hours,-skip '^TestPrograms$$')
part.programs        = $(call whole,$(T)/conformance) -run '^TestPrograms$$'
part.wirediff        = $(call whole,$(T)/wirediff)
part.worlds          = $(call whole,$(T)/worlds)
part.tools           = $(call whole,$(filter-out $(addprefix $(T)/,e2e deploy helm conformance wirediff worlds),$(TOOLS)))
part.evicting        = $(SMALL)$(if $(FULL),long) $(call go-test,./fsstate) $(call in,long,-run Random) -args -evict
part.faulty          = $(call go-test,./replica ./internal/server) -tags byzantine -run 'Faulty|Corrupt|Misbehaviour|StatusTells'
part.race            = $(SMALL) $(call raced,$(filter $(call in,long,%)$(call in,hours,$(WITH_SEQUENTIAL)),$(RACED))) $(ONE_THREAD) $(call in,long,-skip)$(call in,hours,-run) '$(SEQUENTIAL)'
part.race-commands   = $(SMALL) $(call raced,./cmd/bfsd) $(ONE_THREAD) $(call in,long,-run 'FirstDay|UpComesBack|MetricsAreAsDocumented')
part.race-fsstate    = $(SMALL) $(call raced,./fsstate) -run SnapshotsAnswer
part.race-e2e        = BFSD_TIER=long BFSD_RACE=1 $(call go-test,$(E2E)) -run 'SentAgainToAnotherReplica|OwnNamesAreLoopback'
part.race-everywhere = BFSD_TIER=long BFSD_RACE=1 $(call raced,./cmd/bfsd $(E2E) ./bench/...)
part.race-libraries  = BFSD_TIER=long $(call raced,$(RACED)) $(ONE_THREAD)
part.seeds           = for s in fs kv; do $(BIN) sim --service $$s --seeds 1000 --within $(if $(FULL),30m,30s) --from $(COMMIT_SEED) || exit; done
part.fuzz            = BFSD_TIER= .ci/fuzz $(call in,long,10s 1)$(call in,hours,$(if $(FULL),$(FUZZTIME),2s))
part.bench           = $(MAKE) --no-print-directory bench-quick OBS=bin/observations
part.mutations       = BFSD_TIER= BFSD_BINARY= .ci/mutate

# The third tier divides large packages by their tests' names, so that an interruption loses little.
FAULTS := FaultyReplica|Outage|Partition|HugeDirectory|FailsOver|MountWaits|MountOfFourReplicas|DuringACopy|OwnGateways|WasCutOff|HasLostALock
CRASH := KillingReplicas|DamagedStore
UPGRADES := Upgrade|ANewRule|[^s]Release
PLATFORMS := RealKubelet|Arm64
GUIDE := ^TestFirstMount$$|^TestGuide
# These tests have limits on real time, so they wait for all other parts.
ALONE := AWaitingLockComesWhenItIsReleased|AReplicaKeepsUpBehindANarrowLink|NoViewEndsOnAnOverloadedMachine|UpIsMounted
hours/alone: | $(filter-out hours/alone,$(filter $(hours),$(MAKECMDGOALS)))
# The race detector makes these tests slow, and they do one thing at a time. So only the third tier races them.
SEQUENTIAL := RandomLockHistories|EncodingMatches|EveryWrongBit|WhatMakesALazyRecordDurable|CommandsChangeOnlyWhatTheyName|EveryClusterFileProves
WITH_SEQUENTIAL = $(call holding,^func Test\w*($(SEQUENTIAL)))

# holding lists the packages whose Go files match a pattern.
holding = $(sort $(patsubst %/,./%,$(dir $(shell grep -rlE --include='*.go' --exclude-dir=testdata '$(1)' bench cmd deploy files fsstate internal nfs replica))))
PACKAGES = $(call holding,^func (Test|Fuzz))
T := ./internal/test
E2E := $(T)/e2e
# These packages are no part of the product. Only E2E has tests in the first tier.
TOOLS = $(filter ./bench/% $(T)/%,$(PACKAGES))
# The tests of these packages build or run programs. Go does not know what those depend on, so it must not reuse results (-count=1).
COMMANDS := ./cmd/bfsd ./internal/admin/bench/workload
LIBRARIES = $(filter-out $(TOOLS) $(COMMANDS),$(PACKAGES))
# The race detector is for the product's packages with goroutines. Those of replica/sim share nothing, and only one test of fsstate has any.
RACED = $(filter-out ./fsstate ./replica/sim,$(filter $(LIBRARIES),$(call holding,^\s+go \w|\.Go\b|sync\.(RW)?Mutex)))

# in gives its second argument if the running part belongs to one of the tiers in its first.
in = $(if $(filter $(1),$(@D)),$(2))
export BFSD_BRIEF := $(BRIEF)
FULL = $(if $(BRIEF),,$(call in,hours,yes))
# Where a test is several times slower than usual, it has the size of the first tier.
SMALL := BFSD_SLOW=1 BFSD_TIER=
# The property tests have a fixed seed, except where a part names that of the commit.
export RAPID_SEED ?= 1
COMMIT_SEED = $(shell printf %d 0x$$(git rev-parse --short=7 HEAD 2>/dev/null || echo 1))
SUITE := go run $(T)/suite
EVENTS = bin/tiers/$@
# Only CI=true measures the packages' processor time, because Go reuses no results with -exec.
TIMED = $(if $(filter true,$(CI)),-exec "'$(CURDIR)/.ci/timed'")
# Most tests have small heaps, which Go would collect all the time. Those of the later tiers can take gigabytes.
RARE_GC := GOGC=400

# Each of these functions takes packages, and gives a command that takes the flags of go test.
go-test = .ci/go-test $(EVENTS) "$(1)" -timeout $(call in,long,70m)$(call in,hours,12h) -p 1 $(TIMED)
seeded = BFSD_COMMIT_SEED=$(COMMIT_SEED) RAPID_SEED=$(COMMIT_SEED) $(go-test)
# asking selects the tests that ask for the running tier, by these functions of package tier. So no tier repeats the one before it.
asking = names=$$($(SUITE) $(if $(FULL),large,$(@D))) && $(call seeded,$(filter $(call holding,tier\.($(2))),$(1))) -run "$$names"
whole = $(if $(call in,hours,yes),$(call asking,$(1),Hours|Stretch|Third),$(seeded))
product = $(product.$(@D))
product.first = $(RARE_GC) BFSD_TIER= go test -json -vet=off -timeout 30m $(TIMED) $(1)
product.long = $(call asking,$(1),Long|Slow|Pick)
product.hours = $(whole)
# The race detector needs a compilation of its own, which the profile would only make slower.
raced = CGO_ENABLED=1 $(go-test) -race -pgo=off
# With several threads, the timers of simulated time crash the race detector (go.dev/issue/78156). It finds races with one, too.
ONE_THREAD := -cpu 1
# The race detector would wait a second at the end of each process, in case another thread is about to report. The tests end hundreds.
export GORACE ?= atexit_sleep_ms=20

# The third tier notes in this directory which parts the tree has passed.
PASSED = bin/tiers/passed/$(shell GOFLAGS='$(subst ',,$(GOFLAGS))' .ci/tree $(BRIEF),$(BFSD_SIZE),$(BFSD_SEED),$(FUZZTIME))
unpassed = $(filter-out $(addprefix hours/,$(notdir $(wildcard $(PASSED)/*) $(WITHOUT))),$(hours))

PARTS := $(first) $(long) $(hours) $(others)
.PHONY: $(PARTS)
$(PARTS): export BFSD_TIER = $(@D)
$(PARTS): export BFSD_BINARY = $(abspath $(BIN))
$(PARTS): export BFSD_TEST_RUN = $(shell date +%s)

$(first): build mount-deps
	@mkdir -p $(dir $(EVENTS))
	@$(part.$(@F)) | tee $(EVENTS).json | $(SUITE) show

$(long): build long-deps
	@$(part.$(@F)) && echo "$@ passed in $$SECONDS s"

# A part whose tests have skipped themselves must not count as passed.
$(hours) $(others): export BFSD_REQUIRE_ALL = 1
$(hours) $(others): export BFSD_REQUIRE_KERNEL_CLIENT = 1
$(hours) $(others): build long-deps
	@note=$(PASSED)/$(@F) && mkdir -p $${note%/*} && rm -f $$note && $(part.$(@F)) && echo "$@ passed in $$SECONDS s" | tee $$note

# tier runs some parts of a tier, three at a time, so that tests which wait leave the cores to others. A failure in one part does not
# keep the others from running.
define tier
	@rm -rf bin/tiers/$(1)
	@$(MAKE) --no-print-directory --keep-going -j3 build $(2); status=$$?; shopt -s nullglob; $(SUITE) report /dev/null bin/tiers/$(1)/*.json && exit $$status
endef

.PHONY: parts
parts: ## List the parts of the tiers. Each runs alone, such as: make long/worlds
	@printf '%s\n\n' '$(first)' '$(long)' '$(hours)' '$(others)' | fmt

# Scripts may use these older names of parts.
ALIASES := faults crash guide platforms conformance programs wirediff mutations
.PHONY: $(ALIASES) race test-race
$(ALIASES): %: hours/%
crash: export BFSD_SIZE = $(or $(CYCLES),200)
race: hours/race-everywhere
test-race: $(filter long/race%,$(long))

# As root on Debian a part first installs what it needs. Elsewhere, tests of the first two tiers skip themselves.
installing = @if [ "$$(id -u)" = 0 ] && command -v apt-get >/dev/null; then $(1) || echo "Going on without them."; fi

.PHONY: deps mount-deps long-deps hours-deps
deps: ## Install what the tests need beyond Go and gcc (Debian packages; as root or with sudo)
	@.ci/deps

mount-deps:
	$(call installing,.ci/bench-deps user-mode-linux gcc libc6-dev kmod iproute2 util-linux mount)

# Otherwise three parts would build gotestsum at once.
long-deps: build
	$(call installing,.ci/long-deps)
	@$(TOOL) -n gotestsum >/dev/null

hours/programs hours/platforms: hours-deps
hours-deps: long-deps
	$(call installing,.ci/deps fio stress-ng mmdebstrap && .ci/platform-deps)

# A bare Debian 12. It stays until make clean.
hours/guide hours/deploy: bin/debian.tar
bin/debian.tar: | hours-deps
	mmdebstrap --format=tar --variant=minbase --include=systemd-sysv,libpam-systemd,dbus,e2fsprogs,iproute2,linux-libc-dev,netbase,nfs-common,openssh-server,procps bookworm $@.new
	@mv $@.new $@

.PHONY: screenshot
screenshot: ## Draw docs/status-page.png: the status page of a real cluster whose primary was killed
	@.ci/deps chromium
	BFSD_TIER=long go test -count=1 -run StatusPageIsRight ./internal/test/browser -screenshot "$(CURDIR)/docs/status-page.png"

FUZZTIME ?= 5s
SOAKTIME ?= 5m

.PHONY: fuzz
fuzz: ## Run every fuzz target for FUZZTIME (5s)
	@.ci/fuzz $(FUZZTIME)

.PHONY: soak
soak: ## Send damaged calls to the NFS server through its socket for SOAKTIME (5m)
	go test -count 1 -timeout 25h -run '^TestSoak$$' -v ./nfs -soak $(SOAKTIME)
