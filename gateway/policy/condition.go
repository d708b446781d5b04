package policy

import (
	"encoding/base64"
	"maps"
	"math/big"
	"net/netip"
	"slices"
	"strings"
	"time"
	"unicode/utf8"
)

// condition compares the values of one condition key with the policy's values.
type condition struct {
	key      string // lower case
	op       *operator
	set      setOperator
	ifExists bool
	isNull   bool // the operator is Null; operand.yes says whether the key must be missing
	operands []operand
}

type setOperator uint8

const (
	noSet setOperator = iota
	forAnyValue
	forAllValues
)

// operand is one value in the policy, parsed for its operator. Each operator uses some of the
// fields.
type operand struct {
	pat    pattern
	number *big.Rat
	date   time.Time
	prefix netip.Prefix
	bytes  string
	yes    bool
}

// operator compares a value of the request with one of the policy. compare returns false when the
// value of the request is malformed.
type operator struct {
	parse   func(s string, variables bool) (operand, bool)
	compare func(value string, o *operand, r *Request) bool
	negated bool // the operator is true when compare returns false for all operands
}

var operators = map[string]*operator{
	"StringEquals":              {parseText, equalText, false},
	"StringNotEquals":           {parseText, equalText, true},
	"StringEqualsIgnoreCase":    {parseText, equalFold, false},
	"StringNotEqualsIgnoreCase": {parseText, equalFold, true},
	"StringLike":                {parsePattern, like, false},
	"StringNotLike":             {parsePattern, like, true},
	"NumericEquals":             {parseNumber, numeric(func(c int) bool { return c == 0 }), false},
	"NumericNotEquals":          {parseNumber, numeric(func(c int) bool { return c == 0 }), true},
	"NumericLessThan":           {parseNumber, numeric(func(c int) bool { return c < 0 }), false},
	"NumericLessThanEquals":     {parseNumber, numeric(func(c int) bool { return c <= 0 }), false},
	"NumericGreaterThan":        {parseNumber, numeric(func(c int) bool { return c > 0 }), false},
	"NumericGreaterThanEquals":  {parseNumber, numeric(func(c int) bool { return c >= 0 }), false},
	"DateEquals":                {parseDate, dated(func(c int) bool { return c == 0 }), false},
	"DateNotEquals":             {parseDate, dated(func(c int) bool { return c == 0 }), true},
	"DateLessThan":              {parseDate, dated(func(c int) bool { return c < 0 }), false},
	"DateLessThanEquals":        {parseDate, dated(func(c int) bool { return c <= 0 }), false},
	"DateGreaterThan":           {parseDate, dated(func(c int) bool { return c > 0 }), false},
	"DateGreaterThanEquals":     {parseDate, dated(func(c int) bool { return c >= 0 }), false},
	"Bool":                      {parseBool, equalBool, false},
	"BinaryEquals":              {parseBinary, equalBytes, false},
	"IpAddress":                 {parsePrefix, inPrefix, false},
	"NotIpAddress":              {parsePrefix, inPrefix, true},
	"ArnEquals":                 {parseARN, likeARN, false},
	"ArnLike":                   {parseARN, likeARN, false},
	"ArnNotEquals":              {parseARN, likeARN, true},
	"ArnNotLike":                {parseARN, likeARN, true},
	"Null":                      {parseBool, nil, false},
}

// example returns the end of an error that shows a valid value for an operator, if that helps.
func example(operator string) string {
	switch {
	case strings.Contains(operator, "Date"):
		return "; write a time such as 2027-01-31T08:00:00Z"
	case strings.Contains(operator, "IpAddress"):
		return "; write an address or a network, such as 192.0.2.0/24"
	}
	return ""
}

// operatorHint is hint for an operator without its prefix and suffix.
func operatorHint(name string) string {
	if operators[name] != nil {
		return ""
	}
	return hint(name, slices.Sorted(maps.Keys(operators)))
}

