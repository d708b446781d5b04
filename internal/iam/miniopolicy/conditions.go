package miniopolicy

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"ostor/gateway/policy"
)

// LifetimeKey is the condition key with the seconds until a new or changed access key expires. The
// request for an access key that never expires lacks this condition key.
const LifetimeKey = "svc:durationseconds"

// condition is a single test in a statement's Condition: an operator, a key and its values.
type condition struct {
	operator, key string
	values        texts
}

// conditions translates the conditions of a statement. It returns false when the statement can
// never match. A condition that ostor can't enforce counts as true in a Deny, and as false in an
// Allow.
func (c *converter) conditions(s *Statement) bool {
	all := conditionsOf(s)
	s.Condition = nil
	for _, original := range all {
		// A claim is a condition key that only users of LDAP or OpenID Connect have, and MinIO's
		// own users lack. So a condition on it has a constant result, namely its result for a
		// missing key.
		if isClaim(original.key) {
			original.operator = operatorAtMinIO(original.operator)
			if original.holds() {
				continue
			}
			c.note("a statement for users of LDAP or OpenID Connect (" + original.key + ") has no effect")
			return false
		}
		// The variable "exact" says that ostor can enforce the condition. It cannot if there is no
		// translation, or if s has the same operator and key with other values already.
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

// addCondition adds a condition to a statement. It returns false if it cannot, because the
// statement already has the same operator and key with other values.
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

// conditionsOf returns the conditions of a statement, sorted by operator and key.
func conditionsOf(s *Statement) (all []condition) {
	for _, operator := range slices.Sorted(maps.Keys(s.Condition)) {
		for _, key := range slices.Sorted(maps.Keys(s.Condition[operator])) {
			all = append(all, condition{operator, key, s.Condition[operator][key]})
		}
	}
	return all
}

// isClaim reports whether a condition key has its value from an OpenID Connect token or from LDAP.
func isClaim(key string) bool {
	service, _, _ := strings.Cut(strings.ToLower(key), ":")
	return service == "jwt" || service == "ldap"
}

// translate returns conditions for ostor that all hold when c holds at MinIO. deny says whether c
// is in a Deny. The second result is false if ostor cannot enforce c.
func (c condition) translate(deny bool) ([]condition, bool) {
	lower := strings.ToLower(c.key)
	// Of the conditions on aws:PrincipalType, only a comparison with Anonymous can be enforced.
	// MinIO and ostor both use that value for unsigned requests, but they differ about who is a
	// User.
	unsigned := lower == "aws:principaltype" && slices.Equal(c.values, texts{"Anonymous"})
	if !isEnforced(lower) && !unsigned {
		return nil, false
	}
	// ostor also cannot enforce a condition with unsupported policy variables, or one that its
	// parser refuses.
	if c.variables() != "" || check(c.statement()) != nil {
		return nil, false
	}

	// Write the condition in ostor's terms. At MinIO, the id of a user is their name.
	if lower == "aws:userid" {
		c.key = "aws:username"
	}
	c.values = slices.Clone(c.values)
	for i, v := range c.values {
		c.values[i] = withUsername(v)
	}
	c.values = union(c.values, nil)
	c.operator = operatorAtMinIO(c.operator)

	// MinIO and ostor agree about a request that has the condition key. Find out what each decides
	// about a request without it.
	holdsInOstor := c.holds()
	holdsAtMinIO := holdsInOstor
	switch {
	case lower == "aws:referer" || lower == "aws:useragent" || lower == "s3:versionid":
		holdsAtMinIO = c.holds("") // MinIO gives these keys an empty value when they are missing
	case strings.HasSuffix(c.operator, "NotEquals") && !strings.Contains(c.operator, "String"):
		holdsAtMinIO = false // MinIO can't compare a missing number or date
	case lower == "s3:signatureage" && !deny && !holdsInOstor:
		// At MinIO only presigned URLs have a signature age, so the Allow must apply only to them.
		return []condition{c, {"StringEquals", "s3:authType", texts{"REST-QUERY-STRING"}}}, true
	}

	// Where MinIO and ostor differ about a missing key, choose an operator that gives MinIO's
	// result. With IfExists a condition holds for a missing key, and with ForAnyValue it fails.
	// bareOperator is the operator without a prefix such as "ForAnyValue:", and without IfExists.
	bareOperator := strings.TrimSuffix(c.operator[strings.Index(c.operator, ":")+1:], "IfExists")
	switch {
	case lower == "s3:signatureage" && deny && holdsInOstor:
		// This Deny would also match requests without a signature age, so it counts as not
		// enforceable.
		return nil, false
	case holdsInOstor == holdsAtMinIO:
	case c.operator == "Null" && holdsAtMinIO == deny:
		// MinIO always has the key, so at MinIO this Deny always applies, or this Allow never does.
		// The author can't have meant that, so report the condition as one that cannot be enforced.
		return nil, false
	case c.operator == "Null":
		// Keep the condition, because it allows less in ostor than at MinIO.
	case holdsAtMinIO:
		c.operator = bareOperator + "IfExists"
	default:
		c.operator = "ForAnyValue:" + bareOperator
	}
	return []condition{c}, true
}

// isEnforced reports whether a condition key has the same values in MinIO and in ostor. The key
// must be in lower case. A key that Amazon has and MinIO does not accept is enforced as at Amazon.
func isEnforced(key string) bool {
	switch key {
	case "aws:groups", "aws:principaltype", "s3:locationconstraint":
		return false
	}
	return key == LifetimeKey || strings.HasPrefix(key, "aws:") || strings.HasPrefix(key, "s3:")
}

// operatorAtMinIO returns the condition operator that does in ostor what the given operator does at
// MinIO. The two differ only for the prefixes ForAllValues and ForAnyValue.
func operatorAtMinIO(operator string) string {
	set, name, hasSet := strings.Cut(operator, ":")
	switch {
	case !hasSet:
		return operator
	case !strings.HasPrefix(name, "String") && name != "BinaryEquals":
		return name // MinIO applies ForAllValues and ForAnyValue only to texts
	case !strings.HasPrefix(name, "StringNot"):
		return operator
		// MinIO negates the result for the whole set, and not for each value. So "not for all
		// values" becomes "for any value not", and "not for any value" becomes the plain negation.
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
	// Evaluate a policy with only this condition. The name of the key does not matter, so take one
	// that the parser accepts for every action.
	c.key = "aws:referer"
	p, err := policy.ParseIdentity(Encode([]Statement{*c.statement()}))
	return err == nil && p.Decide(&policy.Request{Action: getObject, Resource: "b/k",
		Condition: func(key string) []string { return map[string][]string{c.key: values}[key] }}) == policy.Allow
}

// variables returns the words " with the variable X" for a message, where X is the first policy
// variable in the values that ostor can't enforce. It returns "" if there is no such variable.
func (c condition) variables() string {
	for _, v := range c.values {
		if name := otherVariable(v); name != "" {
			return " with the variable " + name
		}
	}
	return ""
}

var variableForm = regexp.MustCompile(`\$\{[^}]*}`)

// sameVariables are the policy variables that have the same values in MinIO and in ostor. MinIO
// treats most other variables as plain text.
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

// withUsername replaces ${aws:userid} with ${aws:username}, because at MinIO the id of a user is
// their name.
func withUsername(text string) string {
	return strings.ReplaceAll(text, "${aws:userid}", "${aws:username}")
}

// withFittingKeys returns the statements that replace s if some of its actions do not fit its
// conditions, because their requests never have one of the condition keys. MinIO refuses most such
// statements. An Allow loses these actions. A Deny is split, and its second part denies these
// actions without any condition. If all actions fit, the result is s alone.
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
	s.Action = fitting
	if len(others) == 0 || !s.Denies() {
		return []Statement{s}
	}
	always := s
	always.Action = others
	always.Condition = nil
	// The two statements must not have the same Sid.
	always.Sid = ""
	return []Statement{s, always}
}

// hasKey reports whether the requests for an action, or for a pattern of actions, can have a
// condition key. The key must be in lower case.
func hasKey(action, key string) bool {
	switch {
	case strings.HasPrefix(action, "admin:"):
		return policy.ActionHasKey(action, key)
	case !slices.Contains(allActions, action): // a pattern, or an unknown action
		return true
	case key == "s3:versionid":
		// At MinIO, every action on objects has this key, if only with an empty value.
		return slices.Contains(policy.ObjectActions, action)
	}
	return key != LifetimeKey && policy.MinIOActionHasKey(action, key)
}
