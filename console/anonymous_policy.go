package console

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"ostor/internal/iam/scopepolicy"
)

// A rule for anonymous access consists of several statements in the policy of a bucket. The console
// writes the same statements as mc anonymous set, so each of the two understands the rules of the
// other.
//
// mc merges the statements of different rules, so this file takes statements apart into grants. A
// change adds and drops single grants. A statement that loses no grant keeps its text, and a rule
// that somebody has written by hand gains no rights.

// grant is one action that a statement allows to everybody.
type grant struct {
	action string

	// pattern selects the keys of objects, like the part of an ARN behind the bucket. It is "" for
	// an action on the whole bucket.
	pattern string

	// operator is the operator of the condition on s3:prefix. It is "" if there is no condition.
	// Only listObjects can have one.
	operator string
}

const (
	getObject   = "s3:GetObject"
	putObject   = "s3:PutObject"
	listObjects = "s3:ListBucket"
	listUploads = "s3:ListBucketMultipartUploads"
	getLocation = "s3:GetBucketLocation"

	prefixKey = "s3:prefix"
	// The console writes conditions with the operator exactPrefix, because when mc removes a rule,
	// it removes only conditions with that operator. Newer versions of mc write likePrefix. But
	// such a condition survives "mc anonymous set none", so everybody could still list the names.
	exactPrefix, likePrefix = "StringEquals", "StringLike"

	// variablesVersion is the version of the policy language in which ${*} stands for a literal
	// asterisk.
	variablesVersion = `"2012-10-17"`
)

var uploadActions = []string{putObject, "s3:DeleteObject", "s3:ListMultipartUploadParts", "s3:AbortMultipartUpload"}

// bucketPolicy is a policy whose statements for anonymous access can be changed.
type bucketPolicy struct {
	bucket     string
	fields     map[string]json.RawMessage
	statements []policyStatement
}

type policyStatement struct {
	text   json.RawMessage
	grants []grant // nil if the statement is not part of a rule for anonymous access
}

// parseBucketPolicy reads a valid policy, or "" for none.
func parseBucketPolicy(bucket, doc string) (*bucketPolicy, error) {
	p := &bucketPolicy{bucket: bucket}
	doc = cmp.Or(doc, `{"Version":`+variablesVersion+`,"Statement":[]}`)
	if err := json.Unmarshal([]byte(doc), &p.fields); err != nil {
		return nil, err
	}
	var texts []json.RawMessage
	// A policy with a single statement may have it without an array.
	if json.Unmarshal(p.fields["Statement"], &texts) != nil {
		texts = []json.RawMessage{p.fields["Statement"]}
	}
	for _, text := range texts {
		p.statements = append(p.statements, policyStatement{text, p.grantsOf(text)})
	}
	return p, nil
}

// plainStatement is a policy statement with only those fields that a rule for anonymous access can
// use.
type plainStatement struct {
	Sid              string `json:",omitempty"`
	Effect           string
	Principal        json.RawMessage
	Action, Resource oneOrMore
	Condition        map[string]map[string]oneOrMore `json:",omitempty"`
}

const everybodyPrincipal = `{"AWS":["*"]}`

// grantsOf takes a statement apart into grants. It returns nil if grants cannot express everything
// that the statement says.
func (p *bucketPolicy) grantsOf(text json.RawMessage) (all []grant) {
	var s plainStatement
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	if d.Decode(&s) != nil || s.Effect != "Allow" || !isEverybody(s.Principal) {
		return nil
	}
	if len(s.Condition) > 0 {
		return p.listGrantsOf(&s)
	}
	for _, resource := range s.Resource {
		pattern, isObjects := strings.CutPrefix(resource, s3ARN+p.bucket+"/")
		isBucket := resource == s3ARN+p.bucket
		hasPattern := isObjects && pattern != ""
		if !isBucket && !hasPattern {
			return nil
		}
		for _, action := range s.Action {
			// An action on objects has no effect if the resource is the bucket, and the reverse.
			switch {
			case action == getObject || slices.Contains(uploadActions, action):
				if isObjects {
					all = append(all, grant{action: action, pattern: pattern})
				}
			// Grants cannot express any other action than those on objects above and these three on
			// the bucket.
			case action != listObjects && action != listUploads && action != getLocation:
				return nil
			case isBucket && action == listObjects:
				all = append(all, grant{action: action, pattern: "*"})
			case isBucket:
				all = append(all, grant{action: action})
			}
		}
	}
	return all
}

