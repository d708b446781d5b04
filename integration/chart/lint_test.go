//go:build ruleguard

package chart

import _ "github.com/quasilyte/go-ruleguard/dsl" // the linter needs it in each module, for ../lint_rules.go
