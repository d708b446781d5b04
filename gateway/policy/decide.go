package policy

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
)

// Request has the facts of one decision. Decide does not keep it.
type Request struct {
	// User is the caller: the id of a user in 16 lower-case hex digits, or the name of a service.
	// It is empty for an anonymous caller.
	User string

	// Owner is the id of the caller's account if the caller is an IAM user, and otherwise empty.
	// Statements that name the account also apply to its IAM users.
	Owner string

	Action   string  // such as "s3:GetObject"; case does not matter
	Resource string  // bucket, or bucket/key: an ARN without arn:aws:s3:::
	Entity   *Entity // what an action of IAM or STS works on; it replaces Resource

	// Condition returns the values of a condition key, or no values if the request does not have
	// the key. The whole key is in lower case, such as "s3:prefix", including the name of a tag at
	// its end. A nil Condition means that the request has no keys.
	Condition func(key string) []string

	// OnlyNamed makes the evaluation skip statements that do not name the service of the action:
	// "iam:*" names it, but "*" and NotAction do not. It is for services that the author of such a
	// statement may not have thought of.
	OnlyNamed bool

	// Work, if not nil, counts the cost of decisions. Decide adds roughly the number of bytes that
	// the policies compare. A million bytes take up to a millisecond.
	Work *atomic.Int64
	work int // the work of the current decision, which Decide adds to Work at its end

	denier       *statement // the statement that caused the last decision, if that was Deny
	ambiguousTag bool       // a variable stood for several tags, whose names differ only in case

	// These two fields are set while a statement is evaluated. lowerAction is Action in lower case.
	statement   *statement
	lowerAction string

	// forS3 is set while a policy is evaluated that the operator has given to an IAM user. The
	// operator may have thought of S3 alone, so such a policy allows actions of IAM and STS only in
	// statements that name the service.
	forS3 bool
}

// values returns the values of a condition key, as the current statement sees them.
func (r *Request) values(key string) []string {
	if r.Condition == nil {
		return nil
	}
	if r.statement != nil {
		key = r.statement.askedKey(r.lowerAction, key)
	}
	return r.Condition(key)
}

// Anonymous is the value of aws:userid and aws:PrincipalAccount in requests without a signature.
const Anonymous = "anonymous"

// Decision is the answer of a policy.
type Decision uint8

// The decisions.
const (
	None  Decision = iota // no statement matches
	Allow                 // a statement allows the request
	Deny                  // a statement denies the request; wins over every Allow
)

func (d Decision) String() string { return [...]string{"None", "Allow", "Deny"}[d] }

// Decide evaluates the policy for a request. A nil policy has no statements.
func (p *Policy) Decide(r *Request) Decision {
	// r.denier will be the statement that denies the request, if one does.
	r.denier = nil
	if p == nil {
		return None
	}
	// At the end, add the work of this evaluation, r.work, to the caller's total in r.Work.
	if r.Work != nil {
		defer func() {
			r.Work.Add(int64(r.work))
			r.work = 0
		}()
	}
	out := None
	action := strings.ToLower(r.Action)
	for i := range p.statements {
		s := &p.statements[i]
		if out == Allow && !s.deny {
			continue // only a Deny can still change the result
		}
		if !s.matches(r, action) {
			continue
		}
		if s.deny {
			r.denier = s
			return Deny
		}
		out = Allow
	}
	return out
}

// objectKeys are the condition keys whose values may differ between the objects, or between the
// actions, of one request. For a key with the name of a tag, the list has the part before that
// name.
var objectKeys = slices.Collect(maps.Keys(actionsOfKey))

// Narrow returns a smaller policy for a request that needs many decisions. It evaluates in advance
// the principals, and all conditions that use none of the [objectKeys]. So the result is valid only
// for requests that differ from r in nothing but action, resource and the values of objectKeys.
//
// DeleteObjects needs Narrow: it makes a decision for each of up to a thousand objects, and
// conditions may compare long headers.
func (p *Policy) Narrow(r *Request) *Policy {
	if p == nil {
		return nil
	}
	out := &Policy{usernames: p.usernames, customer: p.customer}
	for _, s := range p.statements {
		if !s.concerns(r.User, r.Owner) {
			continue
		}
		// Keep the conditions that depend on the object, and evaluate the others. If an evaluated
		// condition fails, the statement can never match, so it is dropped.
		var undecided []condition
		holds := true
		for _, c := range s.conditions {
			if slices.ContainsFunc(objectKeys, c.uses) {
				undecided = append(undecided, c)
				continue
			}
			if !s.holds(&c, r) {
				holds = false
				break
			}
		}
		s.conditions = undecided
		if holds {
			out.statements = append(out.statements, s)
		}
	}
	return out
}

