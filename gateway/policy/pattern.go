package policy

import (
	"slices"
	"strings"
	"unicode/utf8"
)

// pattern is compiled text with wildcards and policy variables. "*" matches any text, "?" one
// character.
type pattern struct {
	parts         []part
	literal       string // the whole text, if plain is set
	plain         bool   // the pattern is one piece of text, without wildcards and variables
	variables     bool   // at least one of the parts is a variable
	questionMarks int    // number of question marks; each can cost another pass over the text
}

// part is text, a wildcard or a variable.
type part struct {
	kind        partKind
	text        string // literal text, or the key of a variable in lower case
	fallback    string // what a variable stands for if the request has no value for it
	hasFallback bool   // the variable has a fallback
}

type partKind uint8

const (
	partText partKind = iota
	partStar          // the wildcard "*"
	partAny           // the wildcard "?"
	partVariable
)

// Like reports whether text matches a pattern with the wildcards * and ?.
func Like(pattern, text string) bool {
	const variables = false
	return compile(pattern, variables).match(text, nil)
}

// compile compiles a pattern. With variables, it understands ${key}, ${key, 'fallback'}, ${*}, ${?}
// and ${$} (IAM User Guide, "Policy variables"). Malformed variables are literal text.
func compile(s string, variables bool) pattern {
	const wildcards = true
	return compileParts(s, variables, wildcards)
}

// compileText is like compile, but treats * and ? as plain text.
func compileText(s string, variables bool) pattern {
	const wildcards = false
	return compileParts(s, variables, wildcards)
}

// compileParts splits s into literal texts, wildcards and variables. The two flags say whether
// variables and wildcards are recognized, or are plain text.
func compileParts(s string, variables, wildcards bool) pattern {
	var p pattern
	var lit strings.Builder // the literal text since the last wildcard or variable
	flush := func() {
		if lit.Len() > 0 {
			p.parts = append(p.parts, part{kind: partText, text: lit.String()})
			lit.Reset()
		}
	}
	for i := 0; i < len(s); i++ {
		switch c := s[i]; {
		case wildcards && c == '*':
			flush()
			// Several stars in a row mean the same as one.
			if n := len(p.parts); n == 0 || p.parts[n-1].kind != partStar {
				p.parts = append(p.parts, part{kind: partStar})
			}
		case wildcards && c == '?':
			flush()
			p.parts = append(p.parts, part{kind: partAny})
			p.questionMarks++
		case variables && strings.HasPrefix(s[i:], "${"):
			inner, _, ok := strings.Cut(s[i+2:], "}")
			if !ok { // without a closing brace, this is literal text
				lit.WriteByte(c)
				continue
			}
			i += len(inner) + 2 // go to the closing brace
			// ${*}, ${?} and ${$} stand for the character itself.
			if inner == "*" || inner == "?" || inner == "$" {
				lit.WriteString(inner)
				continue
			}
			flush()
			p.parts = append(p.parts, variable(inner))
			p.variables = true
		default:
			lit.WriteByte(c)
		}
	}
	flush()
	if len(p.parts) == 1 && p.parts[0].kind == partText {
		p.plain = true
		p.literal = p.parts[0].text
	}
	return p
}

// variable parses the text between the braces of a variable: a key, which may be followed by a
// comma and a fallback in single quotes.
func variable(inner string) part {
	name, fallback, _ := strings.Cut(inner, ",")
	v := part{kind: partVariable, text: strings.ToLower(strings.TrimSpace(name))}
	if quoted, ok := strings.CutPrefix(strings.TrimSpace(fallback), "'"); ok {
		v.fallback, v.hasFallback = strings.CutSuffix(quoted, "'")
	}
	return v
}

// knowsVariables reports whether all variables in s are condition keys.
func (p *parser) knowsVariables(s string) bool {
	const variables = true
	for _, v := range compile(s, variables).parts {
		if v.kind == partVariable && !p.knowsKey(v.text) {
			return false
		}
	}
	return true
}

// expand replaces variables by their values in the request, as literal text. It returns false when
// the result cannot match a value of n bytes: either a variable has no value and no fallback, or
// the literal text is longer than n. Stopping at n bytes bounds the cost, however long the values
// are that a client sends.
func (p pattern) expand(r *Request, n int) (pattern, bool) {
	if !p.variables {
		return p, true
	}
	out := pattern{parts: make([]part, 0, len(p.parts))}
	// Adjacent literal texts and values of variables are collected here and joined into one part,
	// as matchParts requires.
	var texts []string
	flush := func() {
		if text := strings.Join(texts, ""); text != "" {
			out.parts = append(out.parts, part{kind: partText, text: text})
		}
		texts = texts[:0]
	}
	for i := range p.parts {
		v := &p.parts[i]
		value := v.text
		ok := true
		switch v.kind {
		case partStar, partAny:
			flush()
			out.parts = append(out.parts, *v)
			continue
		case partVariable:
			value, ok = v.value(r)
		}
		n -= len(value)
		if !ok || n < 0 {
			return pattern{}, false
		}
		texts = append(texts, value)
	}
	flush()
	return out, true
}

