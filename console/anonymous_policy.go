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

// A rule for anonymous access is some statements in the policy of a bucket. They are those of
// mc anonymous set, so that each side understands the other's rules. mc merges statements, so this
// file takes them apart into grants. A change adds and drops single grants: a statement that loses
// none keeps its text, and a rule that somebody has written by hand gains nothing.

// grant is one action that a statement allows to everybody.
type grant struct {
	action   string
	pattern  string // of the keys, as in a resource; "" = the action is about the whole bucket
	operator string // of the condition on s3:prefix, for listObjects; "" = none
}

const (
	getObject   = "s3:GetObject"
	putObject   = "s3:PutObject"
	listObjects = "s3:ListBucket"
	listUploads = "s3:ListBucketMultipartUploads"
	getLocation = "s3:GetBucketLocation"

	prefixKey = "s3:prefix"
	// exactPrefix is the only operator that mc removes with its rule. With likePrefix, which newer
	// versions of mc write, the names would stay public after mc anonymous set none.
	exactPrefix, likePrefix = "StringEquals", "StringLike"

	// variablesVersion is the version of the language in which ${*} stands for an asterisk.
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
	grants []grant // nil = it is no part of a rule
}

// parseBucketPolicy reads a valid policy, or "" for none.
func parseBucketPolicy(bucket, doc string) (*bucketPolicy, error) {
	p := &bucketPolicy{bucket: bucket}
	doc = cmp.Or(doc, `{"Version":`+variablesVersion+`,"Statement":[]}`)
	if err := json.Unmarshal([]byte(doc), &p.fields); err != nil {
		return nil, err
	}
	var texts []json.RawMessage
	if json.Unmarshal(p.fields["Statement"], &texts) != nil { // a single one needs no array
		texts = []json.RawMessage{p.fields["Statement"]}
	}
	for _, text := range texts {
		p.statements = append(p.statements, policyStatement{text, p.grantsOf(text)})
	}
	return p, nil
}

// plainStatement has all the fields that the statement of a rule can have.
type plainStatement struct {
	Sid              string `json:",omitempty"`
	Effect           string
	Principal        json.RawMessage
	Action, Resource oneOrMore
	Condition        map[string]map[string]oneOrMore `json:",omitempty"`
}

const everybodyPrincipal = `{"AWS":["*"]}`

// grantsOf returns nil unless its grants say all that a statement says.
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
		if isObjects && pattern == "" || !isObjects && resource != s3ARN+p.bucket {
			return nil
		}
		for _, action := range s.Action {
			// An action does nothing on a resource of the other kind.
			switch {
			case action == getObject || slices.Contains(uploadActions, action):
				if isObjects {
					all = append(all, grant{action: action, pattern: pattern})
				}
			case action != listObjects && action != listUploads && action != getLocation:
				return nil
			case !isObjects && action == listObjects:
				all = append(all, grant{action: action, pattern: "*"})
			case !isObjects:
				all = append(all, grant{action: action})
			}
		}
	}
	return all
}

func isEverybody(principal json.RawMessage) bool {
	text := strings.Join(strings.Fields(string(principal)), "")
	return text == `"*"` || text == `{"AWS":"*"}` || text == everybodyPrincipal
}

// listGrantsOf is grantsOf for a statement with a condition.
func (p *bucketPolicy) listGrantsOf(s *plainStatement) (all []grant) {
	if !slices.Equal(s.Action, oneOrMore{listObjects}) || !slices.Equal(s.Resource, oneOrMore{s3ARN + p.bucket}) ||
		len(s.Condition) > 1 {
		return nil
	}
	for operator, keys := range s.Condition {
		if len(keys) > 1 || operator != exactPrefix && operator != likePrefix {
			return nil
		}
		for _, value := range keys[prefixKey] {
			if operator == exactPrefix {
				value += "*"
			}
			all = append(all, grant{listObjects, value, operator})
		}
	}
	return all
}