// Grants reports whether the policy can allow a user an action on some resource, under some
// conditions. User and owner mean the same as in a [Request].
func (p *Policy) Grants(user, owner, action string) bool {
	return slices.ContainsFunc(p.statements, func(s statement) bool {
		return !s.deny && s.concerns(user, owner) && s.hasAction(strings.ToLower(action), nil)
	})
}

// NamesInDeny reports whether a Deny names an action without a wildcard. The action is in lower
// case. Statements that were translated from MinIO do not count.
func (p *Policy) NamesInDeny(action string) bool {
	return p != nil && slices.ContainsFunc(p.statements, func(s statement) bool {
		return s.deny && !s.ofMinIO && s.spellsOut(action)
	})
}

// Which returns the name of the first statement with the effect d that matches r, for example
// "statement 2 (NoDeletes)". It returns "" when there is none.
func (p *Policy) Which(r *Request, d Decision) string {
	if p == nil {
		return ""
	}
	for i := range p.statements {
		s := &p.statements[i]
		hasEffect := s.deny == (d == Deny)
		if !hasEffect || !s.matches(r, strings.ToLower(r.Action)) {
			continue
		}
		return Statement{s}.String()
	}
	return ""
}

// Statement refers to a statement of a policy. The zero value refers to no statement.
type Statement struct{ s *statement }

// Denier returns the statement that made [Policy.Decide] deny the request, if it did.
func (r *Request) Denier() Statement { return Statement{r.denier} }

// IsZero reports whether there is no statement.
func (s Statement) IsZero() bool { return s.s == nil }

// String names the statement as [Policy.Which] does.
func (s Statement) String() string {
	switch {
	case s.s == nil:
		return ""
	case s.s.sid == "":
		return "statement " + strconv.Itoa(s.s.number)
	}
	return "statement " + strconv.Itoa(s.s.number) + " (" + s.s.sid + ")"
}

// OfCustomer reports whether a customer has written the policy, that is, whether it comes from
// [ParseCustomer].
func (p *Policy) OfCustomer() bool { return p.customer }

// concerns reports whether the statement's principals include a user, either directly or through
// owner, the user's account. NotPrincipal exempts an IAM user only if it names that user: naming
// the account is not enough.
func (s *statement) concerns(user, owner string) bool {
	if s.notPrincipal {
		return !s.principals.match(user)
	}
	return s.principals.match(user) || s.principals.match(owner)
}

// hasAction reports whether the statement's Action or NotAction covers an action in lower case. r
// is only used to count the work, and may be nil.
func (s *statement) hasAction(lower string, r *Request) bool {
	return slices.ContainsFunc(s.actions, func(p pattern) bool { return p.match(lower, r) }) != s.notAction
}

// matches reports whether the statement applies to a request. action is r.Action in lower case.
func (s *statement) matches(r *Request, action string) bool {
	// While the statement is evaluated, r.values needs to know it and the action.
	r.statement = s
	r.lowerAction = action
	defer func() { r.statement = nil }()
	if s.ofMinIO {
		return s.matchesAsAtMinIO(r, action)
	}
	return s.matchesAsWritten(r, action)
}

// matchesAsWritten is like matches, without the special rules for policies from MinIO.
func (s *statement) matchesAsWritten(r *Request, action string) bool {
	if !s.concerns(r.User, r.Owner) || !s.hasAction(action, r) {
		return false
	}
	// With r.OnlyNamed, a statement counts only if it names the action's service, as "iam:*" does,
	// but "*" and NotAction do not.
	if r.OnlyNamed {
		if s.notAction || !s.namesService(action) {
			return false
		}
	}
	// Matching the resources sets ambiguousTag if a variable stands for several tags. In that case,
	// a Deny counts as matching, and an Allow does not.
	r.ambiguousTag = false
	coversResource := s.hasResource(r) != s.notResource
	if !s.unlessAmbiguous(coversResource, r) {
		return false
	}
	// r.forS3 marks a policy that the operator has given to an IAM user. Such a policy allows an
	// action of IAM or STS only if the statement names the service.
	if r.forS3 && !s.deny && !s.namesService(action) {
		return false
	}
	for i := range s.conditions {
		if !s.holds(&s.conditions[i], r) {
			return false
		}
	}
	return true
}

