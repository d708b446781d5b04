package policy

import "strings"

// NamesUser reports whether a condition of the policy compares aws:username with this whole name,
// in any case. Patterns do not count.
func (p *Policy) NamesUser(name string) bool { return p != nil && p.usernames[strings.ToLower(name)] }

// noteUsernames records the names that a statement compares aws:username with, for NamesUser.
func (p *Policy) noteUsernames(s *statement) {
	for _, c := range s.conditions {
		if c.key != "aws:username" {
			continue
		}
		for _, o := range c.operands {
			// A pattern with wildcards or variables names no single user.
			if !o.pat.plain {
				continue
			}
			if p.usernames == nil {
				p.usernames = map[string]bool{}
			}
			p.usernames[strings.ToLower(o.pat.literal)] = true
		}
	}
}
