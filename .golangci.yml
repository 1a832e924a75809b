# golangci-lint v2. What is off is off for the reason beside it.
version: "2"
linters:
  default: standard
  disable:
    - govet # make lint runs go vet itself
  enable:
    - bodyclose
    - copyloopvar
    - dupword
    - durationcheck
    - errname
    - errorlint
    - exhaustive
    - gocritic
    - godot
    - intrange
    - makezero
    - misspell
    - nilerr
    - noctx
    - nolintlint
    - perfsprint
    - predeclared
    - revive
    - unconvert
    - unparam
    - usestdlibvars
    - wastedassign
  settings:
    misspell:
      ignore-rules:
        - exportfs # the command of Linux's NFS server
    errcheck:
      exclude-functions:
        - (io.Closer).Close
        - (*os.File).Close
        - (net.Conn).Close
        - (net.Listener).Close
        - fmt.Fprintf
        - fmt.Fprintln
        - fmt.Fprint
    exhaustive:
      default-signifies-exhaustive: true
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - name: exported
        - name: package-comments
        - name: var-naming
        - name: receiver-naming
        - name: early-return
        - name: indent-error-flow
        - name: superfluous-else
        - name: context-as-argument
        - name: error-naming
        - name: unreachable-code
    staticcheck:
      checks: ["all", "-ST1000"] # revive's package-comments already asks for one comment per package
  exclusions:
    presets:
      - std-error-handling
    rules:
      - path: _test\.go
        linters: [noctx, perfsprint, unparam]
      - path: internal/test/conformance/.*_test\.go # scripts, where "now now" is two arguments
        linters: [dupword]
# No formatter: make lint runs gofumpt itself, which also sees the files behind build tags.
