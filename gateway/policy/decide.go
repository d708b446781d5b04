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
	User     string  // id of the user, 16 lower-case hex digits; name of a service; "" for an anonymous caller
	Owner    string  // of an IAM user: id of their account, whose statements concern them too; "" for others
	Action   string  // such as "s3:GetObject"; case does not matter
	Resource string  // bucket, or bucket/key: an ARN without arn:aws:s3:::
	Entity   *Entity // in place of Resource, for actions of IAM and STS

	// Condition returns the values of a condition key, none when the request does not have it. The
	// key is in lower case, such as "s3:prefix", also the name of a tag at its end. A nil Condition
	// means that the request has no keys.
	Condition func(key string) []string

	// OnlyNamed leaves out the statements that do not spell out the service of the action. Their
	// authors may never have heard of that service.
	OnlyNamed bool

	// Work counts about how many bytes the policies compare; nil = not counted. A million bytes
	// take up to a millisecond.
	Work *atomic.Int64
	work int // of this decision

	denier  *statement // of the last decision, if that was Deny
	twoTags bool       // a variable stood for several tags, whose names differ only in case

	// While a statement is compared: that statement, and Action in lower case.
	statement   *statement
	lowerAction string

	// forS3 is set for a policy that the operator has given to an IAM user. Its author may have
	// thought of S3 alone, so it allows actions of IAM and STS only where it names the service.
	forS3 bool
}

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
	Allow                 // a statement allows it
	Deny                  // a statement denies it; wins over every Allow
)

func (d Decision) String() string { return [...]string{"None", "Allow", "Deny"}[d] }