// conditions parses the Condition element of a statement.
func (p *parser) conditions(n *node, path string, variables bool, s *statement) error {
	if n.kind != object {
		return p.at(n, path, "Condition must be an object")
	}
	for i, block := range n.items {
		c := condition{}
		full := n.names[i]
		name, ok := strings.CutPrefix(full, "ForAnyValue:")
		if ok {
			c.set = forAnyValue
		} else {
			name, ok = strings.CutPrefix(full, "ForAllValues:")
			if ok {
				c.set = forAllValues
			}
		}
		name, c.ifExists = strings.CutSuffix(name, "IfExists")
		c.op = operators[name]
		c.isNull = name == "Null"
		if c.op == nil || c.isNull && (c.ifExists || c.set != noSet) {
			return p.at(block, path, "%q is not a condition operator%s", full, operatorHint(name))
		}
		here := path + "." + full
		if block.kind != object || len(block.items) == 0 {
			return p.at(block, here, "an operator needs an object with condition keys")
		}
		for j, values := range block.items {
			k := c
			k.key = strings.ToLower(block.names[j])
			if !p.knowsKey(k.key) {
				return p.at(values, here, "%q is not a condition key%s", block.names[j], keyHint(block.names[j]))
			}
			items := values.items
			if values.kind != array {
				items = []*node{values}
			}
			if len(items) == 0 {
				return p.at(values, here+"."+block.names[j], "a condition needs at least one value")
			}
			k.operands = make([]operand, len(items))
			for l, v := range items {
				ok := v.kind == text || v.kind == number || v.kind == boolean
				ok = ok && (!variables || p.knowsVariables(v.s))
				if ok {
					k.operands[l], ok = k.op.parse(v.s, variables)
				}
				if !ok {
					return p.at(v, here+"."+block.names[j], "%q is not a valid value for %s%s", v.s, full,
						example(full))
				}
			}
			s.conditions = append(s.conditions, k)
		}
	}
	return nil
}

// holds evaluates the condition for a request. deny is the effect of its statement.
func (c *condition) holds(r *Request, deny bool) bool {
	values := r.values(c.key)
	r.work += workOfKey + len(values)*len(c.operands)*workOfPattern
	if c.key == "aws:principalaccount" && slices.Equal(values, []string{Anonymous}) &&
		!slices.ContainsFunc(c.operands, func(o operand) bool { return strings.EqualFold(o.literal(), Anonymous) }) {
		// Policies that were written for 0.2.0 tell unsigned requests by the absence of this key.
		values = nil
	}
	if c.isNull {
		return slices.ContainsFunc(c.operands, func(o operand) bool { return o.yes == (len(values) == 0) })
	}
	if len(values) == 0 {
		switch {
		case c.ifExists || c.set == forAllValues:
			return true
		case c.set == forAnyValue:
			return false
		}
		return c.op.negated
	}
	// Without a set operator, one matching value is enough. With a negated operator, all values
	// must differ.
	all := c.set == forAllValues || c.set == noSet && c.op.negated
	if c.key == "iam:policyarn" || c.key == "iam:permissionsboundary" { // spellings of one value
		all = c.op.negated
	}
	if len(values) > 1 && isTagKey(c.key) { // one spelling of a tag must not hide the other
		all = !deny
	}
	for _, v := range values {
		if c.one(v, r) != all {
			return !all
		}
	}
	return all
}

func (c *condition) one(value string, r *Request) bool {
	for i := range c.operands {
		if c.op.compare(value, &c.operands[i], r) {
			return !c.op.negated
		}
	}
	return c.op.negated
}

func parseText(s string, variables bool) (operand, bool) {
	return operand{pat: compileText(s, variables)}, true
}

func equalText(value string, o *operand, r *Request) bool {
	s, ok := o.pat.text(r, len(value))
	return ok && s == value
}

func equalFold(value string, o *operand, r *Request) bool {
	s, ok := o.pat.text(r, utf8.UTFMax*len(value)) // the other case of a letter may have more bytes
	return ok && strings.EqualFold(s, value)
}

func parsePattern(s string, variables bool) (operand, bool) {
	return operand{pat: compile(s, variables)}, true
}

func like(value string, o *operand, r *Request) bool { return o.pat.match(value, r) }

// maxNumber limits the text of a number. Together with the ban on exponents it limits the memory
// that a number takes.
const maxNumber = 32

func parseRat(s string) *big.Rat {
	if len(s) > maxNumber || strings.ContainsAny(s, "eEpPxX/_oObB") {
		return nil
	}
	n, _ := new(big.Rat).SetString(s) // nil if s is no number
	return n
}