// value returns the value of a variable in the request. If the request has no value or several, it
// returns the variable's fallback, and false if there is none. For several tags whose names differ
// only in case, it also sets r.ambiguousTag.
func (v *part) value(r *Request) (string, bool) {
	if r != nil {
		r.work += workOfKey
		vs := r.values(v.text)
		if len(vs) == 1 {
			return vs[0], true
		}
		if len(vs) > 1 && isTagKey(v.text) {
			r.ambiguousTag = true
		}
	}
	return v.fallback, v.hasFallback
}

// text returns the text of a pattern without wildcards, with its variables replaced. It returns
// false when a variable has no value, or when the variables make the text longer than n bytes.
func (p pattern) text(r *Request, n int) (string, bool) {
	p, ok := p.expand(r, n)
	// The expanded pattern has one part. It has none if the text is empty or expand has failed.
	if len(p.parts) == 0 {
		return "", ok
	}
	return p.parts[0].text, true
}

// These constants are what Request.Work counts for the steps whose cost does not depend on the
// length of a text.
const (
	workOfKey     = 160 // the cost of looking up the value of a condition key
	workOfPattern = 8   // the cost of starting to match a pattern, or one part of it
)

// match reports whether the pattern matches all of s. r supplies the values of variables, and
// counts the work. It may be nil.
func (p pattern) match(s string, r *Request) bool {
	if r != nil {
		r.work += workOfPattern
	}
	if p.plain {
		return s == p.literal
	}
	if r != nil {
		// The matcher reads s once, and may read it once more for each question mark.
		r.work += workOfPattern*len(p.parts) + len(s)*(1+p.questionMarks)
	}
	p, ok := p.expand(r, len(s))
	return ok && matchParts(p.parts, s)
}

// matchPrefix reports whether the pattern can match a text that begins with s. The pattern must not
// have variables.
func (p pattern) matchPrefix(s string) bool {
	for _, v := range p.parts {
		// A star can match the rest of s, and so can a text that begins with that rest.
		if v.kind == partStar || strings.HasPrefix(v.text, s) {
			return true
		}
		var ok bool
		s, ok = v.trimStart(s)
		if !ok {
			return false
		}
	}
	return s == ""
}

// matchParts reports whether parts match all of s. The parts have no variables and no adjacent
// texts.
//
// Parts before the first star must match the beginning of s, and parts after the last star its end.
// Each piece between two stars is matched at the earliest position, because that leaves the most
// text for the next piece. So s is read once, except for pieces with a "?", of which a policy has
// at most maxQuestionMarks.
func matchParts(parts []part, s string) bool {
	var ok bool
	// Match the parts before the first star.
	for len(parts) > 0 && parts[0].kind != partStar {
		s, ok = parts[0].trimStart(s)
		if !ok {
			return false
		}
		parts = parts[1:]
	}
	if len(parts) == 0 {
		return s == ""
	}

	// Match the parts after the last star.
	for last := len(parts) - 1; parts[last].kind != partStar; last-- {
		s, ok = parts[last].trimEnd(s)
		if !ok {
			return false
		}
		parts = parts[:last]
	}

	// The first and the last part are stars. Find each piece between two stars in turn.
	for len(parts) > 1 {
		nextStar := 1 + slices.IndexFunc(parts[1:], func(v part) bool { return v.kind == partStar })
		s, ok = findPiece(parts[1:nextStar], s)
		if !ok {
			return false
		}
		parts = parts[nextStar:]
	}
	return true
}

// findPiece finds the first position in s at which a piece without stars matches. It returns the
// text after the match.
func findPiece(piece []part, s string) (rest string, ok bool) {
	// A star precedes the piece, and "*?" means the same as "?*". So each leading "?" can take the
	// next character at once.
	for len(piece) > 0 && piece[0].kind == partAny {
		s, ok = piece[0].trimStart(s)
		if !ok {
			return "", false
		}
		piece = piece[1:]
	}
	if len(piece) == 0 {
		return s, true
	}

	// The piece begins with a text. Try each occurrence of that text, until the rest matches too.
	for {
		at := strings.Index(s, piece[0].text)
		if at < 0 {
			return "", false
		}
		rest = s[at+len(piece[0].text):]
		ok = true
		for i := 1; ok && i < len(piece); i++ {
			rest, ok = piece[i].trimStart(rest)
		}
		if ok {
			return rest, true
		}
		s = s[at+1:]
	}
}

// trimStart removes the part's text, or one character, from the beginning of s. It returns false
// when s does not begin with it.
func (v *part) trimStart(s string) (string, bool) {
	if v.kind == partAny {
		_, n := utf8.DecodeRuneInString(s)
		return s[n:], n > 0
	}
	return strings.CutPrefix(s, v.text)
}

// trimEnd removes the part's text, or one character, from the end of s.
func (v *part) trimEnd(s string) (string, bool) {
	if v.kind == partAny {
		_, n := utf8.DecodeLastRuneInString(s)
		return s[:len(s)-n], n > 0
	}
	return strings.CutSuffix(s, v.text)
}
