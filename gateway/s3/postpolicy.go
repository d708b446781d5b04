package s3

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"ostor/internal/text/parse"
)

// PostPolicy is the policy document of a POST Object request. It limits the content of the form and
// the time in which the form is valid.
type PostPolicy struct {
	expires    time.Time
	conditions []postCondition
	min, max   int64 // the allowed size of the file in bytes
}

// postCondition is one condition of a PostPolicy about a field of the form.
type postCondition struct {
	field  string // the name of the field, in lower case
	value  string
	shown  string // the field as the policy spells it, for error messages
	prefix bool   // the operator is starts-with; otherwise it is eq
	length bool   // the condition is a content-length-range whose bounds are not numbers
	never  bool   // the condition always fails, because it names no field with "$"
}

// String returns the condition as error messages show it.
func (c *postCondition) String() string {
	op := "eq"
	switch {
	case c.length:
		op = "content-length-range"
	case c.prefix:
		op = "starts-with"
	}
	return "[" + strconv.Quote(op) + ", " + strconv.Quote(c.shown) + ", " + strconv.Quote(c.value) + "]"
}

// holds reports whether the value v of the field fulfils the condition.
func (c *postCondition) holds(v string) bool {
	switch {
	// The condition has named its field without "$", so it always fails.
	case c.never:
		return false
	// The operator is eq.
	case !c.prefix:
		return v == c.value
	case c.field != "content-type": // the operator is starts-with
		return strings.HasPrefix(v, c.value)
	}
	// Content-Type may be a list such as "image/png, image/gif": each value is checked.
	for i, value := range strings.Split(v, ",") {
		if i > 0 {
			value = strings.TrimLeft(value, " \t")
		}
		if !strings.HasPrefix(value, c.value) {
			return false
		}
	}
	return true
}

func badPolicy(what string) error { return ErrInvalidPolicyDocument.With("Invalid Policy: " + what) }

func policyFailed(what string) error {
	return ErrAccessDenied.With("Invalid according to Policy: " + what)
}

// conditionWords are parts of the names that conditions usually have.
var conditionWords = []string{"acl", "bucket", "cache", "condition", "content", "expir", "key", "length",
	"redirect", "size", "success", "tagging", "x-amz"}

// seemsCondition reports whether an unknown top-level member of a policy looks like a condition
// that was put outside of the list "conditions". Other unknown members, such as a version or a
// comment, do no harm.
func seemsCondition(name string, value json.RawMessage) bool {
	if value[0] == '[' || value[0] == '{' {
		return true
	}
	name = strings.ToLower(name)
	return slices.ContainsFunc(conditionWords, func(word string) bool { return strings.Contains(name, word) })
}

// ParsePostPolicy reads a policy in base64. It returns ErrInvalidPolicyDocument when the policy is
// not valid. The names of its elements are case-sensitive. The names of fields and operators are
// not.
//
// maxBytes is the size of the largest file that the returned policy allows. A content-length-range
// in the policy can lower that limit.
func ParsePostPolicy(encoded string, maxBytes int64) (*PostPolicy, error) {
	text, err := base64.RawStdEncoding.DecodeString(plainBase64.Replace(encoded))
	if err != nil {
		return nil, badPolicy("not base64.")
	}

	// Turn the policy into standard JSON in UTF-8, and decode it. ParseJSON runs first, because it
	// refuses repeated names, and says where a mistake is.
	var doc map[string]json.RawMessage
	text = strictJSON(parse.Text(text))
	if _, err := parse.ParseJSON(text); err != nil {
		return nil, badPolicy("Invalid JSON: " + err.Error() + ".")
	}
	if err := json.Unmarshal(text, &doc); err != nil {
		return nil, badPolicy("Invalid JSON.")
	}

	p := &PostPolicy{max: maxBytes}
	var expiration string
	if json.Unmarshal(doc["expiration"], &expiration) != nil {
		return nil, badPolicy("Policy missing expiration.")
	}
	var ok bool
	p.expires, ok = ParseISOTime(expiration)
	if !ok {
		return nil, badPolicy("Invalid 'expiration' value: " + strconv.Quote(expiration))
	}

	var conditions []json.RawMessage
	if json.Unmarshal(doc["conditions"], &conditions) != nil || conditions == nil {
		return nil, badPolicy("Policy missing conditions.")
	}
	// A condition outside of the list would not be enforced, so it is refused.
	for name, value := range doc {
		if name != "expiration" && name != "conditions" && seemsCondition(name, value) {
			return nil, badPolicy("Unexpected: " + strconv.Quote(name) + ".")
		}
	}
	for _, c := range conditions {
		if err := p.addCondition(c); err != nil {
			return nil, err
		}
	}
	return p, nil
}

