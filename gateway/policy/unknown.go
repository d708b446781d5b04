package policy

import "slices"

// AssumingWorst returns a policy for a request in which the values of some condition keys are not
// known. These keys begin with one of the prefixes, which are in lower case. An Allow with a
// condition on such a key is dropped. A Deny loses such conditions, so it applies whatever the
// values are.
func (p *Policy) AssumingWorst(prefixes []string) *Policy {
	out := *p
	out.statements = nil
	for _, s := range p.statements {
		decidable := slices.DeleteFunc(slices.Clone(s.conditions), func(c condition) bool {
			return slices.ContainsFunc(prefixes, c.uses)
		})
		hasNoUnknownKey := len(decidable) == len(s.conditions)
		if s.deny || hasNoUnknownKey {
			s.conditions = decidable
			out.statements = append(out.statements, s)
		}
	}
	return &out
}
