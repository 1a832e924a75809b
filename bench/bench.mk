# The benchmarks' targets. The Makefile at the top includes this file.

OBS   ?= observations
RUNS  ?= 5

# /tmp is in memory on many systems, where a sync costs nothing.
SCRATCH ?= /var/tmp

# After sudo make andrew, however it ends, the tree's owner must still be able to build and to measure.
.PHONY: andrew andrew-steps
andrew: ## Run the Andrew benchmark on bfsd and on unreplicated NFS, and compare: 1 to 3 minutes. As root it installs Debian packages, and mounts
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

# Each of these takes less than eight minutes on two idle cores. Other programs distort the figures.
.PHONY: bench
bench: bench-andrew bench-disk bench-postmark bench-sequential bench-faults bench-wan bench-report ## All benchmarks with files, and the report; first install the other servers with make bench-deps

# The series that bench/report/manual.tmpl names. Large files stall in user-mode Linux, where knfsd may have to run.
DEFAULTS := --durability disk --targets bfs@4.2,knfsd-ext4@4.2
LARGE := --durability disk --targets bfs@4.2,ganesha-vfs@4.2 --workload sequential
APART := --flush 1ms --network 1gbit --scratch /dev/shm
# A process carries the delayed packets. For a large file it would take much of the cores.
DELAYED := $(APART) --latency 250us
# make figures TRY=--quick tries all steps with one small run each. Those figures mean nothing.
FIGURES = bin/andrew --bfsd $(BIN) --runs $(RUNS) $(TRY) --timeout 3m --scratch "$(SCRATCH)" --out $(OBS)/figures

.PHONY: figures
figures: build bench-deps ## Measure, and write the tables and the chart of README.md and docs/performance.md: 25 minutes, as root on an idle machine
	go build -o bin/ ./bench/andrew ./bench/report
	rm -rf $(OBS)/figures
	$(FIGURES)/andrew $(DEFAULTS)
	$(FIGURES)/postmark $(DEFAULTS) --workload postmark --scale 4
	$(FIGURES)/sequential $(LARGE)
	$(FIGURES)/least-work --durability disk --targets bfs,least-work --client library --workload sequential --scale 32 --runs 3
	$(FIGURES)/probed --durability disk --targets bfs@4.2 --workload sequential --prober --runs 3
	$(FIGURES)/andrew-network $(DEFAULTS) $(DELAYED) --scale 2
	$(FIGURES)/andrew-neighbour $(DEFAULTS) $(DELAYED) --scale 2 --neighbour --probe 200ms
	$(FIGURES)/machines $(DEFAULTS) $(DELAYED) --scale 1 --machines 1,2,4 --runs 3
	$(FIGURES)/andrew-distant $(DEFAULTS) $(APART) --latency 2ms --scale 1 --runs 3
	$(FIGURES)/postmark-network $(DEFAULTS) $(DELAYED) --workload postmark --scale 2
	$(FIGURES)/sequential-network $(LARGE) $(APART) --runs 3
	$(FIGURES)/andrew-memory --targets bfs@4.2,plain@4.2,ganesha-mem@4.2,knfsd@4.2,plain,go-nfs --baseline plain@4.2 --scale 2 --runs 3
	$(FIGURES)/sequential-memory --targets bfs@4.2,plain@4.2 --workload sequential --runs 3
	$(FIGURES)/faults --durability disk --targets bfs@4.2 --faults all --scale 2 --runs 3
	bin/report --out $(OBS)/figures.html --chart docs/andrew.svg --manual README.md,docs/performance.md \
		$(OBS)/figures/{andrew,postmark,sequential,least-work,probed,andrew-{network,neighbour,distant},machines,{postmark,sequential}-network,{andrew,sequential}-memory,faults}

# The following targets keep their programs beside $(BIN).
BINDIR = $(dir $(BIN))
MEASURE = $(BINDIR)andrew --durability disk --timeout 10m --scratch "$(SCRATCH)"

PEER_PACKAGES := ceph-base ceph-common ceph-mon ceph-osd ceph-mds glusterfs-server nfs-ganesha-ceph nfs-ganesha-gluster
PEER_RUNS ?= 3
PEER_PAGES ?= README.md,docs/comparison.md
PEERS = $(MEASURE) --bfsd $(BIN) --targets bfs@4.2,gluster@4.2,ceph@4.2 --runs $(PEER_RUNS) $(TRY) --out $(OBS)/peers

.PHONY: bench-peers
bench-peers: build bench-deps ## Install Gluster and Ceph, measure beside them, and write the tables of README.md and docs/comparison.md: 8 minutes, as root on an idle machine
	@.ci/bench-deps $(PEER_PACKAGES)
	go build -o $(BINDIR) ./bench/andrew ./bench/report
	rm -rf $(OBS)/peers
	$(PEERS)/andrew --scale 2
	$(PEERS)/everyday --workload everyday --scale 10
	$(PEERS)/sqlite --workload sqlite --scale 10
	$(BINDIR)report --out $(OBS)/peers.html --peers $(PEER_PAGES) $(OBS)/peers/{andrew,everyday,sqlite}

