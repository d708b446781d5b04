package miniopolicy

import (
	"encoding/json"
	"slices"
	"strings"

	"ostor/gateway/policy"
)

// bucketStatement is a statement of a bucket policy.
type bucketStatement struct {
	Principal json.RawMessage
	Statement
}

// ConvertBucket is [Convert] for the policy of a bucket. At MinIO, such a policy is only for
// requests without a signature. It returns doc itself if that allows no more in ostor, and nil if
// no statement is left.
func ConvertBucket(doc json.RawMessage, bucket string) (_ json.RawMessage, notes []string) {
	doc = WithinBucket(doc, bucket)
	list, elements, err := parse(doc)
	if err != nil {
		return nil, []string{"it is left out, because it is no policy: " + err.Error()}
	}
	c := newConverter(nil)
	same := true
	var out []bucketStatement
	for i, s := range list {
		b := bucketStatement{elements[i]["Principal"], s}
		same = same && b.isPlain()
		if c.bucketStatement(&b, bucket) {
			out = append(out, b)
		}
	}
	slices.Sort(c.notes)
	switch {
	case same:
		return doc, nil
	case len(out) == 0:
		return nil, slices.Compact(c.notes)
	}
	return encode(policy.MinIOID, out), slices.Compact(c.notes)
}

// WithinBucket removes from a bucket's policy what MinIO accepts although it is about other
// buckets: resources such as arn:aws:s3:::* become those of this one, and actions such as
// s3:ListAllMyBuckets go. It returns doc itself if there is nothing of that.
func WithinBucket(doc []byte, bucket string) []byte {
	var top map[string]json.RawMessage
	var list []map[string]json.RawMessage
	if json.Unmarshal(doc, &top) != nil || json.Unmarshal(top["Statement"], &list) != nil {
		return doc
	}
	changed := false
	// rewrite replaces each text of an element, and reports whether it has removed the last one.
	rewrite := func(s map[string]json.RawMessage, name string, replace func(text, bucket string) texts) bool {
		var before, after texts
		if json.Unmarshal(s[name], &before) != nil {
			return false
		}
		for _, text := range before {
			after = append(after, replace(text, bucket)...)
		}
		if slices.Equal(before, after) {
			return false
		}
		s[name], _ = json.Marshal(union(after, nil)) // only texts
		changed = true
		return len(after) == 0
	}
	list = slices.DeleteFunc(list, func(s map[string]json.RawMessage) bool {
		rewrite(s, "Resource", resourceWithin)
		rewrite(s, "NotResource", resourceWithin)
		return rewrite(s, "Action", actionWithin)
	})
	if !changed || len(list) == 0 {
		return doc
	}
	top["Statement"], _ = json.Marshal(list) // both have only JSON
	doc, _ = json.Marshal(top)
	return doc
}

// actionWithin leaves out an action of MinIO that no bucket policy decides.
func actionWithin(action, bucket string) texts {
	one := bucketStatement{json.RawMessage(`"*"`),
		Statement{Effect: allow, Action: texts{action}, Resource: texts{arn + bucket}}}
	_, err := policy.Parse(encode("", []bucketStatement{one}), bucket)
	if err != nil && (policy.MinIOHas(action) || slices.Contains(ownActions, action)) {
		return nil
	}
	return texts{action}
}

// resourceWithin knows patterns whose bucket ends with a star, which also matches slashes.
func resourceWithin(resource, bucket string) texts {
	pattern, isARN := strings.CutPrefix(resource, arn)
	name, key, hasKey := strings.Cut(pattern, "/")
	stem, isOpen := strings.CutSuffix(name, "*")
	switch own := arn + bucket; {
	case !isARN && resource != "*", !isOpen, !strings.HasPrefix(bucket, stem):
		return texts{resource}
	case !hasKey:
		return texts{own, own + "/*"}
	case strings.HasPrefix(key, "*"):
		return texts{own + "/" + key}
	default:
		return texts{own + "/" + key, own + "/*/" + key}
	}
}

// isPlain reports whether a statement only allows everybody some actions that both stores check, as
// the policies of `mc anonymous set` do.
func (b *bucketStatement) isPlain() bool {
	differs := func(a string) bool {
		return !policy.MinIOHas(a) || versionActions[a] != "" || strings.HasPrefix(a, "s3:Replicate")
	}
	hasVariable := func(r string) bool { return strings.Contains(r, "${") }
	onlyPrefixes := !slices.ContainsFunc(conditionsOf(&b.Statement), func(c condition) bool {
		return c.key != "s3:prefix" || c.operator != "StringEquals" && c.operator != "StringLike" ||
			slices.ContainsFunc(c.values, hasVariable)
	})
	return !b.Denies() && b.isForEverybody() && len(b.NotAction)+len(b.NotResource) == 0 && onlyPrefixes &&
		!slices.ContainsFunc(b.Action, differs) && !slices.ContainsFunc(b.Resource, hasVariable)
}

func (b *bucketStatement) isForEverybody() bool {
	var p struct{ AWS texts }
	return string(b.Principal) == `"*"` || json.Unmarshal(b.Principal, &p) == nil && slices.Contains(p.AWS, "*")
}

// bucketStatement translates a statement, and reports whether anything is left of it.
func (c *converter) bucketStatement(b *bucketStatement, bucket string) bool {
	s := &b.Statement
	if !s.Denies() && !b.isForEverybody() {
		c.note("an Allow for certain users has no effect at MinIO, so it is left out")
		return false
	}
	if !c.services(s) || !c.conditions(s) || !c.resources(s) {
		return false
	}
	actions := slices.DeleteFunc(c.meant(s), func(a string) bool {
		one := bucketStatement{json.RawMessage(`"*"`),
			Statement{Effect: deny, Action: texts{a}, Resource: s.Resource, NotResource: s.NotResource}}
		_, err := policy.Parse(encode("", []bucketStatement{one}), bucket)
		return err != nil // the action does not apply to these resources
	})
	setActions(s, actions)
	if !s.Denies() {
		addCondition(s, condition{"StringEquals", "aws:PrincipalType", texts{"Anonymous"}})
	}
	return len(actions) > 0
}
