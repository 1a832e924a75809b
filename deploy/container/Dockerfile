# The image: one static binary, nobody's user, nothing else. Build it from the project's root:
#   make release && docker build -f deploy/container/Dockerfile -t bfsd .
# For arm64, give make GOOS=linux GOARCH=arm64, and docker --platform linux/arm64.
# Without a container engine, deploy/container/image makes the same as an OCI archive.
FROM scratch
# The last release for Linux, whatever its processor. The pattern makes that copy optional, for pipelines that carry only bin/release/bfsd.
COPY bin/release/bfsd bin/release/container*/bfsd /
# A volume mounted here starts with this owner.
COPY --chown=65532:65532 bin/release/data /data
USER 65532:65532
ENTRYPOINT ["/bfsd"]
