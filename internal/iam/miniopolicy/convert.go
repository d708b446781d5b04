package miniopolicy

import (
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

	"ostor/gateway/policy"
)

// MinIO and ostor understand the same policies in slightly different ways:
//
//  1. For MinIO, a request about a bucket is about "bucket/". So bucket/* includes the bucket, and
//     *-backup does not.
//  2. MinIO knows no actions on versions: a right to read an object includes its versions. And a
//     statement with s3:GetObjectVersion is also about s3:GetObject, whether it allows or denies.
//  3. aws:userid is the name of a user.
//  4. Version is always 2012-10-17: variables work without it.
//
// Convert writes these differences out, so that ostor decides as MinIO did. conditions.go has those
// of conditions, and policy.MinIOID those that would take too much text.

// Statement is a statement of a policy, without what MinIO does not know.
type Statement struct {
	Sid         string                      `json:"Sid,omitempty"`
	Effect      string                      `json:"Effect"`
	Action      texts                       `json:"Action,omitempty"`
	NotAction   texts                       `json:"NotAction,omitempty"`
	Resource    texts                       `json:"Resource,omitempty"`
	NotResource texts                       `json:"NotResource,omitempty"`
	Condition   map[string]map[string]texts `json:"Condition,omitempty"`
}

// Denies reports whether the statement is a Deny.
func (s Statement) Denies() bool { return s.Effect == deny }

// texts is a text or a list of texts. It is sorted, because MinIO writes lists in a random order.
type texts []string

// UnmarshalJSON implements json.Unmarshaler. Conditions may have numbers and booleans.
func (t *texts) UnmarshalJSON(b []byte) error {
	var list []any
	if len(b) == 0 || b[0] != '[' {
		b = slices.Concat([]byte("["), b, []byte("]"))
	}
	d := json.NewDecoder(strings.NewReader(string(b)))
	d.UseNumber()
	if err := d.Decode(&list); err != nil {
		return err
	}
	*t = nil
	for _, v := range list {
		switch v := v.(type) {
		case string:
			*t = append(*t, v)
		case json.Number:
			*t = append(*t, v.String())
		case bool:
			*t = append(*t, map[bool]string{true: "true", false: "false"}[v])
		default:
			return &json.UnmarshalTypeError{Value: "value"}
		}
	}
	slices.Sort(*t)
	return nil
}

const (
	arn       = "arn:aws:s3:::"
	allow     = "Allow"
	deny      = "Deny"
	allS3     = "s3:*"
	readNewer = "s3:GetObject"
	readOlder = "s3:GetObjectVersion"
	replicate = "s3:PutReplicationConfiguration"
	writeCORS = "s3:PutBucketCORS"

	deleteCORS = "s3:DeleteBucketCors" // of MinIO; ostor asks for writeCORS
)

// converter translates one policy.
type converter struct {
	out   []Statement
	notes []string // what is different, for people

	unenforced []string // the notes about what ostor cannot enforce

	refuses    bool // a note refuses the policy
	replicates bool // the policy lets its user choose the destinations of replication
}

// newConverter returns a converter for the statements of a policy.
func newConverter(list []Statement) *converter {
	const setTarget = "admin:SetBucketTarget"
	allows := func(s Statement) bool { return !s.Denies() && s.Condition == nil && s.concerns(setTarget) }
	denies := func(s Statement) bool { return s.Denies() && s.concerns(setTarget) }
	return &converter{replicates: slices.ContainsFunc(list, allows) && !slices.ContainsFunc(list, denies)}
}

// Convert returns the statements of a policy that do the same in ostor, and what it could not
// translate. What allows the administration of MinIO is left out, except for the rights to
// trace the account's requests and to set its replication targets.
func Convert(doc json.RawMessage) ([]Statement, []string) {
	c := convert(doc)
	slices.Sort(c.notes)
	return c.out, slices.Compact(c.notes)
}

func convert(doc json.RawMessage) *converter {
	list, elements, err := parse(doc)
	if err != nil {
		return &converter{out: []Statement{denyAll},
			notes: []string{"it is no policy, and denies everything here: " + err.Error()}}
	}
	c := newConverter(list)
	for i := range list {
		switch name := unknownElement(elements[i]); {
		case name == "":
			before := len(c.out)
			for _, s := range c.withFittingKeys(list[i]) {
				if s.Denies() { // the user may get rights to manage keys or users later
					c.administration(s)
				}
				c.information(s)
				c.statement(s)
			}
			if len(c.out) > before && list[i].Effect == allow && list[i].lacksResource() {
				c.out = c.out[:before]
				c.note("a statement has no Resource, so it allows nothing")
			}
		case list[i].Effect == allow:
			c.note("a statement has the unknown element " + name + ", so it allows nothing")
		default:
			c.note("a statement has the unknown element " + name + ", so it denies everything")
			c.out = append(c.out, denyAll)
		}
	}
	return c
}