func parseNumber(s string, _ bool) (operand, bool) {
	n := parseRat(s)
	return operand{number: n}, n != nil
}

func numeric(ok func(int) bool) func(string, *operand, *Request) bool {
	return func(value string, o *operand, _ *Request) bool {
		n := parseRat(value)
		return n != nil && ok(n.Cmp(o.number))
	}
}

// parseTime parses a time of the W3C profile of ISO 8601, or seconds since 1970. Without a zone it
// is in UTC.
func parseTime(s string) (time.Time, bool) {
	for _, layout := range []string{time.RFC3339Nano, "2006-01-02T15:04:05Z0700", "2006-01-02T15:04:05",
		"2006-01-02T15:04Z07:00", "2006-01-02", "2006-01", "2006"} {
		if t, err := time.Parse(layout, s); err == nil {
			return t, true
		}
	}
	if n := parseRat(s); n != nil && n.IsInt() && n.Num().IsInt64() {
		return time.Unix(n.Num().Int64(), 0), true
	}
	return time.Time{}, false
}

func parseDate(s string, _ bool) (operand, bool) {
	t, ok := parseTime(s)
	return operand{date: t}, ok
}

func dated(ok func(int) bool) func(string, *operand, *Request) bool {
	return func(value string, o *operand, _ *Request) bool {
		t, valid := parseTime(value)
		return valid && ok(t.Compare(o.date))
	}
}

func parseBool(s string, _ bool) (operand, bool) {
	switch strings.ToLower(s) {
	case "true":
		return operand{yes: true}, true
	case "false":
		return operand{}, true
	}
	return operand{}, false
}

func equalBool(value string, o *operand, _ *Request) bool {
	v, ok := parseBool(value, false)
	return ok && v.yes == o.yes
}

func parseBinary(s string, _ bool) (operand, bool) {
	b, err := base64.StdEncoding.DecodeString(s)
	return operand{bytes: string(b)}, err == nil
}

func equalBytes(value string, o *operand, _ *Request) bool { return value == o.bytes }

func parsePrefix(s string, _ bool) (operand, bool) {
	if !strings.Contains(s, "/") {
		a, err := netip.ParseAddr(s)
		if err != nil || a.Zone() != "" {
			return operand{}, false
		}
		a = a.Unmap()
		return operand{prefix: netip.PrefixFrom(a, a.BitLen())}, true
	}
	p, err := netip.ParsePrefix(s)
	if p.Addr().Is4In6() {
		if p.Bits() < 96 {
			return operand{}, false
		}
		p = netip.PrefixFrom(p.Addr().Unmap(), p.Bits()-96)
	}
	return operand{prefix: p.Masked()}, err == nil
}

func inPrefix(value string, o *operand, _ *Request) bool {
	a, _ := netip.ParseAddr(value) // no network contains the zero value
	return o.prefix.Contains(a.Unmap().WithZone(""))
}

// ARNs are compared field by field. A wildcard matches colons only in the last field.
const arnFields = 6

func parseARN(s string, variables bool) (operand, bool) {
	valid := s == "*" || strings.HasPrefix(s, "arn:") && strings.Count(s, ":") >= arnFields-1
	return operand{bytes: s, yes: variables}, valid
}

func likeARN(value string, o *operand, r *Request) bool {
	if o.bytes == "*" {
		return true
	}
	want, got := splitARN(o.bytes), strings.SplitN(value, ":", arnFields)
	if len(want) != arnFields || len(got) != arnFields {
		return false
	}
	for i := range want {
		if !compile(want[i], o.yes).match(got[i], r) {
			return false
		}
	}
	return true
}

// splitARN splits the pattern of an ARN at its first five colons. Colons in variables do not count.
func splitARN(s string) []string {
	var fields []string
	from := 0
	inside := false
	for i := 0; i < len(s) && len(fields) < arnFields-1; i++ {
		switch {
		case strings.HasPrefix(s[i:], "${"):
			inside = true
		case s[i] == '}':
			inside = false
		case s[i] == ':' && !inside:
			fields = append(fields, s[from:i])
			from = i + 1
		}
	}
	return append(fields, s[from:])
}
