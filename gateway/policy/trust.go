package policy

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
)

// ParseTrust parses and checks the trust policy of a role. It has principals, actions of STS, and
// no resources. In a [Request], the User of a web identity is the ARN of its identity provider.
func ParseTrust(doc []byte) (*Policy, error) {
	p := parser{doc: doc, trust: true, roles: true}
	const noBucket = ""
	return p.parse(noBucket)
}

var trustActions = []string{"sts:AssumeRole", "sts:AssumeRoleWithSAML", "sts:AssumeRoleWithWebIdentity",
	"sts:SetContext", "sts:SetSourceIdentity", "sts:TagSession"}

// trustAction checks an action of a trust policy.
func (p *parser) trustAction(a *node, path string) error {
	for _, action := range trustActions {
		if Like(strings.ToLower(a.s), strings.ToLower(action)) {
			return nil
		}
	}
	return p.at(a, path, "%q is not an action of a trust policy%s", a.s, hint(a.s, trustActions))
}

// trustStatement parses the rest of a statement of a trust policy, after its principals and
// actions.
func (p *parser) trustStatement(n *node, path string, variables bool, s *statement) error {
	for _, name := range [...]string{"Resource", "NotResource", "NotPrincipal"} {
		if v := n.member(name); v != nil {
			return p.at(v, path+"."+name, "a trust policy cannot have this field")
		}
	}
	// A trust policy applies to the role that has it, so the statement covers any entity.
	const variablesInResource = false
	s.addEntity("*", variablesInResource)
	if cond := n.member("Condition"); cond != nil {
		return p.conditions(cond, path+".Condition", variables, s)
	}
	return nil
}

// isTrustKey reports whether a condition key in lower case is valid in a trust policy. It must be a
// parameter of STS, or a claim of a web identity such as id.example.com:email.
func isTrustKey(lower string) bool {
	switch lower {
	case "sts:externalid", "sts:rolesessionname", "sts:durationseconds", "sts:sourceidentity", "sts:transitivetagkeys":
		return true
	}
	colon := strings.LastIndexByte(lower, ':')
	return colon > 0 && providerName.MatchString(lower[:colon])
}

// namedPrincipal is a principal whose ARN has the name of a user or role, and not an id.
type namedPrincipal struct {
	arn    string
	index  int // the index of this principal in principals.ids
	offset int // the position of the ARN in the document
}

// isNamed reports whether s is the ARN of a user or role that has a name instead of an id.
func isNamed(s string) bool {
	rest, ok := strings.CutPrefix(s, "arn:aws:iam::")
	account, resource, _ := strings.Cut(rest, ":")
	kind, name, _ := strings.Cut(resource, "/")
	isUserOrRole := kind == "user" || kind == "role"
	return ok && isUserOrRole && isID(account) && !isID(name)
}

// NamedPrincipals returns the sorted ARNs of the principals that have the name of a user or role.
// Until [Policy.Bind] resolves them, such a user stands for the whole account, and such a role for
// nobody.
func (p *Policy) NamedPrincipals() (arns []string) {
	for i := range p.statements {
		for _, n := range p.statements[i].principals.named {
			arns = append(arns, n.arn)
		}
	}
	slices.Sort(arns)
	return slices.Compact(arns)
}

// MeansAccount reports whether the policy has the named principal arn, and that principal stands
// for its whole account instead of one user.
func (p *Policy) MeansAccount(arn string) bool {
	account, _ := principalID(arn)
	return p != nil && slices.ContainsFunc(p.statements, func(s statement) bool {
		return slices.ContainsFunc(s.principals.named, func(n namedPrincipal) bool {
			return n.arn == arn && s.principals.ids[n.index] == account
		})
	})
}

// Bind returns a copy of the policy in which the principals that are given by name stand for
// certain ids. ids maps the ARN of such a principal to the id of its user or role.
func (p *Policy) Bind(ids map[string]string) *Policy {
	out := *p
	out.statements = slices.Clone(p.statements)
	for i := range out.statements {
		who := &out.statements[i].principals
		who.ids = slices.Clone(who.ids)
		for _, n := range who.named {
			if id := ids[n.arn]; id != "" {
				who.ids[n.index] = id
			}
		}
	}
	return &out
}

// Respell returns doc, the text of the policy, with new ARNs for the principals that are given by
// name. For each such principal it calls spell, whose result replaces the ARN. spell gets the ARN
// and the id that it is bound to. That is the id of an IAM user or an account, or the ARN itself if
// the principal means nobody.
func (p *Policy) Respell(doc []byte, spell func(arn, id string) (string, error)) ([]byte, error) {
	var out []byte
	done := 0 // doc[:done] has been copied to out
	for i := range p.statements {
		who := &p.statements[i].principals
		for _, n := range who.named {
			spelled, err := spell(n.arn, who.ids[n.index])
			if err != nil {
				return nil, err
			}
			if spelled == n.arn {
				continue
			}

			// Decode the old JSON string to find where it ends.
			old := json.NewDecoder(bytes.NewReader(doc[n.offset:]))
			if _, err := old.Token(); err != nil {
				return nil, err
			}
			quoted, _ := json.Marshal(spelled) // cannot fail for a string
			out = append(out, doc[done:n.offset]...)
			out = append(out, quoted...)
			done = n.offset + int(old.InputOffset())
		}
	}
	return append(out, doc[done:]...), nil
}

// WithoutEverybody returns a copy of the policy in which the principal "*" is removed from each
// Allow.
func (p *Policy) WithoutEverybody() *Policy {
	out := *p
	out.statements = slices.Clone(p.statements)
	for i := range out.statements {
		if s := &out.statements[i]; !s.deny {
			s.principals.all = false
		}
	}
	return &out
}
