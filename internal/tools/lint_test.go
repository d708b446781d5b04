//go:build ruleguard

package tools

// The linter needs this import in each module, to load integration/lint_rules.go.
import _ "github.com/quasilyte/go-ruleguard/dsl"
