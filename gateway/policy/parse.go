package policy

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"ostor/internal/text/parse"
)

// Limits of a document.
const (
	MaxBytes = 20 << 10 // S3: 20 KB
	maxAny   = 32       // question marks in the whole document: each can cost another pass over the value
	maxDepth = 8        // of nested JSON values; the values of a condition have depth 6
)

// The versions of the policy language. Only the newer one has variables.
const (
	version2008 = "2008-10-17" // the default
	version2012 = "2012-10-17"
)

// Error is an error in a policy, with its position.
type Error struct {
	Path    string // of the element, such as Statement[0].Condition.IpAddress; "" for the document
	Line    int    // from 1
	Column  int    // in bytes, from 1
	Message string // a sentence without a period
}

func (e *Error) Error() string {
	at := fmt.Sprintf("line %d, column %d", e.Line, e.Column)
	if e.Path != "" {
		at = e.Path + " (" + at + ")"
	}
	return e.Message + ", at " + at
}

// Policy is a parsed policy.
type Policy struct {
	statements []statement
	usernames  map[string]bool // what conditions compare aws:username with, in lower case; no patterns
	customer   bool            // from ParseCustomer
}

// statement is one statement of a policy. A flag says whether a field has the values of Principal
// or of NotPrincipal, and so on.
type statement struct {
	number       int    // in its document, from 1
	sid          string // "" for none
	deny         bool
	principals   principals
	notPrincipal bool
	actions      []pattern // lower case
	notAction    bool
	resources    []pattern       // without arn:aws:s3:::
	entities     []entityPattern // the resources that are of IAM
	notResource  bool
	conditions   []condition
	ofMinIO      bool // see MinIOID
}

// principals are the users and services that a statement names.
type principals struct {
	all bool     // "*": everybody, also anonymous callers
	ids []string // of users, 16 hex digits each, and names of services, such as logging.s3.amazonaws.com

	named []namedPrincipal
}

// Parse parses and checks the policy of a bucket. Every error is an *Error. Each action must exist,
// each resource must be the bucket or in it, and each action of a Deny must apply to a resource of
// its statement.
func Parse(doc []byte, bucket string) (*Policy, error) {
	p := parser{doc: doc}
	return p.parse(bucket)
}

// ParseWithRoles is [Parse] for a policy whose principals may also be roles with a name: see
// [Policy.NamedPrincipals].
func ParseWithRoles(doc []byte, bucket string) (*Policy, error) {
	p := parser{doc: doc, roles: true}
	return p.parse(bucket)
}

// ParseIdentity parses and checks the policy of a user, a group or a temporary key. It names no
// principals. Its resources may be in any bucket. It may also have actions, resources and keys of
// other services, because such documents are copied from other systems. Only IAM and STS count.
func ParseIdentity(doc []byte) (*Policy, error) {
	p := parser{doc: doc, identity: true}
	return p.parse("")
}

func (p *parser) parse(bucket string) (*Policy, error) {
	doc := p.doc
	if len(doc) > MaxBytes {
		return nil, p.fail("", MaxBytes, "the policy has more than %d bytes", MaxBytes)
	}
	if !utf8.Valid(doc) {
		offset, _, _ := parse.JSONMistake(doc)
		return nil, p.fail("", offset, "the policy is not UTF-8")
	}
	root, err := p.tree()
	if err != nil {
		return nil, err
	}
	if p.any > maxAny {
		return nil, p.fail("", 0, "the policy has more than %d question marks", maxAny)
	}
	return p.policy(root, bucket)
}