// plainBase64 turns variants of base64 into the standard alphabet without padding. It removes
// spaces and padding, and translates the characters of the URL-safe alphabet.
var plainBase64 = strings.NewReplacer(" ", "", "\t", "", "=", "", "-", "+", "_", "/")

// policyToken matches what strictJSON may have to rewrite: a string in double or single quotes, or
// a comma before the end of a list or object. An unclosed string matches too, so that the text is
// scanned only once.
var policyToken = regexp.MustCompile(`(?s)"(?:[^"\\]|\\.)*"?|'(?:[^'\\]|\\.)*'?|[\[{,]?\s*,\s*[\]}]`)

// policyEscapes converts the content of a string in a policy to JSON. It translates the escapes
// that only policies have ("POST Policy", "Character Escaping"), and escapes bare double quotes. It
// maps \\ and \" to themselves, so that their second character is not read again.
var policyEscapes = strings.NewReplacer(`\\`, `\\`, `\"`, `\"`, `\$`, `$`, `\v`, `\u000b`, `\'`, `'`, `"`, `\"`)

// strictJSON converts a policy to standard JSON. Beyond JSON, Amazon accepts strings in single
// quotes, more escapes, and a comma after the last item. Amazon's own example has such a comma.
func strictJSON(policy []byte) []byte {
	// A token is a quoted string, or a comma before a closing bracket. If an opening bracket or
	// another comma precedes that comma, it is part of the token.
	return policyToken.ReplaceAllFunc(policy, func(token []byte) []byte {
		switch {
		case token[0] == '"' || token[0] == '\'':
			isClosed := len(token) > 1 && token[len(token)-1] == token[0]
			if !isClosed {
				// Leave an unclosed string as it is, for the JSON parser to refuse.
				return token
			}
			return []byte(`"` + policyEscapes.Replace(string(token[1:len(token)-1])) + `"`)
		case token[0] == '[' || token[0] == '{' || bytes.Count(token, []byte(",")) > 1:
			return token // no item precedes the comma, so the JSON parser will refuse it
		}
		// The comma follows the last item of a list or object, so blank it out.
		return bytes.Replace(token, []byte(","), []byte(" "), 1)
	})
}

// addCondition parses and adds one condition, which is {"field": "value"} or a list of an operator
// and two operands.
func (p *PostPolicy) addCondition(raw json.RawMessage) error {
	// The form {"field": "value"} demands that the field has exactly this value.
	var object map[string]any
	if json.Unmarshal(raw, &object) == nil {
		if len(object) != 1 {
			return badPolicy("Invalid Simple-Condition: Simple-Conditions must have exactly one property specified.")
		}
		for k, v := range object {
			value, ok := v.(string)
			if !ok {
				return badPolicy("Invalid Simple-Condition: value must be a string.")
			}
			p.conditions = append(p.conditions, postCondition{field: strings.ToLower(k), value: value, shown: "$" + k})
		}
		return nil
	}

	// The other form is ["operator", operand, operand].
	var list []any
	if json.Unmarshal(raw, &list) != nil || len(list) != 3 {
		return badPolicy("Invalid condition: want an object of strings or a list of three.")
	}
	op, _ := list[0].(string)
	if strings.EqualFold(op, "content-length-range") {
		return p.addRange(list[1], list[2])
	}
	field, fieldIsString := list[1].(string)
	value, valueIsString := list[2].(string)
	isPrefix := strings.EqualFold(op, "starts-with")
	isKnownOp := isPrefix || strings.EqualFold(op, "eq")
	if !fieldIsString || !valueIsString || !isKnownOp {
		return badPolicy("Invalid condition of " + strconv.Quote(op) + ".")
	}
	// The name of a field begins with "$". A condition without it is accepted, but always fails.
	name, hasDollar := strings.CutPrefix(field, "$")
	p.conditions = append(p.conditions, postCondition{
		field: strings.ToLower(name), value: value, shown: field, prefix: isPrefix, never: !hasDollar,
	})
	return nil
}

