//go:build ruleguard

package chart

// The linter needs this package in each module, to compile the rules in ../lint_rules.go.
import _ "github.com/quasilyte/go-ruleguard/dsl"