// parse returns the statements of a policy, and the elements of each. Its errors quote no values.
func parse(doc json.RawMessage) (list []Statement, elements []map[string]json.RawMessage, err error) {
	var in struct{ Statement json.RawMessage }
	err = json.Unmarshal(doc, &in)
	if err == nil && len(in.Statement) > 0 {
		if in.Statement[0] == '{' {
			in.Statement = slices.Concat([]byte("["), in.Statement, []byte("]"))
		}
		err = json.Unmarshal(in.Statement, &list)
		if err == nil {
			err = json.Unmarshal(in.Statement, &elements)
		}
	}
	if e, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		err = errors.New("the field " + e.Field + " has a wrong type")
	}
	return list, elements, err
}

// unknownElement returns a name in a statement that no policy has, such as a misspelt Condition.
func unknownElement(elements map[string]json.RawMessage) string {
	known := strings.Fields("sid effect action notaction resource notresource condition principal notprincipal")
	for _, name := range slices.Sorted(maps.Keys(elements)) {
		if !slices.Contains(known, strings.ToLower(name)) {
			return strconv.Quote(name)
		}
	}
	return ""
}

// denyAll stands for a Deny that cannot be translated at all.
var denyAll = Statement{Effect: deny, Action: texts{allS3}, Resource: texts{arn + "*"}}

// The policies that allow and deny all of S3. They are never modified.
var (
	FullAccess = Encode([]Statement{{Effect: allow, Action: texts{allS3}, Resource: texts{arn + "*"}}})
	NoAccess   = Encode([]Statement{denyAll})
)

func (c *converter) note(text string) { c.notes = append(c.notes, text) }

func (c *converter) noteUnenforced(what string) {
	text := "ostor cannot enforce " + what
	c.note(text)
	c.unenforced = append(c.unenforced, text)
}

// cannot notes something in a statement that ostor does not enforce as MinIO does.
func (c *converter) cannot(what string, s *Statement) {
	switch {
	case c.refuses:
		c.noteUnenforced(what)
	case s.Denies():
		c.noteUnenforced(what + ", so the statement always denies")
	default:
		c.noteUnenforced(what + ", so the statement allows nothing")
	}
}

func (c *converter) statement(s Statement) {
	if !c.services(&s) || !c.conditions(&s) || !c.resources(&s) {
		return
	}
	actions := c.meant(&s)
	objects := only(actions, policy.ObjectActions)
	buckets := only(actions, bucketActions)
	onBuckets := s
	onBuckets.Resource = forBuckets(s.Resource)
	onBuckets.NotResource = forBuckets(s.NotResource)
	if len(s.Resource) > 0 {
		if !slices.ContainsFunc(s.Resource, mayBeObject) {
			objects = nil
		}
		if len(onBuckets.Resource) == 0 {
			buckets = nil
		}
	}
	both := union(s.Resource, onBuckets.Resource)
	switch {
	case len(objects) > 0 && len(buckets) > 0 && len(both) > 0 && isSame(s.Resource, both, onBuckets.Resource):
		s.Resource = both
		c.add(s, actions)
		return
	case len(objects) > 0:
		c.add(s, objects)
	}
	if len(buckets) > 0 {
		c.add(onBuckets, buckets)
	}
}

// add adds a statement with these actions.
func (c *converter) add(s Statement, actions texts) {
	setActions(&s, actions)
	if len(s.NotResource) == 0 && len(s.Resource) == 0 { // nothing is excepted any more
		s.Resource = texts{arn + "*"}
	}
	err := check(&s)
	if err != nil && s.Effect == deny {
		c.note("ostor does not support a Deny, so it always denies: " + err.Error())
		s.Condition = nil
		if check(&s) != nil {
			s = denyAll
		}
	} else if err != nil {
		c.note("ostor does not support a statement, so it allows nothing: " + err.Error())
		return
	}
	c.out = append(c.out, s)
}

