# golangci-lint v2, built from internal/tools/lint: `make lint`.
version: "2"
run:
  timeout: 30m # enough for an empty cache, while CI runs compilers at the same time
  # Do not use the toolchain version of go.mod, which may be newer than the Go that built the
  # linter.
  go: "1.27"
linters:
  default: none
  enable: [errcheck, govet, ineffassign, staticcheck, unused, misspell, bodyclose, errorlint, nilerr, unconvert, wastedassign, gocritic]
  settings:
    gocritic:
      disable-all: true
      enabled-checks: [ruleguard]
      settings:
        ruleguard:
          rules: ${base-path}/integration/lint_rules.go
          failOn: all # Otherwise a rule that fails to load would silently find nothing.
    misspell:
      ignore-rules: [mosquitto] # the name of an MQTT broker
    errcheck:
      exclude-functions:
        - (io.Closer).Close
        - (*os.File).Close
        - (ostor/fsbackend.File).Close
        - (net.Conn).Close
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
    errorlint:
      # Allow == for errors, because hot paths and the contract of io.Reader compare with io.EOF
      # directly.
      comparison: false
      asserts: false
    staticcheck:
      checks: ["all", "-ST1000", "-ST1003", "-ST1016", "-ST1020", "-ST1021", "-ST1022", "-QF1008", "-QF1001"]
  exclusions:
    generated: lax
    rules:
      - path: _test\.go
        linters: [errcheck, bodyclose]
      # Tests use the SDK's deprecated upload manager, because users' programs use it, and not its
      # successor.
      - path: _test\.go
        text: "SA1019: .*feature/s3/manager"
formatters:
  enable: [gofmt]
