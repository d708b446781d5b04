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
	key      string // the condition key, in lower case
	op       *operator
	set      setOperator
	ifExists bool
	// isNull says that the operator is Null. With the operand "true" the key must then be missing,
	// and with "false" it must be present.
	isNull   bool
	operands []operand
}

// setOperator is the prefix of an operator that says how to treat a key with several values.
type setOperator uint8

const (
	noSet setOperator = iota
	forAnyValue
	forAllValues
)

// operand is one value in the policy, parsed for its operator. Each operator uses some of the
// fields.
type operand struct {
	pat    pattern      // for the String operators
	number *big.Rat     // for the Numeric operators
	date   time.Time    // for the Date operators
	prefix netip.Prefix // for IpAddress and NotIpAddress
	bytes  string       // the decoded bytes for BinaryEquals, or the pattern for the Arn operators
	// The field "yes" is the value for the operators Bool and Null. For the Arn operators, it says
	// whether ${...} in the pattern is a variable.
	yes bool
}

// operator compares a value of the request with a value of the policy. Its function compare returns
// false when the value of the request is malformed.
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

// example returns an example of a valid value for an operator, to be appended to an error message.
// It returns "" for operators that need no example.
func example(operator string) string {
	switch {
	case strings.Contains(operator, "Date"):
		return "; write a time such as 2027-01-31T08:00:00Z"
	case strings.Contains(operator, "IpAddress"):
		return "; write an address or a network, such as 192.0.2.0/24"
	}
	return ""
}

// operatorHint suggests the operator that was meant by an unknown name, as [hint] does. name has no
// set operator and no IfExists.
func operatorHint(name string) string {
	if operators[name] != nil {
		return ""
	}
	return hint(name, slices.Sorted(maps.Keys(operators)))
}

// conditions parses the Condition element n of a statement, and adds a condition to s for each of
// its keys. variables says whether the policy's version has variables.
func (p *parser) conditions(n *node, path string, variables bool, s *statement) error {
	if n.kind != object {
		return p.at(n, path, "Condition must be an object")
	}
	// Each member of the element is an operator with a block of keys.
	for i, block := range n.items {
		fullName := n.names[i]
		c, name := splitOperator(fullName)
		// Refuse an unknown operator. Also refuse the operator Null with IfExists, ForAnyValue or
		// ForAllValues.
		hasModifier := c.ifExists || c.set != noSet
		if c.op == nil || (c.isNull && hasModifier) {
			return p.at(block, path, "%q is not a condition operator%s", fullName, operatorHint(name))
		}
		blockPath := path + "." + fullName
		if block.kind != object || len(block.items) == 0 {
			return p.at(block, blockPath, "an operator needs an object with condition keys")
		}

		// Each key of the block has one value, or an array of values.
		for j, values := range block.items {
			key := block.names[j]
			c.key = strings.ToLower(key)
			if !p.knowsKey(c.key) {
				return p.at(values, blockPath, "%q is not a condition key%s", key, keyHint(key))
			}
			items := values.items
			if values.kind != array {
				items = []*node{values}
			}
			if len(items) == 0 {
				return p.at(values, blockPath+"."+key, "a condition needs at least one value")
			}
			c.operands = make([]operand, len(items))
			for k, v := range items {
				o, ok := p.operand(v, c.op, variables)
				if !ok {
					return p.at(v, blockPath+"."+key, "%q is not a valid value for %s%s", v.s, fullName,
						example(fullName))
				}
				c.operands[k] = o
			}
			s.conditions = append(s.conditions, c)
		}
	}
	return nil
}

// splitOperator parses an operator such as ForAnyValue:StringLikeIfExists. It returns a condition
// without key and operands, and the bare name of the operator. c.op is nil for an unknown name.
func splitOperator(fullName string) (c condition, name string) {
	name = fullName
	if rest, ok := strings.CutPrefix(fullName, "ForAnyValue:"); ok {
		c.set = forAnyValue
		name = rest
	}
	if rest, ok := strings.CutPrefix(fullName, "ForAllValues:"); ok {
		c.set = forAllValues
		name = rest
	}
	name, c.ifExists = strings.CutSuffix(name, "IfExists")
	c.op = operators[name]
	c.isNull = name == "Null"
	return c, name
}