# OLD and NEW are commits or programs. OLD is the last release, and an empty NEW is this tree.
OLD ?= $(shell tail -n 1 internal/test/releases/releases.tsv | cut -f 2)
NEW ?=
PAIRS ?= 12
MAX_LOSS ?= 10
MAX_GROWTH ?= 5
# Each is WORKLOAD:SCALE:PHASE,PHASE:FLAG=VALUE,FLAG=VALUE, and all but the workload may be empty. The flags are those of
# bench/andrew. Many short pairs show more than a few long ones. An even number has both orders equally often.
JOBS ?= \
	writers:2:PlainCopy,SparseCopy,Convert:network=200mbit,runs=6 \
	writers:1::network=200mbit,mount=nconnect=4,runs=6 \
	writers:3::network=1gbit,latency=250us,vm-cpus=2,runs=6 \
	sequential:24:Read:runs=6 \
	andrew:2 \
	everyday:3

.PHONY: compare
compare: $(if $(NEW),,build) ## Measure in pairs beside the last release (or OLD=COMMIT), and fail for higher counts or a loss over 10 %: 15 minutes, as root on an idle machine
	@.ci/deps qemu-utils
	go build -o $(BINDIR) ./bench/andrew
	@old=$$(bench/program "$(OLD)" $(BINDIR)commits) && new=$$(bench/program "$(or $(NEW),$(BIN))" $(BINDIR)commits) || exit; \
	failed=; \
	for job in $(JOBS); do \
		IFS=: read -r workload scale phases flags <<<"$$job"; \
		echo "== $$job"; \
		$(MEASURE) --targets bfs@4.2 --bfsd "$$new" --old "$$old" --runs $(PAIRS) --max-loss $(MAX_LOSS) --max-growth $(MAX_GROWTH) \
			--workload "$$workload" $${scale:+--scale "$$scale"} $${phases:+--phases "$$phases"} $${flags:+--$${flags//,/ --}} \
			--out "$(OBS)/compare/$$job" || failed+=" $$job"; \
	done; \
	[ -z "$$failed" ] || { echo "To repeat the failed jobs, add: JOBS='$${failed# }'" >&2; exit 1; }

PROFILED = $(MEASURE) --targets bfs@4.2 --bfsd $(BIN) --out "$(OBS)/profile"

.PHONY: profile
profile: build ## Record cmd/bfsd/default.pgo, which guides the compiler: 2 minutes, as root on an idle machine
	@.ci/deps
	go build -o $(BINDIR) ./bench/andrew ./bench/internal/pgo
	$(BINDIR)pgo cmd/bfsd/default.pgo sh -ec '$(PROFILED) --scale 20 --runs 2; $(PROFILED) --workload everyday --scale 10 --runs 1'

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

CAPACITY ?= --size 1TiB --small 4000000
# With cgroup v2 the benchmark can limit memory only below a group that it has to itself.
OWN_CGROUP = $(if $(wildcard /sys/fs/cgroup/cgroup.controllers),$(if $(wildcard /run/systemd/system),systemd-run --quiet --scope -p Delegate=yes))

.PHONY: bench-capacity
bench-capacity: build ## Measure each operation on a generated cluster of 1 TiB, and on a tenth: 45 minutes and 35 GB in /var/tmp/bfsd-capacity.img, as root
	@.ci/deps xfsprogs
	go build -o $(BINDIR) ./bench/capacity
	bench/capacity/sparse-disk "$(SCRATCH)/bfsd-capacity" $(OWN_CGROUP) \
		$(BINDIR)capacity --scale --bfsd $(BIN) --dir "$(SCRATCH)/bfsd-capacity" --threads 2 --runs $(RUNS) --out "$(OBS)/capacity" $(CAPACITY)

RECOVERY_MIB ?= 1024

.PHONY: bench-recovery
bench-recovery: ## Restart a replica with 1 GiB, and transfer 1 GiB to an empty one under load; measure the log's cost (RECOVERY_MIB=64: short)
	BFSD_SIZE=$(RECOVERY_MIB) go test -timeout 60m -run '^$$' -bench 'Recovery' -benchtime 3x ./internal/test/e2e
	BFSD_SIZE=$(RECOVERY_MIB) go test -timeout 60m -run '^$$' -bench 'Load|StateTransfer' -benchtime 3x ./internal/server/fsservice
	go test -timeout 60m -run '^$$' -bench 'Checkpoint' ./replica/store

.PHONY: bench-null
bench-null: ## Null operations: groups beside an unreplicated server, optimisations off and on, view change, checkpoints
	go run ./bench/null
