# golangci-lint v2, built from internal/tools/lint: `make lint`.
version: "2"
run:
  timeout: 30m # with an empty cache, beside the compilers of CI
  go: "1.27" # not the toolchain of go.mod, which may be newer than the Go that built the linter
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
          failOn: all # a rule that does not load would find nothing
    misspell:
      ignore-rules: [mosquitto] # a program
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
      # Hot paths and io.Reader contracts compare io.EOF itself.
      comparison: false
      asserts: false
    staticcheck:
      checks: ["all", "-ST1000", "-ST1003", "-ST1016", "-ST1020", "-ST1021", "-ST1022", "-QF1008", "-QF1001"]
  exclusions:
    generated: lax
    rules:
      - path: _test\.go
        linters: [errcheck, bodyclose]
      # The SDK's upload manager is what users run today; its successor is not in their programs yet.
      - path: _test\.go
        text: "SA1019: .*feature/s3/manager"
formatters:
  enable: [gofmt]
