package console

import (
	"bytes"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"ostor/gateway/policy"
)

// policyPart is the text of a policy on a page, with its explanation or its error.
type policyPart struct {
	URL      string // where the editor sends the text to have it checked
	Text     string
	Error    string // why the policy is not valid
	Line     int    // the line of Text that has the error
	Meanings []meaning
	Without  string // the explanation to show while Text is empty
}

// meaning says what a statement of a policy does.
type meaning struct {
	Deny, Public bool
	Text         string
}

// policyPart checks and explains doc. On a bucket's page doc is a bucket policy, and elsewhere the
// policy of a user or group.
func (req *request) policyPart(doc string) policyPart {
	bucket := req.bucket()
	p := policyPart{URL: withParams("."+req.r.URL.EscapedPath(), "name", req.r.URL.Query().Get("name")), Text: doc,
		Without: "Without a policy, only the owner and the grantees of ACLs have access."}
	parse := func() error {
		_, err := policy.ParseWithRoles([]byte(doc), bucket)
		return err
	}
	if bucket == "" {
		p.Without = "Without a policy, the other policies and bucket ownership decide."
		parse = func() error {
			_, err := policy.ParseIdentity([]byte(doc))
			return err
		}
	}
	return p.checked(policyScope{bucket: bucket}, parse)
}

// policyScope is where a policy applies.
type policyScope struct {
	bucket string // "" for the policy of a user or group
	// The field "customer" is true for a policy that a customer gives to the account's users. In
	// such a policy, "*" also covers IAM.
	customer bool
}

// checked adds to p the error that parse returns or, if there is none, the explanation of the
// policy.
func (p policyPart) checked(at policyScope, parse func() error) policyPart {
	if strings.TrimSpace(p.Text) == "" {
		return p
	}
	if err := parse(); err != nil {
		p.Error = err.Error()
		if e, ok := errors.AsType[*policy.Error](err); ok {
			p.Error = e.Message
			p.Line = e.Line
			if e.Path != "" {
				p.Error += " (" + e.Path + ")"
			}
		}
		return p
	}
	p.Meanings = explain([]byte(p.Text), at)
	return p
}

// indented formats JSON with line breaks and indents. It returns invalid JSON unchanged.
func indented(doc string) string {
	var b bytes.Buffer
	if json.Indent(&b, []byte(doc), "", "  ") != nil {
		return doc
	}
	return b.String()
}

// oneOrMore is a string or an array of strings.
type oneOrMore []string

func (o *oneOrMore) UnmarshalJSON(b []byte) error {
	var one string
	if json.Unmarshal(b, &one) == nil {
		*o = oneOrMore{one}
		return nil
	}
	return json.Unmarshal(b, (*[]string)(o))
}

type statement struct {
	Effect                  string
	Principal, NotPrincipal json.RawMessage
	Action, NotAction       oneOrMore
	Resource, NotResource   oneOrMore
	Condition               map[string]map[string]any
}

// explain returns what each statement of a valid policy does.
func explain(doc []byte, at policyScope) (all []meaning) {
	var p struct{ Statement json.RawMessage }
	var list []statement
	if json.Unmarshal(doc, &p) != nil {
		return nil
	}
	if json.Unmarshal(p.Statement, &list) != nil {
		// A policy with a single statement may have it without an array.
		list = make([]statement, 1)
		if json.Unmarshal(p.Statement, &list[0]) != nil {
			return nil
		}
	}
	for i := range list {
		s := &list[i]
		m := meaning{Deny: s.Effect == "Deny"}
		// Only a bucket policy names principals. Any other policy is about the user who has it.
		who := "The user"
		everybody := false
		if at.bucket != "" {
			who, everybody = whom(s)
		}
		m.Public = everybody && !m.Deny && len(s.Condition) == 0
		verb := " may "
		if m.Deny {
			verb = " may not "
		}
		// The functions what, where and when put the statement's actions, resources and conditions
		// into words.
		m.Text = who + verb + what(s) + where(s, at) + when(s) + "."
		all = append(all, m)
	}
	return all
}