// setActions gives a statement these actions. It keeps the patterns of the original when they match
// no others that its resources can have.
func setActions(s *Statement, actions texts) {
	possible := allActions
	switch isObject := func(r string) bool { return strings.Contains(r, "/") }; {
	case len(s.Resource) > 0 && !slices.ContainsFunc(s.Resource, mayBeObject):
		possible = bucketActions
	case len(s.Resource) > 0 && !slices.ContainsFunc(s.Resource, func(r string) bool { return !isObject(r) }):
		possible = policy.ObjectActions
	}
	var kept, missing texts
	for _, p := range s.Action {
		if slices.ContainsFunc(actions, func(a string) bool { return s.covers(p, a) }) {
			kept = append(kept, p)
		}
	}
	for _, a := range allActions {
		matches := slices.ContainsFunc(kept, func(p string) bool { return s.covers(p, a) })
		isMeant := slices.Contains(actions, a)
		if matches && !isMeant && slices.Contains(possible, a) {
			kept = nil
			missing = actions
			break
		}
		if isMeant && !matches {
			missing = append(missing, a)
		}
	}
	s.Action = union(kept, missing)
	s.NotAction = nil
}

// covers reports whether a pattern in the translation of a statement matches an action.
func (s Statement) covers(pattern, action string) bool {
	return pattern == action ||
		(s.Denies() || policy.MinIOHas(action)) && policy.Like(strings.ToLower(pattern), strings.ToLower(action))
}

func matchesAny(patterns texts, action string) bool {
	return slices.ContainsFunc(patterns, func(p string) bool { return policy.Like(p, action) })
}

// check returns the error that ostor has for a statement.
func check(s *Statement) error {
	_, err := policy.ParseIdentity(Encode([]Statement{*s}))
	return err
}

// Encode returns the policy of ostor with these translated statements.
func Encode(list []Statement) json.RawMessage { return encode(policy.MinIOID, list) }

// original returns the policy of MinIO with these statements.
func original(list []Statement) json.RawMessage { return encode("", list) }

func encode[S Statement | bucketStatement](id string, list []S) json.RawMessage {
	b, err := json.Marshal(struct {
		Version   string
		ID        string `json:"Id,omitempty"`
		Statement []S
	}{"2012-10-17", id, list})
	if err != nil {
		panic(err) // a document has only texts
	}
	return b
}

// services removes actions that ostor does not have: actions of other services, and MinIO's own
// actions. It returns false when nothing is left.
func (c *converter) services(s *Statement) bool {
	for _, list := range [...]*texts{&s.Action, &s.NotAction} {
		left := corsActions(*list, s.Denies() == (list == &s.Action))
		for _, a := range *list {
			switch {
			case isKnown(a):
				left = append(left, a)
			case len(corsActions(texts{a}, true)) > 0:
			case s.Denies() && list == &s.Action && strings.HasPrefix(a, "sts:"):
				c.noteUnenforced("a Deny of " + a + ": everybody may get temporary keys of their own")
			case s.Effect == deny || list == &s.NotAction || a == "s3:HeadBucket": // it has no effect in MinIO either
			case !strings.HasPrefix(a, "s3:"):
				c.note("it allows the administration of MinIO, for which ostor has system users")
			default:
				c.note("ostor does not have the action " + a)
			}
		}
		if len(*list) > 0 && len(left) == 0 && list == &s.Action {
			return false
		}
		if len(*list) > 0 && len(left) == 0 { // nothing is excepted any more
			s.Action = texts{allS3}
		}
		*list = left
	}
	return len(s.Action)+len(s.NotAction) > 0
}

// corsActions returns ostor's names for the actions on CORS that only MinIO's spelling matches.
// restricts says that the patterns take rights away.
func corsActions(patterns texts, restricts bool) (all texts) {
	if matchesAny(patterns, "s3:GetBucketCors") && !matchesAny(patterns, "s3:GetBucketCORS") {
		all = append(all, "s3:GetBucketCORS")
	}
	writes := matchesAny(patterns, "s3:PutBucketCors") || restricts && matchesAny(patterns, deleteCORS)
	if writes && !matchesAny(patterns, writeCORS) {
		all = append(all, writeCORS)
	}
	return all
}

// bucketActions has the actions on buckets, and the one on the account.
var bucketActions = append([]string{policy.ListBuckets}, policy.BucketActions...)

var allActions = slices.Concat(bucketActions, policy.ObjectActions)

// isKnown reports whether a pattern of actions matches one of ostor.
func isKnown(pattern string) bool {
	return slices.ContainsFunc(allActions, func(a string) bool { return policy.Like(pattern, a) })
}

// versionActions are the actions that MinIO does not ask about: it asks about the other one.
var versionActions = map[string]string{
	readOlder:                       readNewer,
	"s3:DeleteObjectVersion":        "s3:DeleteObject",
	"s3:GetObjectVersionTagging":    "s3:GetObjectTagging",
	"s3:PutObjectVersionTagging":    "s3:PutObjectTagging",
	"s3:DeleteObjectVersionTagging": "s3:DeleteObjectTagging",
}