// operand parses one value of a condition. It returns false if the value is not valid for op.
func (p *parser) operand(v *node, op *operator, variables bool) (operand, bool) {
	if v.kind != text && v.kind != number && v.kind != boolean {
		return operand{}, false
	}
	if variables && !p.knowsVariables(v.s) {
		return operand{}, false
	}
	return op.parse(v.s, variables)
}

// holds evaluates the condition for a request. deny says whether the condition is in a Deny.
func (c *condition) holds(r *Request, deny bool) bool {
	values := r.values(c.key)
	// Add the estimated cost of this condition to the work of the decision.
	r.work += workOfKey + len(values)*len(c.operands)*workOfPattern

	// For an unsigned request, aws:PrincipalAccount has the value "anonymous" only in conditions
	// that name this value. For other conditions the key is missing, because policies that were
	// written for ostor 0.2.0 recognize unsigned requests by its absence.
	if c.key == "aws:principalaccount" && slices.Equal(values, []string{Anonymous}) && !c.namesAnonymous() {
		values = nil
	}

	// Null asks only whether the key is missing. o.yes is the answer that the policy wants.
	if c.isNull {
		return slices.ContainsFunc(c.operands, func(o operand) bool { return o.yes == (len(values) == 0) })
	}
	// If the request does not have the key, the kind of operator alone decides.
	if len(values) == 0 {
		switch {
		case c.ifExists || c.set == forAllValues:
			return true
		case c.set == forAnyValue:
			return false
		}
		return c.op.negated
	}

	if c.needsAllValues(len(values), deny) {
		failsFor := func(v string) bool { return !c.holdsFor(v, r) }
		return !slices.ContainsFunc(values, failsFor)
	}
	return slices.ContainsFunc(values, func(v string) bool { return c.holdsFor(v, r) })
}

// namesAnonymous reports whether one of the operands is the literal text "anonymous".
func (c *condition) namesAnonymous() bool {
	return slices.ContainsFunc(c.operands, func(o operand) bool { return strings.EqualFold(o.literal(), Anonymous) })
}

// needsAllValues reports whether the condition must hold for all n values that the request has for
// the key. Otherwise one value is enough. deny says whether the condition is in a Deny.
func (c *condition) needsAllValues(n int, deny bool) bool {
	switch {
	case n > 1 && isTagKey(c.key):
		// The names of several tags differ only in case. One tag must not hide another, so an Allow
		// needs all of them, and a Deny only one.
		return !deny
	case c.key == "iam:policyarn" || c.key == "iam:permissionsboundary":
		// The values are spellings of a single ARN, so a set operator does not apply.
		return c.op.negated
	case c.set == noSet:
		// Without a set operator, one matching value is enough. But a negated operator, such as
		// StringNotEquals, must hold for all values.
		return c.op.negated
	}
	return c.set == forAllValues
}

// holdsFor evaluates the operator for one value of the request: that value must match one of the
// operands, or none of them if the operator is negated.
func (c *condition) holdsFor(value string, r *Request) bool {
	for i := range c.operands {
		if c.op.compare(value, &c.operands[i], r) {
			return !c.op.negated
		}
	}
	return c.op.negated
}

// parseText parses the operand of a string comparison, in which * and ? are plain text.
func parseText(s string, variables bool) (operand, bool) {
	return operand{pat: compileText(s, variables)}, true
}

// equalText reports whether value equals the operand, after the operand's variables are replaced.
func equalText(value string, o *operand, r *Request) bool {
	s, ok := o.pat.text(r, len(value))
	return ok && s == value
}

// equalFold reports whether value equals the operand, without regard to case.
func equalFold(value string, o *operand, r *Request) bool {
	// pattern.text gives up if its result is longer than the limit that it gets. The upper-case and
	// lower-case forms of a letter may differ in their number of bytes, so the limit must be higher
	// than the length of value.
	s, ok := o.pat.text(r, utf8.UTFMax*len(value))
	return ok && strings.EqualFold(s, value)
}

func parsePattern(s string, variables bool) (operand, bool) {
	return operand{pat: compile(s, variables)}, true
}