// holds evaluates one condition of the statement. If a variable in the condition stands for several
// tags, the condition holds in a Deny, and fails in an Allow.
func (s *statement) holds(c *condition, r *Request) bool {
	r.ambiguousTag = false
	return s.unlessAmbiguous(c.holds(r, s.deny), r)
}

// unlessAmbiguous returns the result of a comparison, unless a variable in that comparison stood
// for several tags. In that case it takes the safe side: a Deny matches, and an Allow does not.
func (s *statement) unlessAmbiguous(result bool, r *Request) bool {
	if r.ambiguousTag {
		return s.deny
	}
	return result
}

func (p *principals) match(user string) bool {
	return p.all || slices.Contains(p.ids, user) // an anonymous caller is "", which ids never has
}

// Public reports whether the policy is public (S3 User Guide, "The meaning of public"). A public
// policy has an Allow for everybody, with no condition that limits that Allow to fixed addresses or
// users. When in doubt, Public returns true.
func (p *Policy) Public() bool {
	if p == nil {
		return false
	}
	for i := range p.statements {
		s := &p.statements[i]
		if !s.deny && s.principals.all && !slices.ContainsFunc(s.conditions, limitsCallers) {
			return true
		}
	}
	return false
}

// A network with a shorter prefix than these is too large to keep a policy from being public.
const (
	minIPv4Bits = 8
	minIPv6Bits = 32
)

// limitsCallers reports whether a condition limits a statement to fixed addresses, networks, users,
// organisations or sources of services.
func limitsCallers(c condition) bool {
	// With IfExists, ForAllValues or a negated operator, a request without the key can match.
	if c.ifExists || c.set == forAllValues || c.op.negated {
		return false
	}
	// A request needs to match only one operand, so every operand must limit the callers.
	return !slices.ContainsFunc(c.operands, func(o operand) bool { return !o.limitsCallers(c.key) })
}

// literal returns the text of an operand, or "" if it has wildcards or variables. String operators
// keep the text in o.pat, and Arn operators in o.bytes. The other field is empty.
func (o *operand) literal() string {
	if strings.ContainsAny(o.bytes, "*?$") {
		return o.pat.literal // returns "": o.bytes has a wildcard or a variable
	}
	return o.pat.literal + o.bytes
}

// limitsCallers reports whether only certain callers can make a condition key match the operand.
func (o *operand) limitsCallers(key string) bool {
	value := o.literal()
	switch key {
	case "aws:sourceip":
		// A network limits the callers only if it is small enough, that is, if its prefix is long
		// enough.
		if o.prefix.Addr().Is6() {
			return o.prefix.Bits() >= minIPv6Bits
		}
		return o.prefix.Bits() >= minIPv4Bits // Bits is -1 if the operator does not compare addresses
	case "aws:userid", "aws:principalaccount":
		return value != "" && !strings.EqualFold(value, Anonymous)
	case "aws:username", "aws:principalarn", "aws:principalorgid", "aws:principalservicename",
		"aws:principalservicenameslist", "aws:sourceaccount", "aws:sourcearn", "aws:sourceorgid", "aws:sourceowner",
		"aws:sourcevpc", "aws:sourcevpcarn", "aws:sourcevpce", "aws:vpceaccount", "aws:vpceorgid",
		"s3:dataaccesspointaccount":
		return value != ""
	case "aws:principalorgpaths", "aws:sourceorgpaths", "aws:vpceorgpaths":
		// Wildcards may follow once the organisation, before the first slash, is fixed.
		return strings.Contains(o.fixedStart(), "/")
	case "s3:dataaccesspointarn":
		// Wildcards may follow once the account in the ARN is fixed.
		return strings.Count(o.fixedStart(), ":") >= arnFields-1
	}
	return false
}

// fixedStart returns the text of a value before its first wildcard or variable.
func (o *operand) fixedStart() string {
	if parts := o.pat.parts; len(parts) > 0 && parts[0].kind == partText {
		return parts[0].text
	}
	// An ARN is kept as text. The appended star makes sure that the search finds an end.
	return o.bytes[:strings.IndexAny(o.bytes+"*", "*?$")]
}