// isEverybody reports whether a principal is one of the three spellings of "anybody".
func isEverybody(principal json.RawMessage) bool {
	text := strings.Join(strings.Fields(string(principal)), "")
	return text == `"*"` || text == `{"AWS":"*"}` || text == everybodyPrincipal
}

// listGrantsOf takes a statement with a condition apart into grants. It returns nil unless the
// statement only lets everybody list the bucket, for certain values of s3:prefix.
func (p *bucketPolicy) listGrantsOf(s *plainStatement) (all []grant) {
	onlyListsBucket := slices.Equal(s.Action, oneOrMore{listObjects}) &&
		slices.Equal(s.Resource, oneOrMore{s3ARN + p.bucket})
	if !onlyListsBucket || len(s.Condition) > 1 {
		return nil
	}
	for operator, keys := range s.Condition {
		isKnownOperator := operator == exactPrefix || operator == likePrefix
		if len(keys) > 1 || !isKnownOperator {
			return nil
		}
		for _, value := range keys[prefixKey] {
			// mc writes the bare prefix with this operator, and means all keys that begin with it.
			if operator == exactPrefix {
				value += "*"
			}
			all = append(all, grant{listObjects, value, operator})
		}
	}
	return all
}

// add appends statements for those grants that the policy lacks. Grants on the same resource share
// a statement. Each grant to list objects gets its own, because it may have a condition.
func (p *bucketPolicy) add(grants ...grant) {
	// Group the new grants into statements. The map's key is a grant that has only those fields set
	// that all grants of the statement share.
	statements := map[grant]*plainStatement{}
	var order []grant
	for _, g := range grants {
		if slices.Contains(p.grants(), g) {
			continue
		}
		group := grant{pattern: g.pattern}
		if g.action == listObjects {
			group = g
		}
		if statements[group] == nil {
			statements[group] = p.statementFor(g)
			order = append(order, group)
		}
		statements[group].Action = append(statements[group].Action, g.action)
	}

	for _, group := range order {
		text, err := json.Marshal(statements[group])
		if err != nil {
			panic(err) // cannot happen: a statement consists of strings
		}
		p.statements = append(p.statements, policyStatement{text, p.grantsOf(text)})
	}
}

// statementFor returns the statement of a grant, without its action.
func (p *bucketPolicy) statementFor(g grant) *plainStatement {
	s := &plainStatement{Effect: "Allow", Principal: json.RawMessage(everybodyPrincipal),
		Resource: oneOrMore{s3ARN + p.bucket}}
	switch {
	case g.operator == exactPrefix:
		s.Condition = map[string]map[string]oneOrMore{g.operator: {prefixKey: {strings.TrimSuffix(g.pattern, "*")}}}
	case g.operator == likePrefix:
		s.Condition = map[string]map[string]oneOrMore{g.operator: {prefixKey: {g.pattern}}}
	case g.pattern != "" && g.action != listObjects:
		s.Resource[0] += "/" + g.pattern
	}
	return s
}

func (p *bucketPolicy) grants() (all []grant) {
	for _, s := range p.statements {
		all = append(all, s.grants...)
	}
	return all
}

// drop removes the grants that matches selects, and reports whether there were any. It deletes each
// statement that has such a grant, and then adds the other grants of those statements again.
func (p *bucketPolicy) drop(matches func(grant) bool) (found bool) {
	var kept []grant
	p.statements = slices.DeleteFunc(p.statements, func(s policyStatement) bool {
		if !slices.ContainsFunc(s.grants, matches) {
			return false
		}
		found = true
		kept = append(kept, slices.DeleteFunc(slices.Clone(s.grants), matches)...)
		return true
	})
	p.add(kept...)
	return found
}

// allow lets everybody read or write the objects that begin with a prefix. It replaces an earlier
// rule for the same prefix.
func (p *bucketPolicy) allow(prefix string, read, write bool) error {
	pattern := scopepolicy.ToPattern(prefix) + "*"
	// Only the newer policy language can escape *, ? and $. Raising the version of the policy here
	// could change the meaning of its other statements.
	if pattern != prefix+"*" && !p.hasVariables() {
		return invalid("The policy is too old for this prefix",
			"Only a policy with the Version 2012-10-17 can name objects with *, ? or $. Change its Version first.")
	}
	p.remove(pattern)

	// Build the grants that mc writes for such a rule.
	grants := []grant{{action: getLocation}}
	if read {
		list := grant{listObjects, pattern, exactPrefix}
		// Listing the whole bucket needs no condition.
		if prefix == "" {
			list.operator = ""
		}
		grants = append(grants, list, grant{action: getObject, pattern: pattern})
	}
	if write {
		// The right to list uploads covers the whole bucket, because mc does not recognise the rule
		// if that right has a condition.
		grants = append(grants, grant{action: listUploads})
		for _, action := range uploadActions {
			grants = append(grants, grant{action: action, pattern: pattern})
		}
	}
	p.add(grants...)
	return nil
}

