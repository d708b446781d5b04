package sso

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"ostor/gateway/policy"
	"ostor/internal/iam/adminpolicy"
	"ostor/internal/iam/claims"
)

// Rule gives rights in an account to the people whose claims match.
type Rule struct {
	// When maps the name of a claim to patterns with * and ?. The rule matches if each of these
	// claims has a value that matches one of its patterns.
	When    map[string][]string
	Account string // the e-mail address of the account's root user
	Grant
}

// Grant is what a person gets in an account.
type Grant struct {
	Member   string // if not "", the name of the existing user as whom the person signs in
	Groups   []string
	Policies []string // names of managed policies
	OwnKeys  bool     // the person may make application keys, which outlast the session

	// AdminRoles make the person an administrator of the store. They are left out when a pending
	// withdrawal of rights saves its grant to a file. So after a restart, a user with a role never
	// matches that grant, and the withdrawal takes their rights.
	AdminRoles []adminpolicy.Role `json:"-"`
}

// matches reports whether a person's claims can match the rule. If the answer depends on a claim
// that the identity provider has withheld, the result "can" is true, and the result "unknown" names
// that claim.
func (r *Rule) matches(p person, withheld []string) (can bool, unknown string) {
	for claim, patterns := range r.When {
		fits := func(v string) bool {
			return slices.ContainsFunc(patterns, func(pattern string) bool { return policy.Like(pattern, v) })
		}
		// If the provider has withheld an object such as org, it has also withheld the claims in
		// it, such as org.country.
		contains := func(name string) bool { return strings.HasPrefix(claim+".", name+".") }
		switch {
		case slices.ContainsFunc(p.values(claim), fits): // this claim matches
		case slices.ContainsFunc(withheld, contains):
			unknown = claim
		default:
			return false, ""
		}
	}
	return true, unknown
}

// decide returns the account of the first rule that matches, and the combined grants of all
// matching rules for that account. It returns a [Refusal] if no rule matches. It also refuses if it
// cannot tell whether a rule matches, because the identity provider has withheld a claim. Skipping
// such a rule would be unsafe, because its policies may deny something.
func (c *Config) decide(p person) (account string, sum Grant, _ error) {
	withheld := claims.Withheld(p)
	for i := range c.Rules {
		r := &c.Rules[i]
		// The variable "can" says that the rule matches, or might match. In the second case,
		// "unknown" names the withheld claim on which that depends.
		can, unknown := r.matches(p, withheld)
		forOtherAccount := account != "" && !strings.EqualFold(r.Account, account)
		if !can || forOtherAccount {
			continue
		}
		if unknown != "" {
			return "", Grant{}, forbidden("The identity provider has left out your claim %s, which the rules need. "+
				"You may be in too many groups. Ask the operator.", unknown)
		}
		account = cmp.Or(account, r.Account)
		// Add the rule's grant to those of the earlier rules. The first rule that names a user in
		// its field Member decides as whom the person signs in.
		sum = Grant{Member: cmp.Or(sum.Member, r.Member), Groups: union(sum.Groups, r.Groups),
			Policies: union(sum.Policies, r.Policies), OwnKeys: sum.OwnKeys || r.OwnKeys,
			AdminRoles: union(sum.AdminRoles, r.AdminRoles)}
	}
	if account == "" {
		return "", Grant{}, forbidden("The identity provider knows you as %s, but no rule gives you access. "+
			"Ask the operator.", c.nameOf(p))
	}
	return account, sum, nil
}

// accountsExcept returns the accounts that the rules name, except for the given one.
func (c *Config) accountsExcept(account string) (others []string) {
	for i := range c.Rules {
		if !strings.EqualFold(c.Rules[i].Account, account) {
			others = append(others, c.Rules[i].Account)
		}
	}
	return union(others, nil)
}

// usedClaims returns the names of the claims on which a sign-in depends.
func (c *Config) usedClaims() []string {
	names := []string{c.NameClaim}
	for i := range c.Rules {
		names = slices.AppendSeq(names, maps.Keys(c.Rules[i].When))
	}
	// The function union sorts the names and removes duplicates.
	return union(names, nil)
}

// union returns the items of both lists, sorted and without duplicates.
func union[T ~string](a, b []T) []T {
	all := slices.Concat(a, b)
	slices.Sort(all)
	return slices.Compact(all)
}

// shownClaims formats a person's values of the claims that the rules use, for the log.
func (c *Config) shownClaims(p person) string {
	var shown []string
	for _, name := range c.usedClaims() {
		shown = append(shown, fmt.Sprintf("%s=[%.500s]", name, strings.Join(p.values(name), ", ")))
	}
	return strings.Join(shown, " ")
}
