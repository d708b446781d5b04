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
	MaxBytes = 20 << 10 // S3 allows 20 KB

	// maxQuestionMarks limits the question marks in the whole document, because each can cost
	// another pass over a value of the request.
	maxQuestionMarks = 32

	// maxDepth limits the nesting of JSON values. A valid policy needs 6 levels, for the values of
	// a condition.
	maxDepth = 8
)

// The versions of the policy language. Only the newer one has variables.
const (
	version2008 = "2008-10-17" // the version of a policy that has no Version element
	version2012 = "2012-10-17"
)

// Error is an error in a policy, with its position.
type Error struct {
	Path    string // the faulty element, such as Statement[0].Condition.IpAddress; "" for the whole document
	Line    int    // counted from 1
	Column  int    // in bytes, counted from 1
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
	usernames  map[string]bool // the literal names that conditions compare aws:username with, in lower case
	customer   bool            // the policy comes from ParseCustomer
}

// statement is one statement of a policy. If notPrincipal is set, principals has the values of the
// element NotPrincipal instead of Principal. notAction and notResource work in the same way.
type statement struct {
	number       int    // the position in the document, counted from 1
	sid          string // empty if the statement has no Sid
	deny         bool
	principals   principals
	notPrincipal bool
	actions      []pattern // the patterns of Action or NotAction, in lower case
	notAction    bool
	resources    []pattern       // the patterns of Resource or NotResource, without arn:aws:s3:::
	entities     []entityPattern // the resources that can match an entity of IAM
	notResource  bool
	conditions   []condition
	ofMinIO      bool // the policy was translated from MinIO; see MinIOID
}

// principals are the users and services that a statement names.
type principals struct {
	all bool     // "*": everybody, also anonymous callers
	ids []string // ids of users in 16 hex digits, and services such as logging.s3.amazonaws.com

	named []namedPrincipal // the entries of ids that were written with the name of a user or role
}

// Parse parses and checks the policy of a bucket. Every error is an *Error. Each action must exist,
// each resource must be the bucket or in it, and each action of a Deny must apply to a resource of
// its statement.
func Parse(doc []byte, bucket string) (*Policy, error) {
	p := parser{doc: doc}
	return p.parse(bucket)
}

// ParseWithRoles is like [Parse], but also accepts principals whose ARN gives a role by its name
// instead of its id: see [Policy.NamedPrincipals].
func ParseWithRoles(doc []byte, bucket string) (*Policy, error) {
	p := parser{doc: doc, roles: true}
	return p.parse(bucket)
}

// ParseIdentity parses and checks the policy of a user, a group or a temporary key. It names no
// principals. Its resources may be in any bucket. It may also have actions, resources and keys of
// other services, because such documents are copied from other systems. Of the other services, only
// IAM and STS have an effect.
func ParseIdentity(doc []byte) (*Policy, error) {
	p := parser{doc: doc, identity: true}
	const noBucket = ""
	return p.parse(noBucket)
}

// parse parses p.doc. bucket is the bucket of a bucket policy, and "" for other policies.
func (p *parser) parse(bucket string) (*Policy, error) {
	const noElement = "" // these errors concern the whole document
	doc := p.doc
	if len(doc) > MaxBytes {
		return nil, p.fail(noElement, MaxBytes, "the policy has more than %d bytes", MaxBytes)
	}
	if !utf8.Valid(doc) {
		offset, _, _ := parse.JSONMistake(doc)
		return nil, p.fail(noElement, offset, "the policy is not UTF-8")
	}
	root, err := p.tree()
	if err != nil {
		return nil, err
	}
	if p.questionMarks > maxQuestionMarks {
		return nil, p.fail(noElement, 0, "the policy has more than %d question marks", maxQuestionMarks)
	}
	return p.policy(root, bucket)
}

