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
// Convert writes these differences out, so that ostor decides as MinIO did. conditions.go handles
// the differences in conditions. Some differences would take too much text to write out. Package
// policy applies these itself, to each policy with the id policy.MinIOID.

// Statement is a statement of a policy. It has only the elements that MinIO knows.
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

// texts is a JSON value that may be one string or a list of strings. It is sorted, because MinIO
// writes lists in a random order.
type texts []string

// UnmarshalJSON implements json.Unmarshaler. Conditions may have numbers and booleans.
func (t *texts) UnmarshalJSON(b []byte) error {
	var list []any
	// Treat a single value as a list with one item.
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
	arn              = "arn:aws:s3:::"
	allow            = "Allow"
	deny             = "Deny"
	allS3            = "s3:*"
	getObject        = "s3:GetObject"
	getObjectVersion = "s3:GetObjectVersion"
	replicate        = "s3:PutReplicationConfiguration"
	writeCORS        = "s3:PutBucketCORS"

	deleteCORS = "s3:DeleteBucketCors" // only MinIO has this action; ostor asks for writeCORS instead
)

// converter translates one policy.
type converter struct {
	out   []Statement
	notes []string // sentences for people about what the translation could not keep

	unenforced []string // the subset of notes that are about what ostor cannot enforce

	refuses    bool // the caller refuses the whole policy if there is any note
	replicates bool // the policy lets its user choose the destinations of replication
}

// newConverter returns a converter for the statements of a policy.
func newConverter(list []Statement) *converter {
	const setTarget = "admin:SetBucketTarget"
	// The policy lets its user choose destinations of replication only if, at MinIO, it allows
	// setting replication targets without any condition.
	allows := func(s Statement) bool { return !s.Denies() && s.Condition == nil && s.concerns(setTarget) }
	denies := func(s Statement) bool { return s.Denies() && s.concerns(setTarget) }
	return &converter{replicates: slices.ContainsFunc(list, allows) && !slices.ContainsFunc(list, denies)}
}

// Convert translates a policy from MinIO. It returns statements that do the same in ostor, and
// notes about what it could not translate. It leaves out what allows the administration of MinIO,
// except for the rights to trace the account's requests and to set its replication targets.
func Convert(doc json.RawMessage) ([]Statement, []string) {
	c := convert(doc)
	slices.Sort(c.notes)
	return c.out, slices.Compact(c.notes)
}

// convert translates a policy for [Convert], and returns the converter with its statements and
// notes. An Allow that convert cannot understand allows nothing. Any other statement, or a whole
// policy, that it cannot understand denies everything.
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
			// Split off the actions whose requests never have a key of the statement's conditions.
			// Then translate what each resulting statement says about managing users, about
			// information on the server, and about S3.
			for _, s := range c.withFittingKeys(list[i]) {
				// Keep a Deny of administration, because the user may get rights to manage keys or
				// users later.
				if s.Denies() {
					c.administration(s)
				}
				c.information(s)
				c.statement(s)
			}
			// An Allow of S3 actions without a Resource allows nothing, so remove the statements
			// that were just added for it.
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