// Decide evaluates the policy for a request. A nil policy has no statements.
func (p *Policy) Decide(r *Request) Decision {
	r.denier = nil
	if p == nil {
		return None
	}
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
		if (out == Allow && !s.deny) || !s.matches(r, action) {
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

// objectKeys are the beginnings of condition keys whose values may differ between the objects and
// the actions of one request.
var objectKeys = slices.Collect(maps.Keys(actionsOfKey))

// Narrow returns the part of the policy that can matter for the objects of one request. It
// evaluates the principals and all conditions except conditions on [objectKeys]. So requests to the
// result may differ from r only in action, resource and the values of objectKeys.
//
// DeleteObjects needs it: it decides about up to a thousand keys, and conditions may compare long
// headers.
func (p *Policy) Narrow(r *Request) *Policy {
	if p == nil {
		return nil
	}
	out := &Policy{usernames: p.usernames, customer: p.customer}
	for _, s := range p.statements {
		if !s.concerns(r.User, r.Owner) {
			continue
		}
		var open []condition
		holds := true
		for _, c := range s.conditions {
			if slices.ContainsFunc(objectKeys, c.uses) {
				open = append(open, c)
			} else {
				holds = s.holds(&c, r)
				if !holds {
					break
				}
			}
		}
		s.conditions = open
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

// NamesInDeny reports whether a Deny spells an action out. The action is in lower case. Statements
// that were translated from MinIO do not count.
func (p *Policy) NamesInDeny(action string) bool {
	return p != nil && slices.ContainsFunc(p.statements, func(s statement) bool {
		return s.deny && !s.ofMinIO && s.spellsOut(action)
	})
}

// Which names the statement that makes a decision, for example "statement 2 (NoDeletes)". It
// returns "" when there is none.
func (p *Policy) Which(r *Request, d Decision) string {
	if p == nil {
		return ""
	}
	for i := range p.statements {
		s := &p.statements[i]
		if s.deny != (d == Deny) || !s.matches(r, strings.ToLower(r.Action)) {
			continue
		}
		return Statement{s}.String()
	}
	return ""
}

// Statement is a statement of a policy. The zero value is none.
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

// OfCustomer reports whether the policy comes from [ParseCustomer].
func (p *Policy) OfCustomer() bool { return p.customer }

// concerns reports whether the statement is about a user. NotPrincipal excepts an IAM user only if
// it names that user, and not their account.
func (s *statement) concerns(user, owner string) bool {
	if s.notPrincipal {
		return !s.principals.match(user)
	}
	return s.principals.match(user) || s.principals.match(owner)
}

func (s *statement) hasAction(lower string, r *Request) bool {
	return slices.ContainsFunc(s.actions, func(p pattern) bool { return p.match(lower, r) }) != s.notAction
}

func (s *statement) matches(r *Request, action string) bool {
	r.statement = s
	r.lowerAction = action
	defer func() { r.statement = nil }()
	if s.ofMinIO {
		return s.matchesAsAtMinIO(r, action)
	}
	return s.matchesAsWritten(r, action)
}

func (s *statement) matchesAsWritten(r *Request, action string) bool {
	if !s.concerns(r.User, r.Owner) || !s.hasAction(action, r) {
		return false
	}
	if r.OnlyNamed && (s.notAction || !s.namesService(action)) {
		return false
	}
	r.twoTags = false
	if !s.unlessTwoTags(s.hasResource(r) != s.notResource, r) || r.forS3 && !s.deny && !s.namesService(action) {
		return false
	}
	for i := range s.conditions {
		if !s.holds(&s.conditions[i], r) {
			return false
		}
	}
	return true
}

func (s *statement) holds(c *condition, r *Request) bool {
	r.twoTags = false
	return s.unlessTwoTags(c.holds(r, s.deny), r)
}

// unlessTwoTags returns the result of a comparison, unless a variable in it had no clear value.
// Then a Deny matches and an Allow does not.
func (s *statement) unlessTwoTags(result bool, r *Request) bool {
	if r.twoTags {
		return s.deny
	}
	return result
}

func (p *principals) match(user string) bool {
	return p.all || slices.Contains(p.ids, user) // ids never has "", which is an anonymous caller
}

// Public reports whether the policy is public (S3 User Guide, "The meaning of public"). It is when
// it has an Allow for everybody without a condition that limits it to fixed addresses or users.
// When in doubt, Public returns true.
func (p *Policy) Public() bool {
	if p == nil {
		return false
	}
	for i := range p.statements {
		s := &p.statements[i]
		if !s.deny && s.principals.all && !slices.ContainsFunc(s.conditions, fixed) {
			return true
		}
	}
	return false
}

// Larger networks do not count as fixed addresses.
const (
	minIPv4Bits = 8
	minIPv6Bits = 32
)

// fixed reports whether a condition limits a statement to fixed addresses, networks, users,
// organisations or sources of services.
func fixed(c condition) bool {
	if c.ifExists || c.set == forAllValues || c.op.negated {
		return false
	}
	return !slices.ContainsFunc(c.operands, func(o operand) bool { return !o.fixes(c.key) })
}

// literal returns the text of an operand, "" if it has wildcards or variables.
func (o *operand) literal() string {
	if strings.ContainsAny(o.bytes, "*?$") {
		return o.pat.literal
	}
	return o.pat.literal + o.bytes
}

// fixes reports whether only certain callers have this value of a key.
func (o *operand) fixes(key string) bool {
	value := o.literal()
	switch key {
	case "aws:sourceip":
		if o.prefix.Addr().Is6() {
			return o.prefix.Bits() >= minIPv6Bits
		}
		return o.prefix.Bits() >= minIPv4Bits // -1 if the operator does not compare addresses
	case "aws:userid", "aws:principalaccount":
		return value != "" && !strings.EqualFold(value, Anonymous)
	case "aws:username", "aws:principalarn", "aws:principalorgid", "aws:principalservicename",
		"aws:principalservicenameslist", "aws:sourceaccount", "aws:sourcearn", "aws:sourceorgid", "aws:sourceowner",
		"aws:sourcevpc", "aws:sourcevpcarn", "aws:sourcevpce", "aws:vpceaccount", "aws:vpceorgid",
		"s3:dataaccesspointaccount":
		return value != ""
	case "aws:principalorgpaths", "aws:sourceorgpaths", "aws:vpceorgpaths": // the organisation is enough
		return strings.Contains(o.fixedStart(), "/")
	case "s3:dataaccesspointarn": // the account is enough
		return strings.Count(o.fixedStart(), ":") >= arnFields-1
	}
	return false
}

// fixedStart returns the text of a value before its first wildcard or variable.
func (o *operand) fixedStart() string {
	if parts := o.pat.parts; len(parts) > 0 && parts[0].kind == partText {
		return parts[0].text
	}
	return o.bytes[:strings.IndexAny(o.bytes+"*", "*?$")]
}