// policy builds a Policy from the JSON tree of the document.
func (p *parser) policy(root *node, bucket string) (*Policy, error) {
	if root.kind != object {
		return nil, p.at(root, "", "a policy must be a JSON object")
	}
	if err := p.only(root, "", "Version", "Id", "Statement"); err != nil {
		return nil, err
	}
	variables := false // only the newer version of the language has policy variables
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

	// Statement is one object, or an array of them.
	list := root.member("Statement")
	if list == nil {
		return nil, p.at(root, "", "the policy has no Statement")
	}
	items := list.items
	if list.kind == object {
		items = []*node{list}
	}
	if len(items) == 0 { // an empty array, or a value such as a string
		return nil, p.at(list, "Statement", "Statement must be an object, or an array of at least one")
	}

	// out.statements is not allocated in advance. Otherwise a document with thousands of invalid
	// statements "{}" would take far more memory than its text.
	out := &Policy{customer: p.customer}
	sids := map[string]bool{}
	for i, n := range items {
		path := fmt.Sprintf("Statement[%d]", i)
		// The Id MinIOID marks a policy that comes from MinIO.
		s := statement{number: i + 1, ofMinIO: id != nil && id.s == MinIOID}
		if sid := n.member("Sid"); sid != nil {
			if sid.kind != text {
				return nil, p.at(sid, path+".Sid", "Sid must be a string")
			}
			if sids[sid.s] {
				return nil, p.at(sid, path+".Sid", "two statements have the Sid %q", sid.s)
			}
			sids[sid.s] = sid.s != "" // an empty Sid may be repeated
			s.sid = sid.s
		}
		if err := p.statement(n, path, bucket, variables, &s); err != nil {
			return nil, err
		}
		// Record the user names with which the statement compares aws:username.
		out.noteUsernames(&s)
		out.statements = append(out.statements, s)
	}
	return out, nil
}

// statement parses one statement into s. variables says whether the policy's version has variables.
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
	if effect == nil || (effect.s != "Allow" && effect.s != "Deny") {
		return p.at(effect.or(n), path+".Effect", "Effect must be Allow or Deny")
	}
	s.deny = effect.s == "Deny"

	if err := p.statementPrincipals(n, path, s); err != nil {
		return err
	}
	actions, err := p.statementActions(n, path, s)
	if err != nil {
		return err
	}
	// A statement of a trust policy has no resources.
	if p.trust {
		return p.trustStatement(n, path, variables, s)
	}
	resources, err := p.statementResources(n, path, bucket, variables, s)
	if err != nil {
		return err
	}
	if err := p.checkDenyApplies(s, actions, resources, path, bucket); err != nil {
		return err
	}
	if cond := n.member("Condition"); cond != nil {
		return p.conditions(cond, path+".Condition", variables, s)
	}
	return nil
}

// statementActions parses the Action or NotAction of the statement n into s. It returns the JSON
// strings from which s.actions were compiled, in the same order.
func (p *parser) statementActions(n *node, path string, s *statement) ([]*node, error) {
	list, not, err := p.either(n, path, "Action")
	if err != nil {
		return nil, err
	}
	s.notAction = not
	path += "." + notName(not, "Action")
	actions, err := p.strings(list, path)
	if err != nil {
		return nil, err
	}

	// An Allow in a user's policy may have unknown actions of S3, because many manuals recommend
	// such names, for example s3:HeadObject. They grant nothing. But at least one action of the
	// statement must be plausible: a statement with nothing but invented names is a mistake.
	lenient := p.identity && !s.deny && !s.notAction && slices.ContainsFunc(actions, isPlausibleAction)
	for _, a := range actions {
		lower := strings.ToLower(a.s)
		tolerated := lenient && Like("s3:?*", lower)
		if !tolerated {
			if err := p.action(a, path, s); err != nil {
				return nil, err
			}
		}
		const variables = false
		s.actions = append(s.actions, compile(lower, variables))
	}
	return actions, nil
}