// addRange adds a content-length-range. If its bounds are strings that are not valid numbers, the
// range becomes a condition that always fails, as in S3.
func (p *PostPolicy) addRange(from, to any) error {
	lo, fromIsNumber := policyNumber(from)
	hi, toIsNumber := policyNumber(to)
	if fromIsNumber && toIsNumber {
		p.min = max(p.min, lo)
		p.max = min(p.max, hi)
		return nil
	}
	fromText, fromIsString := from.(string)
	toText, toIsString := to.(string)
	if !fromIsString || !toIsString {
		return badPolicy("content-length-range needs two numbers.")
	}
	// The two bounds are kept in shown and value only for the error message.
	p.conditions = append(p.conditions, postCondition{shown: fromText, value: toText, length: true, never: true})
	return nil
}

// policyNumber reads a bound of a content-length-range: a whole number that is not negative, as a
// JSON number or in a string.
func policyNumber(v any) (int64, bool) {
	switch n := v.(type) {
	case float64:
		n = min(n, 1<<62) // some clients send a huge number to mean "no limit"
		// The number is whole if the conversion to an integer does not change it.
		return int64(n), n >= 0 && n == float64(int64(n))
	case string:
		i, err := strconv.ParseInt(n, 10, 64)
		return i, err == nil && i >= 0
	}
	return 0, false
}

// checksumField reports whether a field of a form carries a checksum of the file, or names its
// algorithm.
func checksumField(name string) bool {
	return strings.HasPrefix(name, "x-amz-checksum-") || name == "x-amz-sdk-checksum-algorithm" || name == "content-md5"
}

// Check returns ErrAccessDenied when a form does not fulfil the policy at time now. fields must
// include "bucket", and "key" with the final key of the object. Each field must be named in a
// condition, so that the form has nothing that the signer has not seen. Exceptions are x-ignore-*,
// checksums of the file, and the fields of the signature.
func (p *PostPolicy) Check(fields []FormField, now time.Time) error {
	if !now.Before(p.expires) {
		return policyFailed("Policy expired.")
	}
	values := make(map[string]string, len(fields))
	for i := range fields {
		values[fields[i].Name] = fields[i].Value
	}

	// Each condition must hold. A missing field counts as empty.
	named := make(map[string]bool, len(p.conditions))
	for i := range p.conditions {
		c := &p.conditions[i]
		named[c.field] = true
		if !c.holds(values[c.field]) {
			return policyFailed("Policy Condition failed: " + c.String())
		}
	}

	// Each field of the form must be covered by a condition, or be one of the exceptions.
	for i := range fields {
		switch name := fields[i].Name; name {
		// These fields carry the policy and its signature, and need no condition.
		case "signature", "x-amz-signature", "awsaccesskeyid", "policy":
		default:
			if !named[name] && !strings.HasPrefix(name, "x-ignore-") && !checksumField(name) {
				return policyFailed("Extra input fields: " + name)
			}
		}
	}
	return nil
}

// CheckSize returns ErrEntityTooSmall or ErrEntityTooLarge when the policy does not allow a file of
// size bytes.
func (p *PostPolicy) CheckSize(size int64) error {
	switch {
	case size < p.min:
		return Explain(ErrEntityTooSmall, Sizes("ProposedSize", size, "MinSizeAllowed", p.min)...)
	case size > p.max:
		return TooLarge(size, p.max)
	}
	return nil
}

// PostResponse is the reply of POST Object with success_action_status 201.
type PostResponse struct{ Location, Bucket, Key, ETag string }

// Write writes the document.
func (r *PostResponse) Write(x *XML) {
	x.BeginBare("PostResponse")
	x.Text("Location", r.Location)
	x.Text("Bucket", r.Bucket)
	x.Text("Key", r.Key)
	x.ETag(r.ETag)
	x.Close("PostResponse")
}