// hasVariables reports whether the policy has the version of the language that knows variables such
// as ${*}.
func (p *bucketPolicy) hasVariables() bool { return string(p.fields["Version"]) == variablesVersion }

// remove drops a rule, and the grants on the whole bucket that no other rule needs. It reports
// whether the rule was there.
func (p *bucketPolicy) remove(pattern string) bool {
	allowedWrites := slices.Contains(p.grants(), grant{action: putObject, pattern: pattern})
	if !p.drop(func(g grant) bool { return g.pattern == pattern }) {
		return false
	}

	// Listing uploads is needed only by rules that allow writes, and getLocation only while any
	// rule is left.
	if allowedWrites && !p.allowsUploads() {
		p.drop(func(g grant) bool { return g.action == listUploads })
	}
	hasOtherRules := slices.ContainsFunc(p.grants(), func(g grant) bool { return g.action != getLocation })
	if !hasOtherRules {
		p.drop(func(grant) bool { return true })
	}
	return true
}

// allowsUploads reports whether any rule lets everybody write objects.
func (p *bucketPolicy) allowsUploads() bool {
	return slices.ContainsFunc(p.grants(), func(g grant) bool { return g.action == putObject })
}

// text returns the policy as JSON in one line, because the length of a policy is limited.
func (p *bucketPolicy) text() (string, error) {
	var texts []string
	for _, s := range p.statements {
		texts = append(texts, string(s.text))
	}
	p.fields["Statement"] = json.RawMessage("[" + strings.Join(texts, ",") + "]")
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	err := e.Encode(p.fields)
	return strings.TrimSpace(b.String()), err
}

// hasOthers reports whether the policy has a statement that applies to everybody, but is not part
// of a rule for anonymous access.
func (p *bucketPolicy) hasOthers() bool {
	return slices.ContainsFunc(p.statements, func(s policyStatement) bool {
		var parsed statement
		if s.grants != nil || json.Unmarshal(s.text, &parsed) != nil {
			return false
		}
		_, everybody := whom(&parsed)
		return everybody || parsed.NotPrincipal != nil
	})
}

// anonymousRule says what everybody may do to some objects. Its pattern identifies it in forms.
type anonymousRule struct{ Pattern, Title, Text string }

// rules returns the rules for anonymous access, sorted by pattern. Grants on the whole bucket that
// mc has left behind count as a rule too, so that people can see and remove them.
func (p *bucketPolicy) rules() (all []anonymousRule) {
	// Collect the actions by pattern. The pattern "" has the grants on the whole bucket.
	actions := map[string][]string{}
	for _, g := range p.grants() {
		actions[g.pattern] = append(actions[g.pattern], g.action)
	}

	// Hide the grants on the whole bucket if they only serve the other rules.
	listUploadsLeftOver := slices.Contains(actions[""], listUploads) && !p.allowsUploads()
	if len(actions) > 1 && !listUploadsLeftOver {
		delete(actions, "")
	}

	// Describe each pattern's actions in a fixed order.
	for _, pattern := range slices.Sorted(maps.Keys(actions)) {
		inOrder := slices.Concat([]string{getObject, listObjects}, uploadActions, []string{listUploads, getLocation})
		notGranted := func(action string) bool { return !slices.Contains(actions[pattern], action) }
		s := statement{Action: slices.DeleteFunc(inOrder, notGranted)}
		all = append(all, anonymousRule{pattern, p.title(pattern), "Everybody may " + what(&s) + "."})
	}
	return all
}

// title says in words which objects the rule with this pattern covers.
func (p *bucketPolicy) title(pattern string) string {
	prefix := strings.TrimSuffix(pattern, "*")
	if p.hasVariables() {
		prefix = scopepolicy.FromPattern(prefix)
	}
	switch {
	case pattern == "":
		return "The bucket"
	case pattern == "*":
		return "All objects"
	// The pattern is a plain prefix if the prefix and a star give the same pattern again.
	case scopepolicy.ToPattern(prefix)+"*" == pattern:
		return "Objects that begin with " + prefix
	}
	return "Objects that match the pattern " + pattern
}