// statementResources parses the Resource or NotResource of the statement n into s. It returns the
// JSON strings of all resources, including resources of other services, which s.resources leaves
// out.
func (p *parser) statementResources(n *node, path, bucket string, variables bool, s *statement) ([]*node, error) {
	list, not, err := p.either(n, path, "Resource")
	if err != nil {
		return nil, err
	}
	s.notResource = not
	path += "." + notName(not, "Resource")
	resources, err := p.strings(list, path)
	if err != nil {
		return nil, err
	}

	for _, r := range resources {
		if p.identity {
			s.addEntity(r.s, variables)
		}
		// A resource that cannot match a bucket or an object is an error, unless it is in a user's
		// policy and belongs to another service.
		pat, ok := p.resource(r.s, bucket, variables)
		switch {
		case ok:
			s.resources = append(s.resources, pat)
		case !p.identity:
			return nil, p.at(r, path, "%q is neither the bucket arn:aws:s3:::%s nor an object in it", r.s, bucket)
		case !foreignResource(r.s):
			return nil, p.at(r, path,
				"%q is neither * nor the ARN of a bucket or object, such as arn:aws:s3:::bucket/*", r.s)
		}
	}
	return resources, nil
}

// checkDenyApplies returns an error if s is a Deny with an action that applies to none of its
// resources. Such a Deny protects nothing, so its author must hear about the mistake. The same
// mistake in an Allow is harmless.
func (p *parser) checkDenyApplies(s *statement, actions, resources []*node, path, bucket string) error {
	// The check is skipped for NotAction, NotResource, and resources of other services.
	hasForeignResources := len(s.resources) != len(resources)
	if !s.deny || s.notAction || s.notResource || hasForeignResources {
		return nil
	}
	hasResourceFor := func(action pattern) bool {
		// p.identity says that the policy belongs to an identity, and so is not limited to one
		// bucket.
		if p.identity {
			return appliesAnywhere(action, resources)
		}
		return applies(action, s.resources, bucket)
	}
	for i, a := range actions {
		if isKnownAction(a.s) && !hasResourceFor(s.actions[i]) {
			return p.at(a, path+".Action", "the action %q does not apply to any resource of the statement", a.s)
		}
	}
	return nil
}

