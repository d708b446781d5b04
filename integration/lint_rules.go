//go:build ruleguard

// Package gorules has the project's own rules for golangci-lint, which loads this file through
// gocritic's ruleguard. The compiler never sees it.
package gorules

import "github.com/quasilyte/go-ruleguard/dsl"

// stepAfterFailure is a lint rule against chains such as cmp.Or(first(), second()) on errors. Go
// evaluates all arguments, so second runs even if first has failed.
func stepAfterFailure(m dsl.Matcher) {
	m.Match(`cmp.Or($_, $*later)`, `cmp.Or[$_]($_, $*later)`).
		Where(m["$$"].Type.Implements("error") && m["later"].Contains(`$_($*_)`)).
		Report(`cmp.Or evaluates all arguments, also after an error: check each step with if`)
}

// decisionByWording is a lint rule against product code that searches the text of an error. Such
// code changes its behaviour when somebody rewords the error, or when the error quotes a key or a
// file name with the same words. A search for a line break is allowed. Code that has only a text to
// go by, because the error comes from another program or an older release, needs a nolint comment.
func decisionByWording(m dsl.Matcher) {
	isProduct := func(text dsl.Var) bool {
		return !m.File().Name.Matches(`_test\.go$`) &&
			!m.File().PkgPath.Matches(`^ostor/(integration|internal/testkit)|test$`) && text.Text != `"\n"`
	}
	const advice = `decide by the kind or the type of an error, not by its wording: see fault.Tag`

	// The text of the error is used directly: by a function of package strings, in a comparison or
	// a scan, by a regular expression, or in a switch.
	m.Match(`strings.$f($err.Error(), $text, $*_)`, `strings.$f(strings.ToLower($err.Error()), $text, $*_)`).
		Where(m["err"].Type.Implements("error") && isProduct(m["text"]) &&
			m["f"].Text.Matches(`^(Contains|Has|Cut|Index|LastIndex|Equal|Replace|Split|Trim(Prefix|Suffix))`)).
		Report(advice)
	m.Match(`$err.Error() == $text`, `$err.Error() != $text`, `fmt.Sscanf($err.Error(), $text, $*_)`).
		Where(m["err"].Type.Implements("error") && m["text"].Const && isProduct(m["text"])).
		Report(advice)
	m.Match(`$text.$_($err.Error(), $*_)`).
		Where(m["err"].Type.Implements("error") && m["text"].Type.Is("*regexp.Regexp") && isProduct(m["text"])).
		Report(advice)
	m.Match(`switch $err.Error() { $*_ }`).
		Where(m["err"].Type.Implements("error") && isProduct(m["err"])).
		Report(advice)

	// The text of the error is first put into a variable, and searched afterwards.
	m.Match(`$text := $err.Error(); $*later`, `switch $text := $err.Error(); { $*later }`,
		`if $text := $err.Error(); $later { $*_ }`).
		Where(m["err"].Type.Implements("error") && isProduct(m["text"]) &&
			(m["later"].Contains(`strings.Contains($text, $_)`) ||
				m["later"].Contains(`strings.HasPrefix($text, $_)`) ||
				m["later"].Contains(`strings.Cut($text, $_)`))).
		At(m["text"]).
		Report(advice)
}

// stepInCondition is a lint rule against an assignment, a send or a bare call in the head of an if
// or a switch. Such a statement has a lasting effect, but looks like a part of the condition. A
// declaration with := is allowed there.
func stepInCondition(m dsl.Matcher) {
	const advice = `this step hides in a condition: give it a line of its own`

	// The first rule matches an assignment or a send whose parent node is an if or a switch. In
	// these patterns, $_ stands for any one node, $*_ for any number of nodes, and $$ for the whole
	// match.
	m.Match(`$*_ = $*_`, `$_++`, `$_--`, `$_ <- $_`,
		`$_ += $_`, `$_ -= $_`, `$_ *= $_`, `$_ /= $_`, `$_ %= $_`,
		`$_ |= $_`, `$_ &= $_`, `$_ ^= $_`, `$_ &^= $_`, `$_ <<= $_`, `$_ >>= $_`).
		Where(m["$$"].Node.Parent().Is("IfStmt") || m["$$"].Node.Parent().Is("SwitchStmt") ||
			m["$$"].Node.Parent().Is("TypeSwitchStmt")).
		Report(advice)
	// The second rule matches a bare call before the condition.
	m.Match(`if $_($*_); $_ { $*_ }`, `if $_($*_); $_ { $*_ } else { $*_ }`,
		`if $_($*_); $_ { $*_ } else if $*_ { $*_ }`,
		`switch $_($*_); { $*_ }`, `switch $_($*_); $_ { $*_ }`).
		Report(advice)
}