// meant returns the actions of ostor that a statement is about in MinIO.
func (c *converter) meant(s *Statement) (all texts) {
	has := func(a string) bool {
		return len(s.NotAction) > 0 && !matchesAny(s.NotAction, a) || matchesAny(s.Action, a)
	}
	aboutReading := has(readNewer) || slices.Contains(s.Action, readOlder)
	for _, a := range allActions {
		asked, isVersion := versionActions[a]
		switch {
		case a == replicate && s.Effect == allow:
			if c.replicates && has(a) {
				all = append(all, a)
			}
		case !policy.MinIOHas(a) && s.Effect == allow:
			if slices.Contains(s.Action, a) {
				all = append(all, a)
			}
		case a == readNewer || a == readOlder && s.Effect == allow:
			if aboutReading {
				all = append(all, a)
			}
		case isVersion && s.Effect == allow:
			if has(asked) {
				all = append(all, a)
			}
		case has(a), isVersion && has(asked), a == "s3:ListBucketVersions" && s.Effect == allow && has("s3:ListBucket"):
			all = append(all, a)
		}
	}
	slices.Sort(all)
	return all
}

func only(actions texts, some []string) (both texts) {
	for _, a := range actions {
		if slices.Contains(some, a) {
			both = append(both, a)
		}
	}
	return both
}

func union(a, b texts) texts {
	all := slices.Concat(a, b)
	slices.Sort(all)
	return slices.Compact(all)
}

// resources translates the variables in resources. Users of MinIO itself have no claims of LDAP or
// OpenID Connect, so resources with these match nothing. It returns false when none is left.
func (c *converter) resources(s *Statement) bool {
	if len(s.Resource) == 0 && len(s.NotResource) == 0 {
		s.Resource = texts{arn + "*"}
	}
	for _, list := range [...]*texts{&s.Resource, &s.NotResource} {
		var left texts
		for _, r := range *list {
			r = withUsername(r)
			if r == "*" {
				r = arn + "*"
			}
			if v := otherVariable(r); v != "" && !isClaim(v[len("${"):]) {
				c.noteUnenforced("the variable " + v + " in the resource " + r)
				if s.Denies() != (list == &s.Resource) {
					continue
				}
				r = variableForm.ReplaceAllLiteralString(r, "*") // where a match takes rights away
			}
			ofS3 := strings.HasPrefix(r, "arn:aws:s3:")
			if !ofS3 || check(&Statement{Effect: allow, Action: texts{allS3}, Resource: texts{r}}) != nil {
				c.note("ostor does not support the resource " + r)
				continue
			}
			left = append(left, r)
		}
		if len(*list) > 0 && len(left) == 0 && list == &s.Resource {
			return false
		}
		*list = left
	}
	return true
}

// mayBeObject reports whether a resource can match an object.
func mayBeObject(r string) bool { return strings.ContainsAny(strings.TrimPrefix(r, arn), "/*?$") }

// forBuckets returns patterns that match the buckets for which the resources match "bucket/".
func forBuckets(resources texts) (buckets texts) {
	for _, r := range resources {
		name := strings.TrimPrefix(r, arn)
		stem := strings.TrimRight(name, "*")
		switch {
		case strings.HasSuffix(stem, "/") && strings.Count(stem, "/") == 1: // bucket/*, bucket/
			buckets = append(buckets, arn+strings.TrimSuffix(stem, "/"))
		case strings.Contains(stem, "/"): // a prefix of keys
		case stem != name, !strings.ContainsAny(name, "*?"): // bucket*, bucket
			buckets = append(buckets, r)
		}
	}
	return union(buckets, nil)
}

// isSame reports whether the resources both mean the same for objects as the first list, and for
// buckets as the last one. Then one statement is enough.
func isSame(objects, both, buckets texts) bool {
	for _, r := range both {
		name := strings.TrimPrefix(r, arn)
		if !slices.Contains(objects, r) && strings.ContainsAny(name, "*?$") &&
			(strings.ContainsAny(strings.TrimSuffix(name, "*"), "*?$") || !slices.Contains(objects, r+"/*")) {
			return false // it would match more objects
		}
		if !slices.Contains(buckets, r) && !strings.Contains(name, "/") {
			return false // it would match more buckets
		}
	}
	return true
}

// Merge joins policies. Only the first statement with a Sid keeps it.
func Merge(policies [][]Statement) (all []Statement) {
	seen := map[string]bool{"": true}
	for _, p := range policies {
		for _, s := range p {
			if seen[s.Sid] {
				s.Sid = ""
			}
			seen[s.Sid] = true
			all = append(all, s)
		}
	}
	return all
}