// statementPrincipals parses the Principal or NotPrincipal of the statement n into s.
func (p *parser) statementPrincipals(n *node, path string, s *statement) error {
	// A user's policy names no principals. Its statements apply to whoever has the policy.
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

// action returns an error if the statement s may not have the action a.
func (p *parser) action(a *node, path string, s *statement) error {
	lower := strings.ToLower(a.s)
	service, name, _ := strings.Cut(lower, ":")
	matches := func(action string) bool { return Like(lower, strings.ToLower(action)) }
	notAnAction := func() error { return p.at(a, path, "%q is not an action of S3%s", a.s, actionHint(a.s)) }
	switch {
	case p.trust:
		return p.trustAction(a, path)
	case p.customer && service == "sts" && name != "": // a customer's policy may name any action of STS
		return nil
	case isKnownAction(lower):
		return nil
	case service == "s3" && matches(ListBuckets):
		if p.identity {
			return nil
		}
		return p.at(a, path, "%q is not an action on a bucket; put it into the policy of a user", a.s)
	case service == "s3" || name == "":
		return notAnAction()
	}

	// The action belongs to another service, which only the policy of a user may name.
	switch {
	case !p.identity:
		return notAnAction()
	// The prefix of the denied action does not look like another service, so it is probably a
	// misspelling of "s3".
	case s.deny && !isOtherService(service):
		return notAnAction()
	case s.deny && !s.notAction && slices.ContainsFunc(unchecked, matches): // ostor would not enforce this Deny
		return p.at(a, path, "%q is not an action of S3, and policies cannot deny it here", a.s)
	}
	return nil
}

// isPlausibleAction reports whether a name is an action or an operation of S3, or belongs to
// another service.
func isPlausibleAction(a *node) bool {
	lower := strings.ToLower(a.s)
	return !strings.HasPrefix(lower, "s3:") || actionOfOperation[lower] != "" || isKnownAction(lower) ||
		Like(lower, strings.ToLower(ListBuckets))
}

// notName returns the name of an element, such as Action, with Not in front of it if not is set.
func notName(not bool, name string) string {
	if not {
		return "Not" + name
	}
	return name
}

// either returns the member of the statement n that has the given name, such as Action, or its
// negated form, such as NotAction. Exactly one of the two must exist. The boolean result is true
// for the negated form.
func (p *parser) either(n *node, path, name string) (v *node, not bool, err error) {
	plain := n.member(name)
	negated := n.member("Not" + name)
	switch {
	case plain != nil && negated != nil:
		return nil, false, p.at(negated, path, "a statement has %s or Not%s, not both", name, name)
	case plain != nil:
		return plain, false, nil
	case negated != nil:
		return negated, true, nil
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
// The ARN or id of an account at Amazon is accepted. It matches nobody here, so it is not added to
// out.ids.
func (p *parser) principals(n *node, path string, not bool, out *principals) error {
	path += "." + notName(not, "Principal")
	// The only principal that is a plain string is "*", and NotPrincipal cannot have it.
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
		kinds = []string{"AWS", "Federated", "Service"}
	}
	if err := p.only(n, path, kinds...); err != nil {
		return err
	}
	for i, list := range n.items {
		kind := n.names[i]
		values, err := p.strings(list, path+"."+kind)
		if err != nil {
			return err
		}
		for _, v := range values {
			if err := p.principal(v, kind, path+"."+kind, out); err != nil {
				return err
			}
		}
	}
	if not && out.all {
		return p.at(n, path, "NotPrincipal cannot be everybody")
	}
	return nil
}

// principal adds one value of a principal to out. kind is AWS, CanonicalUser, Federated or Service.
func (p *parser) principal(v *node, kind, path string, out *principals) error {
	switch {
	case kind == "Service":
		if !isService(v.s) {
			return p.at(v, path, "%q is not a service, such as logging.s3.amazonaws.com", v.s)
		}
		out.ids = append(out.ids, v.s)
		return nil
	case kind == "Federated":
		provider := strings.ToLower(strings.TrimSuffix(v.s, "/"))
		if !Like("arn:aws:iam::*:oidc-provider/?*", provider) {
			return p.at(v, path, "%q is not the ARN of an OpenID Connect provider", v.s)
		}
		out.ids = append(out.ids, provider)
		return nil
	case kind == "AWS" && v.s == "*":
		out.all = true
		return nil
	case kind == "AWS" && foreignARN(v.s), foreignID(v.s):
		return nil // an account at Amazon matches nobody here
	}

	// The value names a user or a role of this store, by its id or by its name.
	id, hasID := principalID(v.s)
	named := isNamed(v.s)
	// Only ParseWithRoles, which sets p.roles, accepts a role that is given by its name. Such a
	// role has no id until Policy.Bind gives it one.
	mayLackID := named && p.roles
	if !hasID && !mayLackID {
		return p.at(v, path, "%q is not a user: use an id of 16 hex digits or arn:aws:iam::<id>:root", v.s)
	}
	if named {
		// Remember the ARN, its index in out.ids, and its position in the document.
		out.named = append(out.named, namedPrincipal{v.s, len(out.ids), v.offset})
		// Until Policy.Bind resolves the name, a user in a bucket policy stands for the whole
		// account. A role, and a user in a trust policy (p.trust), keep their ARN as the id, which
		// matches nobody.
		if !hasID || p.trust {
			id = v.s
		}
	}
	out.ids = append(out.ids, id)
	return nil
}

// principalID returns the id, in lower case, that a principal means: see [parser.principals] for
// the forms. A user with a name gives the id of the account. ok is false if s has no valid id.
func principalID(s string) (id string, ok bool) {
	if rest, isARN := strings.CutPrefix(s, "arn:aws:iam::"); isARN {
		account, resource, _ := strings.Cut(rest, ":")
		kind, name, hasName := strings.Cut(resource, "/")
		isUser := hasName && kind == "user"
		isUserOrRole := kind == "user" || kind == "role"
		switch {
		case isUserOrRole && isID(account) && isID(name): // arn:aws:iam::<account>:user/<id>
			s = name
		case resource == "root": // arn:aws:iam::<account>:root
			s = account
		case isUser && account != "": // arn:aws:iam::<account>:user/<name>
			s = account
		case isUser: // arn:aws:iam:::user/<id>
			s = name
		default:
			return "", false
		}
	}
	return strings.ToLower(s), isID(s)
}

// isID reports whether s has the form of a user's id.
func isID(s string) bool {
	return len(s) == 16 && strings.Trim(s, "0123456789abcdefABCDEF") == ""
}

// isService reports whether s has the form of the name of an AWS service. ostor need not have that
// service: it then sends no requests, so a statement that names it matches nothing.
func isService(s string) bool {
	name, ok := strings.CutSuffix(strings.TrimSuffix(s, ".cn"), ".amazonaws.com")
	return ok && name != "" && strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789-.") == ""
}

// foreignID reports whether s is the number of an account at Amazon, or its canonical id.
func foreignID(s string) bool {
	const accountDigits, canonicalDigits = 12, 64
	switch len(s) {
	case accountDigits:
		// Trimming leaves nothing if s has only digits.
		return strings.Trim(s, "0123456789") == ""
	case canonicalDigits:
		return strings.Trim(s, "0123456789abcdefABCDEF") == ""
	}
	return false
}

// foreignARN reports whether s is the ARN of a principal in an account of another system, such as
// Amazon: the ARN is well-formed, but its account is not an id of ostor.
func foreignARN(s string) bool {
	rest, ok := strings.CutPrefix(s, "arn:aws:iam::")
	kinds := []string{"user", "role"}
	if !ok {
		rest, ok = strings.CutPrefix(s, "arn:aws:sts::")
		kinds = []string{"assumed-role", "federated-user"}
	}

	// The account must be well-formed, and must not be an id of ostor.
	account, name, _ := strings.Cut(rest, ":")
	const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_."
	if !ok || account == "" || len(account) > 64 || strings.Trim(account, letters) != "" {
		return false
	}
	if _, ours := principalID(account); ours {
		return false
	}

	// The rest must be "root", or have the form KIND/NAME, with one of the kinds above and a name
	// without wildcards.
	if name == "root" {
		return true
	}
	kind, id, _ := strings.Cut(name, "/")
	return slices.Contains(kinds, kind) && id != "" && !strings.ContainsAny(id, "*?")
}

// resource parses "*" or arn:aws:s3:<region>:<account>:bucket[/key], where region and account are
// empty or "*". It reports whether the result can match the bucket or something in it. If bucket is
// "", any bucket will do.
func (p *parser) resource(arn, bucket string, variables bool) (pattern, bool) {
	if arn == "*" {
		// The pattern "*" has no variables to expand.
		return compile("*", false), true
	}
	rest, ok := strings.CutPrefix(arn, "arn:aws:s3:")
	if !ok {
		return pattern{}, false
	}
	fields := strings.SplitN(rest, ":", 3)
	if len(fields) != 3 {
		return pattern{}, false
	}
	region, account, path := fields[0], fields[1], fields[2]
	anyOrNone := []string{"", "*"}
	if !slices.Contains(anyOrNone, region) || !slices.Contains(anyOrNone, account) || path == "" {
		return pattern{}, false
	}
	if variables && !p.knowsVariables(path) {
		return pattern{}, false
	}
	pat := compile(path, variables)

	// In a bucket policy, the part before the first slash must match the name of the bucket.
	if bucket == "" {
		return pat, true
	}

	// Compile the bucket's part without variables, because there is no request that could fill them
	// in.
	name, _, _ := strings.Cut(path, "/")
	namePattern := compile(name, false)
	if namePattern.match(bucket, nil) {
		return pat, true
	}
	// A star in the name of the bucket can also match a slash and the beginning of a key.
	return pat, strings.Contains(name, "*") && namePattern.matchPrefix(bucket)
}

// foreignResource reports whether arn names a resource of another service, or something of S3 that
// does not exist here, such as an access point.
func foreignResource(arn string) bool {
	f := splitARN(arn)
	if len(f) != arnFields || f[0] != "arn" {
		return false
	}
	partition, service, account, name := f[1], f[2], f[4], f[5]
	if partition != "aws" && partition != "*" {
		return false
	}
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