// add appends the statements for the grants that the policy lacks: one for each resource.
func (p *bucketPolicy) add(grants ...grant) {
	statements := map[grant]*plainStatement{}
	var order []grant
	for _, g := range grants {
		if slices.Contains(p.grants(), g) {
			continue
		}
		s := p.statementFor(g)
		same := grant{pattern: g.pattern}
		if g.action == listObjects {
			same = g
		}
		if statements[same] == nil {
			statements[same] = s
			order = append(order, same)
		}
		statements[same].Action = append(statements[same].Action, g.action)
	}
	for _, same := range order {
		text, err := json.Marshal(statements[same])
		if err != nil {
			panic(err) // it has only strings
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

// drop removes grants, and reports whether there were any.
func (p *bucketPolicy) drop(goes func(grant) bool) (found bool) {
	var kept []grant // of the statements that lose some
	p.statements = slices.DeleteFunc(p.statements, func(s policyStatement) bool {
		if !slices.ContainsFunc(s.grants, goes) {
			return false
		}
		found = true
		kept = append(kept, slices.DeleteFunc(slices.Clone(s.grants), goes)...)
		return true
	})
	p.add(kept...)
	return found
}

// allow replaces the rule for the objects that begin with a prefix.
func (p *bucketPolicy) allow(prefix string, read, write bool) error {
	pattern := scopepolicy.ToPattern(prefix) + "*"
	if pattern != prefix+"*" && !p.hasVariables() { // another version could change the other statements
		return invalid("The policy is too old for this prefix",
			"Only a policy with the Version 2012-10-17 can name objects with *, ? or $. Change its Version first.")
	}
	p.remove(pattern)
	grants := []grant{{action: getLocation}}
	if read {
		list := grant{listObjects, pattern, exactPrefix}
		if prefix == "" {
			list.operator = ""
		}
		grants = append(grants, list, grant{action: getObject, pattern: pattern})
	}
	if write {
		grants = append(grants, grant{action: listUploads}) // mc sees no rule if this has a condition
		for _, action := range uploadActions {
			grants = append(grants, grant{action: action, pattern: pattern})
		}
	}
	p.add(grants...)
	return nil
}

func (p *bucketPolicy) hasVariables() bool { return string(p.fields["Version"]) == variablesVersion }

// remove drops a rule, and the grants on the whole bucket that no other rule needs. It reports
// whether the rule was there.
func (p *bucketPolicy) remove(pattern string) bool {
	wrote := slices.Contains(p.grants(), grant{action: putObject, pattern: pattern})
	if !p.drop(func(g grant) bool { return g.pattern == pattern }) {
		return false
	}
	if wrote && !slices.ContainsFunc(p.grants(), func(g grant) bool { return g.action == putObject }) {
		p.drop(func(g grant) bool { return g.action == listUploads })
	}
	if !slices.ContainsFunc(p.grants(), func(g grant) bool { return g.action != getLocation }) {
		p.drop(func(grant) bool { return true })
	}
	return true
}

// text returns the policy in one line, because its length is limited.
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

// hasOthers reports whether a statement that is no part of a rule is about everybody.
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

// rules returns the rules by pattern. Grants on the whole bucket that mc has left behind are a rule
// too, so that people can see and remove them.
func (p *bucketPolicy) rules() (all []anonymousRule) {
	actions := map[string][]string{}
	for _, g := range p.grants() {
		actions[g.pattern] = append(actions[g.pattern], g.action)
	}
	uploads := slices.ContainsFunc(p.grants(), func(g grant) bool { return g.action == putObject })
	if len(actions) > 1 && (uploads || !slices.Contains(actions[""], listUploads)) {
		delete(actions, "") // the other rules need them
	}
	for _, pattern := range slices.Sorted(maps.Keys(actions)) {
		s := statement{Action: slices.DeleteFunc(slices.Concat([]string{getObject, listObjects}, uploadActions,
			[]string{listUploads, getLocation}), func(a string) bool { return !slices.Contains(actions[pattern], a) })}
		all = append(all, anonymousRule{pattern, p.title(pattern), "Everybody may " + what(&s) + "."})
	}
	return all
}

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
	case scopepolicy.ToPattern(prefix)+"*" == pattern:
		return "Objects that begin with " + prefix
	}
	return "Objects that match the pattern " + pattern
}