func (p *parser) policy(root *node, bucket string) (*Policy, error) {
	if root.kind != object {
		return nil, p.at(root, "", "a policy must be a JSON object")
	}
	if err := p.only(root, "", "Version", "Id", "Statement"); err != nil {
		return nil, err
	}
	variables := false
	if v := root.member("Version"); v != nil {
		if v.s != version2008 && v.s != version2012 {
			return nil, p.at(v, "Version", "the version must be %s or %s", version2012, version2008)
		}
		variables = v.s == version2012
	}
	id := root.member("Id")
	if id != nil && id.kind != text {
		return nil, p.at(id, "Id", "Id must be a string")
	}
	list := root.member("Statement")
	if list == nil {
		return nil, p.at(root, "", "the policy has no Statement")
	}
	items := list.items
	if list.kind == object {
		items = []*node{list}
	} else if len(items) == 0 { // also for a text or a number
		return nil, p.at(list, "Statement", "Statement must be an object, or an array of at least one")
	}
	// A statement takes far more memory than "{}", so room is made only for those that are valid.
	out := &Policy{customer: p.customer}
	sids := map[string]bool{}
	for i, n := range items {
		path := fmt.Sprintf("Statement[%d]", i)
		s := statement{number: i + 1, ofMinIO: id != nil && id.s == MinIOID}
		if sid := n.member("Sid"); sid != nil {
			if sid.kind != text {
				return nil, p.at(sid, path+".Sid", "Sid must be a string")
			}
			if sids[sid.s] {
				return nil, p.at(sid, path+".Sid", "two statements have the Sid %q", sid.s)
			}
			sids[sid.s] = sid.s != ""
			s.sid = sid.s
		}
		if err := p.statement(n, path, bucket, variables, &s); err != nil {
			return nil, err
		}
		out.noteUsernames(&s)
		out.statements = append(out.statements, s)
	}
	return out, nil
}

func (p *parser) statement(n *node, path, bucket string, variables bool, s *statement) error {
	if n.kind != object {
		return p.at(n, path, "a statement must be an object")
	}
	err := p.only(n, path, "Sid", "Effect", "Principal", "NotPrincipal", "Action", "NotAction",
		"Resource", "NotResource", "Condition")
	if err != nil {
		return err
	}
	effect := n.member("Effect")
	if effect == nil || effect.s != "Allow" && effect.s != "Deny" {
		return p.at(effect.or(n), path+".Effect", "Effect must be Allow or Deny")
	}
	s.deny = effect.s == "Deny"

	if err := p.who(n, path, s); err != nil {
		return err
	}

	acts, not, err := p.either(n, path, "Action")
	if err != nil {
		return err
	}
	s.notAction = not
	actions, err := p.strings(acts, path+"."+notName(not, "Action"))
	if err != nil {
		return err
	}
	// Many manuals allow names such as s3:HeadObject, which grant nothing. But a statement with
	// nothing but invented names is a mistake.
	lenient := p.identity && !s.deny && !s.notAction && slices.ContainsFunc(actions, isMeant)
	for _, a := range actions {
		if !lenient || !Like("s3:?*", strings.ToLower(a.s)) {
			if err := p.action(a, path+"."+notName(not, "Action"), s); err != nil {
				return err
			}
		}
		s.actions = append(s.actions, compile(strings.ToLower(a.s), false))
	}
	if p.trust {
		return p.trustStatement(n, path, variables, s)
	}

	res, not, err := p.either(n, path, "Resource")
	if err != nil {
		return err
	}
	s.notResource = not
	resources, err := p.strings(res, path+"."+notName(not, "Resource"))
	if err != nil {
		return err
	}
	for _, r := range resources {
		if p.identity {
			s.addEntity(r.s, variables)
		}
		pat, ok := p.resource(r.s, bucket, variables)
		if !ok && p.identity && foreignResource(r.s) {
			continue
		}
		if !ok && p.identity {
			return p.at(r, path+"."+notName(not, "Resource"),
				"%q is neither * nor the ARN of a bucket or object, such as arn:aws:s3:::bucket/*", r.s)
		}
		if !ok {
			return p.at(r, path+"."+notName(not, "Resource"),
				"%q is neither the bucket arn:aws:s3:::%s nor an object in it", r.s, bucket)
		}
		s.resources = append(s.resources, pat)
	}
	// An Allow that applies to no resource is harmless. A Deny that applies to none protects
	// nothing, so it is a mistake that the caller must hear about.
	if s.deny && !s.notAction && !s.notResource && len(s.resources) == len(resources) {
		inBucket := func(i int) bool { return applies(s.actions[i], s.resources, bucket) }
		if p.identity {
			inBucket = func(i int) bool { return appliesAnywhere(s.actions[i], resources) }
		}
		for i, a := range actions {
			if known(a.s) && !inBucket(i) {
				return p.at(a, path+".Action", "the action %q does not apply to any resource of the statement", a.s)
			}
		}
	}
	if cond := n.member("Condition"); cond != nil {
		return p.conditions(cond, path+".Condition", variables, s)
	}
	return nil
}