// parse returns the statements of a policy, and the raw JSON elements of each statement. Its errors
// quote no values.
func parse(doc json.RawMessage) (list []Statement, elements []map[string]json.RawMessage, err error) {
	var in struct{ Statement json.RawMessage }
	err = json.Unmarshal(doc, &in)
	if err == nil && len(in.Statement) > 0 {
		if in.Statement[0] == '{' { // a single statement need not be in a list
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

// unknownElement returns, in quotes, the name of an element that a statement cannot have, such as a
// misspelt Condition. It returns "" if all elements are known.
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

// FullAccess and NoAccess are the policies that allow and deny all of S3. Callers must not modify
// them.
var (
	FullAccess = Encode([]Statement{{Effect: allow, Action: texts{allS3}, Resource: texts{arn + "*"}}})
	NoAccess   = Encode([]Statement{denyAll})
)

// note adds a sentence for people about what the translation could not keep.
func (c *converter) note(text string) { c.notes = append(c.notes, text) }

// noteUnenforced adds the sentence "ostor cannot enforce ..." to both lists of the converter.
func (c *converter) noteUnenforced(what string) {
	text := "ostor cannot enforce " + what
	c.note(text)
	c.unenforced = append(c.unenforced, text)
}

// cannot adds a note for people that ostor cannot enforce a part of the statement s. The parameter
// "what" describes that part. The note also says what becomes of the statement, unless the caller
// refuses the whole policy anyway.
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

// statement translates what a statement says about S3, and adds the result to c.out. Actions on
// objects and on buckets may need different resources, so one statement may become two.
func (c *converter) statement(s Statement) {
	// Each of these steps translates a part of s in place, and returns false if the statement can
	// never match.
	if !c.dropUnknownActions(&s) || !c.conditions(&s) || !c.resources(&s) {
		return
	}

	// Divide the actions into those on objects and those on buckets. Drop either kind if no
	// resource can match it.
	actions := c.actionsMeant(&s)
	objects := only(actions, policy.ObjectActions)
	buckets := only(actions, bucketActions)
	// onBuckets is the statement with the resources that match the same buckets in ostor as the
	// original ones do in MinIO.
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

	// Write one statement for both kinds if that matches nothing more, and otherwise one for each.
	both := union(s.Resource, onBuckets.Resource)
	hasBothKinds := len(objects) > 0 && len(buckets) > 0
	switch {
	case hasBothKinds && len(both) > 0 && canShareStatement(s.Resource, both, onBuckets.Resource):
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

// add gives a statement these actions, and adds it to c.out. If ostor does not support the
// statement, an Allow is dropped and a Deny is widened.
func (c *converter) add(s Statement, actions texts) {
	setActions(&s, actions)
	// A statement whose NotResource has become empty applies to all resources.
	if len(s.NotResource) == 0 && len(s.Resource) == 0 {
		s.Resource = texts{arn + "*"}
	}
	if err := check(&s); err != nil {
		if !s.Denies() {
			c.note("ostor does not support a statement, so it allows nothing: " + err.Error())
			return
		}
		c.note("ostor does not support a Deny, so it always denies: " + err.Error())
		s.Condition = nil
		if check(&s) != nil {
			s = denyAll
		}
	}
	c.out = append(c.out, s)
}

// setActions makes a statement match exactly these actions. It keeps the statement's own patterns,
// such as s3:Get*, unless they would match another action that is possible on its resources. In
// that case it lists all actions by name.
func setActions(s *Statement, actions texts) {
	// Find the actions that are possible on the statement's resources.
	mayBeBucket := func(r string) bool { return !strings.Contains(r, "/") }
	possible := allActions
	switch {
	case len(s.Resource) > 0 && !slices.ContainsFunc(s.Resource, mayBeObject):
		possible = bucketActions
	case len(s.Resource) > 0 && !slices.ContainsFunc(s.Resource, mayBeBucket):
		possible = policy.ObjectActions
	}

	// Keep the patterns that match a wanted action, and add the actions that no pattern matches.
	var kept, missing texts
	for _, p := range s.Action {
		if slices.ContainsFunc(actions, func(a string) bool { return s.covers(p, a) }) {
			kept = append(kept, p)
		}
	}
	for _, a := range allActions {
		matches := slices.ContainsFunc(kept, func(p string) bool { return s.covers(p, a) })
		isMeant := slices.Contains(actions, a)
		// If a pattern matches too much, give up all patterns, and list the actions by name.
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

// covers reports whether a pattern in the translation of a statement matches an action. In an
// Allow, a wildcard matches only the actions that MinIO has.
func (s Statement) covers(pattern, action string) bool {
	if pattern == action {
		return true
	}
	if !s.Denies() && !policy.MinIOHas(action) {
		return false
	}
	return policy.Like(strings.ToLower(pattern), strings.ToLower(action))
}

func matchesAny(patterns texts, action string) bool {
	return slices.ContainsFunc(patterns, func(p string) bool { return policy.Like(p, action) })
}

// check returns an error if ostor's parser does not accept a statement.
func check(s *Statement) error {
	_, err := policy.ParseIdentity(Encode([]Statement{*s}))
	return err
}

// Encode returns a policy document for ostor with these translated statements.
func Encode(list []Statement) json.RawMessage { return encode(policy.MinIOID, list) }

// original returns a policy document in MinIO's language with these statements.
func original(list []Statement) json.RawMessage { return encode("", list) }

// encode returns a policy document with these statements. An empty id leaves the element Id out.
func encode[S Statement | bucketStatement](id string, list []S) json.RawMessage {
	b, err := json.Marshal(struct {
		Version   string
		ID        string `json:"Id,omitempty"`
		Statement []S
	}{"2012-10-17", id, list})
	if err != nil {
		panic(err) // cannot happen: a document has only strings
	}
	return b
}

// dropUnknownActions removes from a statement the actions that ostor does not have: those of other
// services, and those that only MinIO has. It returns false if no action is left.
func (c *converter) dropUnknownActions(s *Statement) bool {
	for _, list := range [...]*texts{&s.Action, &s.NotAction} {
		isAction := list == &s.Action
		// The Action of a Deny and the NotAction of an Allow both list what is not allowed.
		restricts := s.Denies() == isAction
		// The list "left" collects the actions that stay. It starts with ostor's names for MinIO's
		// actions on CORS.
		left := corsActions(*list, restricts)
		for _, a := range *list {
			switch {
			case isKnown(a):
				left = append(left, a)
			case matchesCORS(a):
				// corsActions has already put ostor's name for this action into the list "left", if
				// the statement needs it.
			case s.Denies() && isAction && strings.HasPrefix(a, "sts:"):
				c.noteUnenforced("a Deny of " + a + ": everybody may get temporary keys of their own")
			case s.Denies() || !isAction || a == "s3:HeadBucket":
				// The user loses no right by this removal, so it is not reported. s3:HeadBucket has
				// no effect in MinIO either.
			case !strings.HasPrefix(a, "s3:"):
				c.note("it allows the administration of MinIO, for which ostor has system users")
			default:
				c.note("ostor does not have the action " + a)
			}
		}
		if len(*list) > 0 && len(left) == 0 {
			if isAction {
				return false
			}
			s.Action = texts{allS3} // an empty NotAction means all actions
		}
		*list = left
	}
	return len(s.Action)+len(s.NotAction) > 0
}

// matchesCORS reports whether a pattern matches an action on CORS only in MinIO's spelling.
func matchesCORS(pattern string) bool { return len(corsActions(texts{pattern}, true)) > 0 }

// corsActions returns ostor's names for those actions on CORS that the patterns match only in
// MinIO's spelling, "Cors". The parameter "restricts" says that the patterns take rights away. In
// that case, the result also has writeCORS if the patterns match MinIO's action for deleting the
// CORS rules, because ostor checks writeCORS for a deletion.
func corsActions(patterns texts, restricts bool) (all texts) {
	if matchesAny(patterns, "s3:GetBucketCors") && !matchesAny(patterns, "s3:GetBucketCORS") {
		all = append(all, "s3:GetBucketCORS")
	}
	restrictsDeletion := restricts && matchesAny(patterns, deleteCORS)
	writes := matchesAny(patterns, "s3:PutBucketCors") || restrictsDeletion
	if writes && !matchesAny(patterns, writeCORS) {
		all = append(all, writeCORS)
	}
	return all
}

// bucketActions has the actions on buckets, and the action that lists the buckets of an account.
var bucketActions = append([]string{policy.ListBuckets}, policy.BucketActions...)

var allActions = slices.Concat(bucketActions, policy.ObjectActions)

// isKnown reports whether a pattern matches at least one of ostor's S3 actions.
func isKnown(pattern string) bool {
	return slices.ContainsFunc(allActions, func(a string) bool { return policy.Like(pattern, a) })
}

// versionActions maps each action on a version, which MinIO never checks, to the action that MinIO
// checks in its place.
var versionActions = map[string]string{
	getObjectVersion:                getObject,
	"s3:DeleteObjectVersion":        "s3:DeleteObject",
	"s3:GetObjectVersionTagging":    "s3:GetObjectTagging",
	"s3:PutObjectVersionTagging":    "s3:PutObjectTagging",
	"s3:DeleteObjectVersionTagging": "s3:DeleteObjectTagging",
}

// actionsMeant returns those of ostor's actions that a statement allows or denies in MinIO.
func (c *converter) actionsMeant(s *Statement) (all texts) {
	// has reports whether the text of the statement includes an action.
	has := func(a string) bool {
		notExcepted := len(s.NotAction) > 0 && !matchesAny(s.NotAction, a)
		return notExcepted || matchesAny(s.Action, a)
	}
	isAllow := s.Effect == allow
	// At MinIO, a statement that names s3:GetObjectVersion is about s3:GetObject too.
	aboutReading := has(getObject) || slices.Contains(s.Action, getObjectVersion)
	for _, a := range allActions {
		// isVersion says that a is an action on an object's version. checkedInstead is then the
		// matching action on the object.
		checkedInstead, isVersion := versionActions[a]
		var isMeant bool
		switch {
		case a == replicate && isAllow:
			// This action lets the user choose a destination of replication, for which MinIO
			// demands an admin action too.
			isMeant = c.replicates && has(a)
		case !policy.MinIOHas(a) && isAllow:
			// An action that MinIO lacks is allowed only if the statement names it, not by a
			// wildcard.
			isMeant = slices.Contains(s.Action, a)
		case a == getObject, a == getObjectVersion && isAllow:
			isMeant = aboutReading
		case isVersion && isAllow:
			// MinIO never checks an action on a version. It checks the matching action on the
			// object instead.
			isMeant = has(checkedInstead)
		case isVersion:
			isMeant = has(a) || has(checkedInstead)
		case a == "s3:ListBucketVersions" && isAllow:
			isMeant = has(a) || has("s3:ListBucket")
		default:
			isMeant = has(a)
		}
		if isMeant {
			all = append(all, a)
		}
	}
	slices.Sort(all)
	return all
}

// only returns those of the actions that are also in the list wanted.
func only(actions texts, wanted []string) (both texts) {
	for _, a := range actions {
		if slices.Contains(wanted, a) {
			both = append(both, a)
		}
	}
	return both
}

// union returns the texts of both lists, sorted and without duplicates.
func union(a, b texts) texts {
	all := slices.Concat(a, b)
	slices.Sort(all)
	return slices.Compact(all)
}

// resources translates the variables in a statement's resources, and removes the resources that
// ostor does not support. That includes those with a claim of LDAP or OpenID Connect, which match
// nothing for MinIO's own users. It returns false if the statement has lost its last resource.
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
			// v is the first variable in the resource that ostor does not support, or "". A
			// resource whose variable is a claim is not handled here. The check below drops it.
			if v := otherVariable(r); v != "" && !isClaim(v[len("${"):]) {
				c.noteUnenforced("the variable " + v + " in the resource " + r)
				// Choose the safe side. A match takes rights away in the Resource of a Deny, and in
				// the NotResource of an Allow. There, let the variable match anything. Elsewhere a
				// match gives rights, so drop the resource.
				restricts := s.Denies() == (list == &s.Resource)
				if !restricts {
					continue
				}
				r = variableForm.ReplaceAllLiteralString(r, "*")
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

// forBuckets returns the resources for actions on buckets. MinIO matches a bucket under the name
// "bucket/", so the result matches each bucket for which one of the resources matches "bucket/".
func forBuckets(resources texts) (buckets texts) {
	for _, r := range resources {
		name := strings.TrimPrefix(r, arn)
		stem := strings.TrimRight(name, "*")
		switch {
		case strings.HasSuffix(stem, "/") && strings.Count(stem, "/") == 1:
			// The forms bucket/* and bucket/ match the bucket.
			buckets = append(buckets, arn+strings.TrimSuffix(stem, "/"))
		case strings.Contains(stem, "/"):
			// A prefix of keys matches no bucket.
		case stem != name, !strings.ContainsAny(name, "*?"):
			// The forms bucket* and bucket stay as they are.
			buckets = append(buckets, r)
		}
	}
	return union(buckets, nil)
}

// canShareStatement reports whether one statement can replace two: one for actions on objects with
// the resources "objects", and one for actions on buckets with the resources "buckets". both is the
// union of these resources. It must match no more objects than the first list, and no more buckets
// than the second.
func canShareStatement(objects, both, buckets texts) bool {
	const wildcards = "*?$"
	for _, r := range both {
		name := strings.TrimPrefix(r, arn)
		// A wildcard in a pattern for buckets also matches objects. That is harmless only for a
		// star at the end, if objects has the same pattern followed by /*.
		if !slices.Contains(objects, r) && strings.ContainsAny(name, wildcards) {
			onlyFinalStar := !strings.ContainsAny(strings.TrimSuffix(name, "*"), wildcards)
			if !onlyFinalStar || !slices.Contains(objects, r+"/*") {
				return false
			}
		}
		// A resource for objects that has no slash would also match buckets.
		if !slices.Contains(buckets, r) && !strings.Contains(name, "/") {
			return false
		}
	}
	return true
}

// Merge joins the statements of several policies. If a Sid occurs more than once, only its first
// statement keeps it.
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
