package miniopolicy

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"ostor/gateway/policy"
)

// LifetimeKey is the condition key with the seconds until a new or changed access key expires. A
// key that never expires does not have it.
const LifetimeKey = "svc:durationseconds"

// condition is one key of one operator.
type condition struct {
	operator, key string
	values        texts
}

// conditions translates the conditions of a statement. It returns false when the statement can
// never match. A condition that ostor can't enforce holds in a Deny, and fails in an Allow.
func (c *converter) conditions(s *Statement) bool {
	all := conditionsOf(s)
	s.Condition = nil
	for _, original := range all {
		if isClaim(original.key) { // users of MinIO itself have none
			original.operator = operatorAtMinIO(original.operator)
			if original.holds() {
				continue
			}
			c.note("a statement for users of LDAP or OpenID Connect (" + original.key + ") has no effect")
			return false
		}
		translation, exact := original.translate(s.Denies())
		for _, t := range translation {
			if !addCondition(s, t) {
				exact = false
			}
		}
		if !exact {
			c.cannot("the condition "+original.operator+" on "+original.key+original.variables(), s)
			if !s.Denies() {
				return false
			}
		}
	}
	return true
}

// addCondition returns false if the statement has the operator and the key with other values.
func addCondition(s *Statement, c condition) bool {
	if other, twice := s.Condition[c.operator][c.key]; twice {
		return slices.Equal(other, c.values)
	}
	if s.Condition == nil {
		s.Condition = map[string]map[string]texts{}
	}
	if s.Condition[c.operator] == nil {
		s.Condition[c.operator] = map[string]texts{}
	}
	s.Condition[c.operator][c.key] = c.values
	return true
}

func conditionsOf(s *Statement) (all []condition) {
	for _, operator := range slices.Sorted(maps.Keys(s.Condition)) {
		for _, key := range slices.Sorted(maps.Keys(s.Condition[operator])) {
			all = append(all, condition{operator, key, s.Condition[operator][key]})
		}
	}
	return all
}

func isClaim(key string) bool {
	service, _, _ := strings.Cut(strings.ToLower(key), ":")
	return service == "jwt" || service == "ldap"
}

// translate returns the conditions of ostor that hold together when c holds at MinIO.
func (c condition) translate(deny bool) ([]condition, bool) {
	lower := strings.ToLower(c.key)
	// Both stores call unsigned requests Anonymous, but differ about who is a User.
	unsigned := lower == "aws:principaltype" && slices.Equal(c.values, texts{"Anonymous"})
	if !isEnforced(lower) && !unsigned || c.variables() != "" || check(c.statement()) != nil {
		return nil, false
	}
	if lower == "aws:userid" {
		c.key = "aws:username"
	}
	c.values = slices.Clone(c.values)
	for i, v := range c.values {
		c.values[i] = withUsername(v)
	}
	c.values, c.operator = union(c.values, nil), operatorAtMinIO(c.operator)

	// Both stores agree about a key that has a value. Without one they may differ.
	here := c.holds()
	there := here
	switch {
	case lower == "aws:referer" || lower == "aws:useragent" || lower == "s3:versionid":
		there = c.holds("") // MinIO always has these keys
	case strings.HasSuffix(c.operator, "NotEquals") && !strings.Contains(c.operator, "String"):
		there = false // MinIO can't compare a missing number or date
	case lower == "s3:signatureage" && !deny && !here: // at MinIO, only presigned URLs have an age
		return []condition{c, {"StringEquals", "s3:authType", texts{"REST-QUERY-STRING"}}}, true
	}
	switch plain := strings.TrimSuffix(c.operator[strings.Index(c.operator, ":")+1:], "IfExists"); {
	case lower == "s3:signatureage" && deny && here:
		return nil, false
	case here == there:
	case c.operator == "Null" && there == deny: // it is constant at MinIO: its author can't have meant that
		return nil, false
	case c.operator == "Null": // ostor is the stricter one
	case there:
		c.operator = plain + "IfExists"
	default:
		c.operator = "ForAnyValue:" + plain
	}
	return []condition{c}, true
}