// who parses the principals of a statement.
func (p *parser) who(n *node, path string, s *statement) error {
	if p.identity {
		for _, name := range [...]string{"Principal", "NotPrincipal"} {
			if v := n.member(name); v != nil {
				return p.at(v, path+"."+name, "remove this field: the policy applies to the users who have it")
			}
		}
		s.principals.all = true
		return nil
	}
	who, not, err := p.either(n, path, "Principal")
	if err != nil {
		return err
	}
	s.notPrincipal = not
	if not && !s.deny {
		// An Allow for everybody except one user would protect nothing: that user can send the
		// request without a signature. S3 refuses it too.
		return p.at(who, path+".NotPrincipal", "NotPrincipal is only allowed with Deny")
	}
	return p.principals(who, path, not, &s.principals)
}

// action checks one action of a statement.
func (p *parser) action(a *node, path string, s *statement) error {
	lower := strings.ToLower(a.s)
	service, name, _ := strings.Cut(lower, ":")
	matches := func(action string) bool { return Like(lower, strings.ToLower(action)) }
	switch {
	case p.trust:
		return p.trustAction(a, path)
	case p.customer && service == "sts" && name != "":
		return nil
	case known(lower) || service == "s3" && p.identity && matches(ListBuckets):
		return nil
	case service == "s3" && matches(ListBuckets):
		return p.at(a, path, "%q is not an action on a bucket; put it into the policy of a user", a.s)
	case service == "s3" || name == "" || !p.identity || s.deny && !isOtherService(service):
		return p.at(a, path, "%q is not an action of S3%s", a.s, actionHint(a.s))
	case s.deny && !s.notAction && slices.ContainsFunc(unchecked, matches):
		return p.at(a, path, "%q is not an action of S3, and policies cannot deny it here", a.s)
	}
	return nil
}

// isMeant reports whether a name is an action or an operation of S3, or is not about S3.
func isMeant(a *node) bool {
	lower := strings.ToLower(a.s)
	return !strings.HasPrefix(lower, "s3:") || actionOfOperation[lower] != "" || known(lower) ||
		Like(lower, strings.ToLower(ListBuckets))
}

func notName(not bool, name string) string {
	if not {
		return "Not" + name
	}
	return name
}

// either returns the member with the given name or with Not in front of it. Exactly one of them
// must exist.
func (p *parser) either(n *node, path, name string) (v *node, not bool, err error) {
	yes, no := n.member(name), n.member("Not"+name)
	switch {
	case yes != nil && no != nil:
		return nil, false, p.at(no, path, "a statement has %s or Not%s, not both", name, name)
	case yes != nil:
		return yes, false, nil
	case no != nil:
		return no, true, nil
	}
	return nil, false, p.at(n, path, "the statement has no %s", name)
}

// strings parses a string, or an array of at least one string.
func (p *parser) strings(n *node, path string) ([]*node, error) {
	if n.kind == text {
		return []*node{n}, nil
	}
	if n.kind != array || len(n.items) == 0 {
		return nil, p.at(n, path, "must be a string, or an array of at least one string")
	}
	for _, item := range n.items {
		if item.kind != text {
			return nil, p.at(item, path, "must be a string")
		}
	}
	return n.items, nil
}

