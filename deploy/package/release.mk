# The targets of a release. The Makefile at the top includes this file.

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
