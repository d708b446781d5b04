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

// ConvertBucket is [Convert] for the policy of a bucket. At MinIO, such a policy applies only to
// requests without a signature. ConvertBucket returns doc itself if doc allows no more in ostor
// than at MinIO. It returns nil if no statement is left. notes tell people what was left out.
func ConvertBucket(doc json.RawMessage, bucket string) (_ json.RawMessage, notes []string) {
	doc = WithinBucket(doc, bucket)
	list, elements, err := parse(doc)
	if err != nil {
		return nil, []string{"it is left out, because it is no policy: " + err.Error()}
	}
	c := newConverter(nil)
	allPlain := true // stays true if no statement needs a translation
	var out []bucketStatement
	for i, s := range list {
		b := bucketStatement{elements[i]["Principal"], s}
		allPlain = allPlain && b.isPlain()
		if c.bucketStatement(&b, bucket) {
			out = append(out, b)
		}
	}
	slices.Sort(c.notes)
	switch {
	case allPlain:
		return doc, nil
	case len(out) == 0:
		return nil, slices.Compact(c.notes)
	}
	return encode(policy.MinIOID, out), slices.Compact(c.notes)
}

// WithinBucket limits a bucket's policy to that bucket. MinIO accepts parts that are about other
// buckets too. Resources such as arn:aws:s3:::* are narrowed to this bucket, and actions such as
// s3:ListAllMyBuckets are removed. WithinBucket returns doc itself if it has no such parts.
func WithinBucket(doc []byte, bucket string) []byte {
	var top map[string]json.RawMessage
	var list []map[string]json.RawMessage
	if json.Unmarshal(doc, &top) != nil || json.Unmarshal(top["Statement"], &list) != nil {
		return doc
	}
	changed := false
	// rewrite applies replace to each text in the element name of the statement s. It reports
	// whether that has left the element empty.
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
		s[name], _ = json.Marshal(union(after, nil)) // a list of strings always marshals
		changed = true
		return len(after) == 0
	}

	// Narrow each statement, and drop those that have no action left.
	list = slices.DeleteFunc(list, func(s map[string]json.RawMessage) bool {
		rewrite(s, "Resource", resourceWithin)
		rewrite(s, "NotResource", resourceWithin)
		return rewrite(s, "Action", actionWithin)
	})
	// A policy that would have no statement left also stays as it is.
	if !changed || len(list) == 0 {
		return doc
	}
	top["Statement"], _ = json.Marshal(list) // cannot fail: list and top have only valid JSON
	doc, _ = json.Marshal(top)
	return doc
}

// actionWithin returns an empty list for an action that MinIO knows, but that ostor does not accept
// in a bucket policy. For any other action, it returns a list with that action.
func actionWithin(action, bucket string) texts {
	// Ask ostor's parser about a policy that has only this action.
	one := bucketStatement{json.RawMessage(`"*"`),
		Statement{Effect: allow, Action: texts{action}, Resource: texts{arn + bucket}}}
	_, err := policy.Parse(encode("", []bucketStatement{one}), bucket)
	knownToMinIO := policy.MinIOHas(action) || slices.Contains(ownActions, action)
	if err != nil && knownToMinIO {
		return nil
	}
	return texts{action}
}

// resourceWithin narrows a resource such as arn:aws:s3:::bo*/a to the bucket "box". It does so if
// the bucket part is a prefix of the bucket's name followed by a star. That star also matches
// slashes, so the result has both box/a and box/*/a. Other resources are returned unchanged.
func resourceWithin(resource, bucket string) texts {
	pattern, isARN := strings.CutPrefix(resource, arn)
	name, key, hasKey := strings.Cut(pattern, "/")
	stem, endsWithStar := strings.CutSuffix(name, "*")
	isResourceOfS3 := isARN || resource == "*"
	matchesBucket := endsWithStar && strings.HasPrefix(bucket, stem)
	switch own := arn + bucket; {
	case !isResourceOfS3 || !matchesBucket:
		return texts{resource}
	// The final star has matched both the bucket and all its objects.
	case !hasKey:
		return texts{own, own + "/*"}
	// The star with which the key begins already matches any folders before it.
	case strings.HasPrefix(key, "*"):
		return texts{own + "/" + key}
	default:
		return texts{own + "/" + key, own + "/*/" + key}
	}
}

// isPlain reports whether a statement needs no translation. That is so if it is an Allow for
// everybody, and has only actions that MinIO and ostor check alike. The policies of `mc anonymous
// set` are like that.
func (b *bucketStatement) isPlain() bool {
	if b.Denies() || !b.isForEverybody() {
		return false
	}
	if len(b.NotAction) > 0 || len(b.NotResource) > 0 {
		return false
	}

	// The only condition that needs no translation is one on s3:prefix, without variables.
	hasVariable := func(text string) bool { return strings.Contains(text, "${") }
	for _, c := range conditionsOf(&b.Statement) {
		isMatch := c.operator == "StringEquals" || c.operator == "StringLike"
		matchesPrefix := c.key == "s3:prefix" && isMatch
		if !matchesPrefix || slices.ContainsFunc(c.values, hasVariable) {
			return false
		}
	}

	// differs reports whether MinIO and ostor treat an action differently.
	differs := func(a string) bool {
		return !policy.MinIOHas(a) || versionActions[a] != "" || strings.HasPrefix(a, "s3:Replicate")
	}
	return !slices.ContainsFunc(b.Action, differs) && !slices.ContainsFunc(b.Resource, hasVariable)
}

// isForEverybody reports whether the statement's principal is "*", alone or in its AWS list.
func (b *bucketStatement) isForEverybody() bool {
	if string(b.Principal) == `"*"` {
		return true
	}
	var p struct{ AWS texts }
	return json.Unmarshal(b.Principal, &p) == nil && slices.Contains(p.AWS, "*")
}

// bucketStatement translates a statement, and reports whether anything is left of it.
func (c *converter) bucketStatement(b *bucketStatement, bucket string) bool {
	s := &b.Statement
	if !s.Denies() && !b.isForEverybody() {
		c.note("an Allow for certain users has no effect at MinIO, so it is left out")
		return false
	}
	if !c.dropUnknownActions(s) || !c.conditions(s) || !c.resources(s) {
		return false
	}

	// Keep the actions that ostor's parser accepts for these resources in a bucket policy.
	actions := slices.DeleteFunc(c.actionsMeant(s), func(a string) bool {
		// Parse a trial statement for everybody that has only the action a.
		one := bucketStatement{json.RawMessage(`"*"`),
			Statement{Effect: deny, Action: texts{a}, Resource: s.Resource, NotResource: s.NotResource}}
		_, err := policy.Parse(encode("", []bucketStatement{one}), bucket)
		return err != nil // drop the action if it does not apply to these resources
	})
	setActions(s, actions)

	// At MinIO, the Allow applies only to requests without a signature.
	if !s.Denies() {
		addCondition(s, condition{"StringEquals", "aws:PrincipalType", texts{"Anonymous"}})
	}
	return len(actions) > 0
}