const wantPrincipal = `a principal must be "*", {"AWS": ...}, {"CanonicalUser": ...} or {"Service": ...}`

// principals parses "*", {"AWS": ...}, {"CanonicalUser": ...} or {"Service": ...}. A service has a
// name such as logging.s3.amazonaws.com. The other values name a user by its id:
//
//	0123456789abcdef
//	arn:aws:iam::<id>:root
//	arn:aws:iam::<id>:user/<name>, also with role/: see NamedPrincipals
//	arn:aws:iam::<id of the account>:user/<id of an IAM user>, also with role/
//	arn:aws:iam:::user/<id>
//
// The ARN or id of an account at Amazon belongs to another system. It matches nobody here, so it is
// not added to ids.
func (p *parser) principals(n *node, path string, not bool, out *principals) error {
	path += "." + notName(not, "Principal")
	if n.kind == text {
		if n.s != "*" || not {
			return p.at(n, path, wantPrincipal)
		}
		out.all = true
		return nil
	}
	if n.kind != object || len(n.items) == 0 {
		return p.at(n, path, wantPrincipal)
	}
	kinds := []string{"AWS", "CanonicalUser", "Service"}
	if p.trust {
		kinds[1] = "Federated"
	}
	if err := p.only(n, path, kinds...); err != nil {
		return err
	}
	for i, v := range n.items {
		values, err := p.strings(v, path+"."+n.names[i])
		if err != nil {
			return err
		}
		for _, v := range values {
			if v.s == "*" && n.names[i] == "AWS" {
				out.all = true
				continue
			}
			id, ok := principalID(v.s)
			if n.names[i] == "Federated" {
				id = strings.ToLower(strings.TrimSuffix(v.s, "/"))
				ok = true
				if !Like("arn:aws:iam::*:oidc-provider/?*", id) {
					return p.at(v, path+".Federated", "%q is not the ARN of an OpenID Connect provider", v.s)
				}
			} else if isNamed(v.s) && (ok || p.roles) {
				out.named = append(out.named, namedPrincipal{v.s, len(out.ids), v.offset})
				if !ok || p.trust {
					id, ok = v.s, true // matches nobody
				}
			}
			if n.names[i] == "Service" {
				id = v.s
				if !isService(id) {
					return p.at(v, path+".Service", "%q is not a service, such as logging.s3.amazonaws.com", id)
				}
				ok = true
			}
			if n.names[i] == "AWS" && foreignARN(v.s) || n.names[i] != "Service" && foreignID(v.s) {
				continue
			}
			if !ok {
				return p.at(v, path+"."+n.names[i],
					"%q is not a user: use an id of 16 hex digits or arn:aws:iam::<id>:root", v.s)
			}
			out.ids = append(out.ids, id)
		}
	}
	if not && out.all {
		return p.at(n, path, "NotPrincipal cannot be everybody")
	}
	return nil
}

func principalID(s string) (string, bool) {
	if rest, ok := strings.CutPrefix(s, "arn:aws:iam::"); ok {
		account, name, _ := strings.Cut(rest, ":")
		kind, member, _ := strings.Cut(name, "/")
		switch {
		case isID(account) && isID(member) && (kind == "user" || kind == "role"):
			s = member
		case name == "root" || account != "" && strings.HasPrefix(name, "user/"):
			s = account
		default:
			s, ok = strings.CutPrefix(name, "user/")
			if !ok {
				return "", false
			}
		}
	}
	return strings.ToLower(s), isID(s)
}

// isID reports whether s has the form of a user's id.
func isID(s string) bool {
	return len(s) == 16 && strings.Trim(s, "0123456789abcdefABCDEF") == ""
}

