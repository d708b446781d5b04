package iam

import (
	"context"
	"slices"
	"strings"

	"ostor/gateway/access"
	"ostor/gateway/account"
	"ostor/gateway/policy"
	"ostor/gateway/s3"
	"ostor/internal/iam/entity"
)

// This file decides who may assume a role. A role has no keys of its own: package sts asks here,
// and then makes a temporary key with the rights of the role.
//
//  1. The trust policy must allow each action that the session needs, also sts:TagSession and
//     sts:SetSourceIdentity.
//
//     Why also these: policies decide by the tags of a session, so a caller who chooses tags
//     chooses rights.
//
//  2. The caller's own policies must allow it too. Only a user of the role's account whom the trust
//     policy names personally needs no Allow. Their Deny and their boundary still count.
//
//     Why: trust in a whole account means that this account decides which of its users get the
//     role. Otherwise its least trusted user would have it.
//
//  3. The principal "*" means everybody in the role's account, and no web identity.
//
//     Why: customers share the store. A copied example with "*" must not hand the role to all of
//     them.
//
//  4. For a caller from another account, the trust policy sees neither their name nor their tags.
//
//     Why: any customer can set tags, and a name could be guessed letter by letter from the
//     replies.
//
//  5. A token counts only if its identity provider is in the role's account, and the trust policy
//     names that provider.
//
//     Why: anybody can send a token with any issuer. The gateway must not fetch keys from an
//     address that a stranger has chosen, or believe an issuer that another customer has added.
//
//  6. A claim that the identity provider has left out of a token may have any value. No Allow that
//     depends on it applies, and each such Deny does.
//
//     Why: Entra leaves out the groups of a person who has many. That person would escape the Deny
//     for one of their groups.

// Role is a role that somebody wants to assume.
type Role struct {
	*entity.Entity
	store *account.Tx
	trust *policy.Policy
}

// Role returns a role, nil if there is none or if it or its account is disabled. The caller cannot
// tell these cases apart, so a stranger learns nothing about the roles of an account.
func (s *Service) Role(ctx context.Context, arn entity.ARN) (*Role, error) {
	store, e, err := s.locate(ctx, arn)
	if e == nil || e.Kind != entity.Role || e.Disabled() || store.Root().Disabled() {
		return nil, err
	}
	trust, err := trustOf(e)
	if err != nil {
		return nil, err
	}
	return &Role{e, store, trust}, nil
}

// Refuses checks whether the credential c may assume the role for a session with the attributes a.
// It returns the first action that the session needs and c is not allowed, or "" if c may assume
// the role. condition returns the values of the request's condition keys.
func (r *Role) Refuses(c *s3.Credential, a *Attributes, condition func(string) []string) (action string) {
	for _, action := range append([]string{"sts:AssumeRole"}, a.actions()...) {
		if !r.allows(c, request(action, r.Entity, a.values(r.Entity, condition))) {
			return action
		}
	}
	return ""
}

// allows reports whether both the trust policy and the caller's own policies permit the action of
// q. It applies rules 2 to 4 at the top of this file, and modifies q.
func (r *Role) allows(c *s3.Credential, q *policy.Request) bool {
	sameAccount := entity.ID(c.UserID) == r.Owner
	trust := r.trust
	if !sameAccount {
		// In the caller's policies, an ARN without an account means the caller's own account, so
		// only the role's full ARN may match.
		q.Entity.Accounts = []string{r.Owner.String()}
		// The principal "*" of a trust policy means only the callers in the role's account (rule
		// 3).
		trust = trust.WithoutEverybody()
	}

	// Ask the caller's own policies. Only an unrestricted root user has none, and is allowed.
	ownDecision := policy.Allow
	if c.Identity != nil {
		ownDecision, _ = c.Identity.Decide(q)
	}

	// Ask the trust policy about the caller's user (Member) and account (UserID). BucketCondition
	// hides the caller's name and tags if the role is in another account.
	q.User = entity.ID(c.Member).String()
	q.Owner = entity.ID(c.UserID).String()
	q.Condition = access.Caller{User: entity.ID(c.UserID)}.BucketCondition(r.Owner, q.Condition)
	if ownDecision == policy.Deny || trust.Decide(q) != policy.Allow {
		return false
	}
	if ownDecision == policy.Allow {
		return true
	}

	// The caller's own policies say nothing. That is enough only if the trust policy names the
	// caller personally, so ask it again without the caller's account.
	q.Owner = ""
	return sameAccount && trust.Decide(q) == policy.Allow
}

const assumeWithToken = "sts:AssumeRoleWithWebIdentity"

// IdentityProvider returns the account's identity provider for an issuer, if the trust policy names
// that provider. Otherwise it returns nil (rule 5 at the top of this file).
func (r *Role) IdentityProvider(ctx context.Context, issuer string) (*entity.Entity, error) {
	e, err := r.store.ByName(ctx, entity.IdentityProvider, entity.IssuerName(issuer))
	// Policies see an identity provider as a user who belongs to no account, hence the empty owner.
	isTrusted := func(arn string) bool { return r.trust.Grants(strings.ToLower(arn), "", assumeWithToken) }
	if e == nil || !slices.ContainsFunc(e.ARNs(), isTrusted) {
		return nil, err
	}
	return e, nil
}

// RefusesToken is [Role.Refuses] for a caller with a valid token from an identity provider.
// condition returns the token's claims. withheld names the claims that the provider has left out,
// whose values are unknown.
func (r *Role) RefusesToken(idp *entity.Entity, a *Attributes, condition func(string) []string,
	withheld []string) (action string) {
	// The condition key of a claim is PROVIDER:CLAIM, and the provider's name may end in a slash.
	var unknown []string
	for _, claim := range withheld {
		unknown = append(unknown, entity.Fold(idp.Name+":"+claim), entity.Fold(idp.Name+"/:"+claim))
	}
	trust := r.trust.WithoutEverybody().AssumingWorst(unknown)
	for _, action := range append([]string{assumeWithToken}, a.actions()...) {
		q := request(action, r.Entity, a.values(r.Entity, condition))
		var answers []policy.Decision
		// Ask with each spelling of the provider's ARN, because a Deny counts in any of them.
		for _, arn := range idp.ARNs() {
			q.User = strings.ToLower(arn)
			answers = append(answers, trust.Decide(q))
		}
		if !slices.Contains(answers, policy.Allow) || slices.Contains(answers, policy.Deny) {
			return action
		}
	}
	return ""
}
