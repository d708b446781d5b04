//go:build ruleguard

package tools

import _ "github.com/quasilyte/go-ruleguard/dsl" // the linter needs it in each module, for integration/lint_rules.go
