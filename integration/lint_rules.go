//go:build ruleguard

// Package gorules has the project's own rules for golangci-lint, which loads this file through
// gocritic's ruleguard. The compiler never sees it.
package gorules

import "github.com/quasilyte/go-ruleguard/dsl"

// stepAfterFailure finds cmp.Or on errors with a call in an argument after the first. Go evaluates
// all arguments, so the call runs although the step before it has failed.
func stepAfterFailure(m dsl.Matcher) {
	m.Match(`cmp.Or($_, $*later)`, `cmp.Or[$_]($_, $*later)`).
		Where(m["$$"].Type.Implements("error") && m["later"].Contains(`$_($*_)`)).
		Report(`cmp.Or evaluates all arguments, also after an error: check each step with if`)
}