// isService reports whether s has the form of the name of an AWS service. A service that does not
// exist here sends no requests, so its statements match nothing.
func isService(s string) bool {
	name, ok := strings.CutSuffix(strings.TrimSuffix(s, ".cn"), ".amazonaws.com")
	return ok && name != "" && strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789-.") == ""
}

// foreignID reports whether s is the number of an account at Amazon, or its canonical id.
func foreignID(s string) bool {
	return len(s) == 12 && strings.Trim(s, "0123456789") == "" ||
		len(s) == 64 && strings.Trim(s, "0123456789abcdefABCDEF") == ""
}

// foreignARN reports whether s is the ARN of a principal whose account is not the id of a user.
func foreignARN(s string) bool {
	rest, ok := strings.CutPrefix(s, "arn:aws:iam::")
	kinds := []string{"user", "role"}
	if !ok {
		rest, ok = strings.CutPrefix(s, "arn:aws:sts::")
		kinds = []string{"assumed-role", "federated-user"}
	}
	account, name, _ := strings.Cut(rest, ":")
	const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_."
	if !ok || account == "" || len(account) > 64 || strings.Trim(account, letters) != "" {
		return false
	}
	if _, ours := principalID(account); ours {
		return false
	}
	kind, id, _ := strings.Cut(name, "/")
	return name == "root" || slices.Contains(kinds, kind) && id != "" && !strings.ContainsAny(id, "*?")
}

// resource parses "*" or arn:aws:s3:<region>:<account>:bucket[/key], where region and account are
// empty or "*". It reports whether the result can match the bucket or something in it; "" stands
// for every bucket.
func (p *parser) resource(arn, bucket string, variables bool) (pattern, bool) {
	if arn == "*" {
		return compile("*", false), true
	}
	rest, ok := strings.CutPrefix(arn, "arn:aws:s3:")
	if !ok {
		return pattern{}, false
	}
	fields := strings.SplitN(rest, ":", 3)
	anyOrNone := []string{"", "*"}
	if len(fields) != 3 || !slices.Contains(anyOrNone, fields[0]) || !slices.Contains(anyOrNone, fields[1]) ||
		fields[2] == "" {
		return pattern{}, false
	}
	if variables && !p.knowsVariables(fields[2]) {
		return pattern{}, false
	}
	name, _, _ := strings.Cut(fields[2], "/")
	pat := compile(fields[2], variables)
	if bucket == "" {
		return pat, true
	}
	// A star in the name of the bucket can also match a slash and the beginning of a key.
	head := compile(name, false)
	return pat, head.match(bucket, nil) || strings.Contains(name, "*") && head.matchPrefix(bucket)
}

// foreignResource reports whether arn names a resource of another service, or something of S3 that
// does not exist here, such as an access point.
func foreignResource(arn string) bool {
	f := splitARN(arn)
	if len(f) != arnFields || f[0] != "arn" || f[1] != "aws" && f[1] != "*" {
		return false
	}
	service, account, name := f[2], f[4], f[5]
	if service != "s3" {
		return isOtherService(service)
	}
	kinds := []string{"access-grants", "accesspoint", "async-request", "job", "storage-lens", "storage-lens-group"}
	kind, _, _ := strings.Cut(name, "/")
	return account != "" && slices.Contains(kinds, kind)
}

// Names reports whether a principal of the policy means the user with this id.
func (p *Policy) Names(id string) bool {
	return p != nil && slices.ContainsFunc(p.statements, func(s statement) bool {
		return slices.Contains(s.principals.ids, id)
	})
}

// Principals returns the ids of the users that the policy names, without duplicates.
func (p *Policy) Principals() []string {
	var ids []string
	for i := range p.statements {
		for _, id := range p.statements[i].principals.ids {
			if isID(id) && !slices.Contains(ids, id) {
				ids = append(ids, id)
			}
		}
	}
	return ids
}