func like(value string, o *operand, r *Request) bool { return o.pat.match(value, r) }

// maxNumber limits the length of a number's text. Exponents are refused too, so a parsed number
// cannot take much memory.
const maxNumber = 32

// parseRat parses a plain decimal number, or returns nil. It refuses the other forms that big.Rat
// accepts: exponents, fractions, underscores and other bases.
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

// numeric returns the compare function of a Numeric operator. ok gets the result of comparing the
// request's number with the operand: -1, 0 or 1.
func numeric(ok func(int) bool) func(string, *operand, *Request) bool {
	return func(value string, o *operand, _ *Request) bool {
		n := parseRat(value)
		return n != nil && ok(n.Cmp(o.number))
	}
}

// parseTime parses a time of the W3C profile of ISO 8601, or seconds since 1970. A time without a
// zone is in UTC.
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

// dated returns the compare function of a Date operator. ok gets the result of comparing the
// request's time with the operand: -1, 0 or 1.
func dated(ok func(int) bool) func(string, *operand, *Request) bool {
	return func(value string, o *operand, _ *Request) bool {
		t, valid := parseTime(value)
		return valid && ok(t.Compare(o.date))
	}
}

// parseBool parses "true" or "false" in any letter case. The second parameter, which says whether
// the policy has variables, does not matter for it.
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
	const variables = false
	v, ok := parseBool(value, variables)
	return ok && v.yes == o.yes
}

func parseBinary(s string, _ bool) (operand, bool) {
	b, err := base64.StdEncoding.DecodeString(s)
	return operand{bytes: string(b)}, err == nil
}

func equalBytes(value string, o *operand, _ *Request) bool { return value == o.bytes }

// parsePrefix parses an IP address or a network. IPv4 addresses that are mapped into IPv6 become
// plain IPv4. The boolean result is false for an invalid text.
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
		const mappingBits = 96 // the length of the prefix ::ffff:0:0/96
		if p.Bits() < mappingBits {
			return operand{}, false
		}
		p = netip.PrefixFrom(p.Addr().Unmap(), p.Bits()-mappingBits)
	}
	return operand{prefix: p.Masked()}, err == nil
}

// inPrefix reports whether value is an IP address in the operand's network.
func inPrefix(value string, o *operand, _ *Request) bool {
	a, _ := netip.ParseAddr(value) // a malformed address gives the zero Addr, which is in no network
	return o.prefix.Contains(a.Unmap().WithZone(""))
}

// arnFields is the number of fields in an ARN. ARNs are compared field by field, so a wildcard
// matches colons only in the last field.
const arnFields = 6

// parseARN parses the operand of an Arn operator, which must be an ARN or "*". It stores the text
// in operand.bytes, and sets operand.yes if the text may have variables.
func parseARN(s string, variables bool) (operand, bool) {
	isARN := strings.HasPrefix(s, "arn:") && strings.Count(s, ":") >= arnFields-1
	return operand{bytes: s, yes: variables}, isARN || s == "*"
}

// likeARN reports whether an ARN of the request matches the operand's pattern, field by field.
func likeARN(value string, o *operand, r *Request) bool {
	// For Arn operators, o.bytes has the pattern, and o.yes says whether ${...} in it is a
	// variable.
	arnPattern := o.bytes
	variables := o.yes
	if arnPattern == "*" {
		return true
	}
	want := splitARN(arnPattern)
	got := strings.SplitN(value, ":", arnFields)
	if len(want) != arnFields || len(got) != arnFields {
		return false
	}
	for i := range want {
		if !compile(want[i], variables).match(got[i], r) {
			return false
		}
	}
	return true
}

// splitARN splits the pattern of an ARN at its first five colons. Colons in variables do not count.
func splitARN(s string) []string {
	var fields []string
	from := 0
	inVariable := false
	for i := 0; i < len(s) && len(fields) < arnFields-1; i++ {
		switch {
		case strings.HasPrefix(s[i:], "${"):
			inVariable = true
		case s[i] == '}':
			inVariable = false
		case s[i] == ':' && !inVariable:
			fields = append(fields, s[from:i])
			from = i + 1
		}
	}
	return append(fields, s[from:])
}