// whom describes the principals of a statement in words, and reports whether the statement applies
// to everybody.
func whom(s *statement) (text string, everybody bool) {
	raw := s.Principal
	prefix := ""
	if raw == nil {
		raw = s.NotPrincipal
		prefix = "Everybody except "
	}

	// The principal is either "*", or a map from kinds such as "AWS" to names. If it comes from
	// NotPrincipal, prefix is not empty, and a "*" does not mean that the statement applies to
	// everybody.
	var star string
	if json.Unmarshal(raw, &star) == nil {
		return "Everybody", prefix == ""
	}
	byKind := map[string]oneOrMore{}
	if json.Unmarshal(raw, &byKind) != nil {
		return "Somebody", false
	}
	var names []string
	for _, kind := range byKind {
		for _, name := range kind {
			if name == "*" {
				return "Everybody", prefix == ""
			}
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return prefix + listed(names, "and"), false
}

// verbs say what the most common actions do.
var verbs = map[string]string{
	"s3:*": "do everything", "*": "do everything", "s3:getobject": "download objects", "s3:putobject": "upload objects",
	"s3:deleteobject": "delete objects", "s3:listbucket": "list the objects", "s3:get*": "read everything",
	"s3:getobjectversion": "download old versions", "s3:deleteobjectversion": "delete old versions",
	"s3:listbucketversions": "list old versions", "s3:getbucketlocation": "see the region",
	"s3:abortmultipartupload": "cancel uploads", "s3:listmultipartuploadparts": "see unfinished uploads",
	"s3:listbucketmultipartuploads": "list unfinished uploads", "s3:putobjectacl": "change ACLs of objects",
	"s3:getobjecttagging": "read tags", "s3:putobjecttagging": "change tags", "s3:deleteobjecttagging": "remove tags",
	"s3:getobjectattributes": "read attributes", "s3:getbucketversioning": "see whether versioning is on",
	"s3:listallmybuckets": "list the buckets", "s3:list*": "list everything",
	"iam:*": "manage users, keys and policies",
}

// what describes the actions of a statement in words.
func what(s *statement) string {
	actions := s.Action
	prefix := ""
	if actions == nil {
		actions = s.NotAction
		prefix = "do everything except "
	}
	var texts []string
	for _, a := range actions {
		text := verbs[strings.ToLower(a)]
		if text == "" {
			text = "use " + a
		}
		texts = append(texts, text)
	}
	return prefix + listed(texts, "and")
}

// beyondS3 reports whether a statement may have actions of IAM or STS.
func beyondS3(s *statement) bool {
	return s.Action == nil || slices.ContainsFunc(s.Action, func(a string) bool {
		return !strings.HasPrefix(strings.ToLower(a), "s3:")
	})
}

// where describes the resources of a statement in words.
func where(s *statement, at policyScope) string {
	resources := s.Resource
	prefix := " in "
	if resources == nil {
		resources = s.NotResource
		prefix = " everywhere except in "
	}
	var texts []string
	for _, r := range resources {
		// In a customer's policy, "*" also covers the account's users and roles, if the actions go
		// beyond S3.
		everywhere := r == "*" && at.customer && beyondS3(s)
		r = strings.TrimPrefix(r, s3ARN)
		bucket := at.bucket
		namesBucket := r == bucket || r == bucket+"/*" || r == bucket+"*"
		switch {
		case everywhere:
			r = "the whole account"
		case r == "*" || r == "*/*":
			r = "all buckets"
		case bucket != "" && namesBucket:
			r = "this bucket"
		}
		if !slices.Contains(texts, r) {
			texts = append(texts, r)
		}
	}
	return prefix + listed(texts, "and")
}

// when describes the conditions of a statement in words. It returns "" if there are none.
func when(s *statement) string {
	var texts []string
	for operator, keys := range s.Condition {
		for key, value := range keys {
			b, err := json.Marshal(value)
			if err != nil {
				continue // cannot happen: the value was decoded from JSON
			}
			texts = append(texts, key+" "+operator+" "+strings.Trim(string(b), `"`))
		}
	}
	if len(texts) == 0 {
		return ""
	}
	slices.Sort(texts)
	return ", if " + listed(texts, "and")
}

// listed joins texts as in a sentence, with word before the last one: "a, b and c".
func listed(texts []string, word string) string {
	if len(texts) < 2 {
		return strings.Join(texts, "")
	}
	last := len(texts) - 1
	return strings.Join(texts[:last], ", ") + " " + word + " " + texts[last]
}

// examples are policies to begin with. BUCKET stands for the name of the bucket.
var examples = map[string]string{
	"public": `{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::BUCKET/*"}`,
	"user": `{"Effect":"Allow","Principal":{"AWS":"arn:aws:iam::USER-ID:root"},` +
		`"Action":["s3:GetObject","s3:ListBucket"],"Resource":["arn:aws:s3:::BUCKET","arn:aws:s3:::BUCKET/*"]}`,
	"https": `{"Effect":"Deny","Principal":"*","Action":"s3:*","Resource":["arn:aws:s3:::BUCKET",` +
		`"arn:aws:s3:::BUCKET/*"],"Condition":{"Bool":{"aws:SecureTransport":"false"}}}`,
}

// examplePolicy returns the example with this name as a whole policy for a bucket.
func examplePolicy(name, bucket string) string {
	statement := strings.ReplaceAll(examples[name], "BUCKET", bucket)
	return indented(`{"Version":"2012-10-17","Statement":[` + statement + `]}`)
}