// isEnforced reports whether a key, in lower case, has the same values in both stores. Keys of
// Amazon that MinIO does not accept count as at Amazon.
func isEnforced(key string) bool {
	switch key {
	case "aws:groups", "aws:principaltype", "s3:locationconstraint":
		return false
	}
	return key == LifetimeKey || strings.HasPrefix(key, "aws:") || strings.HasPrefix(key, "s3:")
}

// operatorAtMinIO returns the operator of ostor that does what an operator does at MinIO. MinIO
// negates the result for the whole set and not for each value, and has sets only of texts.
func operatorAtMinIO(operator string) string {
	set, name, hasSet := strings.Cut(operator, ":")
	switch {
	case !hasSet:
		return operator
	case !strings.HasPrefix(name, "String") && name != "BinaryEquals":
		return name
	case !strings.HasPrefix(name, "StringNot"):
		return operator
	case set == "ForAllValues":
		return "ForAnyValue:" + name
	}
	return name
}

// statement returns a statement that allows all of S3 under the condition.
func (c condition) statement() *Statement {
	s := everywhere(allS3)
	s.Condition = map[string]map[string]texts{c.operator: {c.key: c.values}}
	return &s
}

// holds reports whether the condition holds in ostor when its key has these values.
func (c condition) holds(values ...string) bool {
	c.key = "aws:referer"
	p, err := policy.ParseIdentity(Encode([]Statement{*c.statement()}))
	return err == nil && p.Decide(&policy.Request{Action: readNewer, Resource: "b/k",
		Condition: func(key string) []string { return map[string][]string{c.key: values}[key] }}) == policy.Allow
}

// variables names the first variable in the values that ostor can't enforce, or returns "".
func (c condition) variables() string {
	for _, v := range c.values {
		if name := otherVariable(v); name != "" {
			return " with the variable " + name
		}
	}
	return ""
}

var variableForm = regexp.MustCompile(`\$\{[^}]*}`)

// sameVariables have the same values in both stores. MinIO takes most others for plain text.
var sameVariables = strings.Fields("${aws:username} ${aws:userid} ${aws:SourceIp} ${*} ${?} ${$}")

// otherVariable returns the first variable in a text that is not in sameVariables, or "".
func otherVariable(text string) string {
	for _, v := range variableForm.FindAllString(text, -1) {
		if !slices.Contains(sameVariables, v) {
			return v
		}
	}
	return ""
}

// withUsername translates the variables in a text: at MinIO the id of a user is their name.
func withUsername(text string) string {
	return strings.ReplaceAll(text, "${aws:userid}", "${aws:username}")
}

// withFittingKeys splits off the actions that a statement spells out, although they never have one
// of its condition keys. MinIO refuses most such statements. An Allow loses these actions, and a
// Deny always denies them.
func (c *converter) withFittingKeys(s Statement) []Statement {
	var fitting, others texts
	all := conditionsOf(&s)
	for _, a := range s.Action {
		at := slices.IndexFunc(all, func(c condition) bool { return !hasKey(a, strings.ToLower(c.key)) })
		if at < 0 {
			fitting = append(fitting, a)
			continue
		}
		c.cannot("a condition on "+all[at].key+" for "+a, &s)
		others = append(others, a)
	}
	always := s
	s.Action, always.Action, always.Condition, always.Sid = fitting, others, nil, ""
	if len(others) == 0 || !s.Denies() {
		return []Statement{s}
	}
	return []Statement{s, always}
}

// hasKey reports whether a pattern of actions can have a key, which is in lower case.
func hasKey(action, key string) bool {
	switch {
	case strings.HasPrefix(action, "admin:"):
		return policy.ActionHasKey(action, key)
	case !slices.Contains(allActions, action):
		return true
	case key == "s3:versionid": // where ostor has none, MinIO's is empty
		return slices.Contains(policy.ObjectActions, action)
	}
	return key != LifetimeKey && policy.MinIOActionHasKey(action, key)
}
