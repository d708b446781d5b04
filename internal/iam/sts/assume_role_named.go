package sts

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"ostor/gateway/account"
	"ostor/gateway/policy"
	"ostor/gateway/s3"
	"ostor/gateway/webidentity"
	"ostor/internal/iam"
	"ostor/internal/iam/claims"
	"ostor/internal/iam/entity"
)

// This file handles the roles of customers, which have names and trust policies. assume_role.go
// handles users to whom the operator has given trusts, and whose RoleArn has their id.

// errNoRole is the same for a missing role and for a role that does not trust the caller, so that
// strangers cannot find out the names of roles.
var errNoRole = s3.ErrAccessDenied.With("The role does not exist or does not trust this identity.")

// namedRole parses the parameter RoleArn, and reports whether it has the form of a named role in an
// account of this store.
func (c *call) namedRole() (entity.ARN, bool) {
	text := c.Form.Get("RoleArn")
	arn, ok := entity.ParseARN(text, c.account)
	// Documentation has ARNs with account numbers such as 123456789012. Look for such a role in the
	// caller's own account.
	if isDummyRole(text) {
		arn.Owner = c.account
	}
	isRole := ok && arn.Kind == entity.Role && iam.CheckName(arn.Kind, arn.Name) == nil
	// With the owner 0, the ARN names no account of this store.
	return arn, isRole && arn.Owner != 0 && c.IAM != nil
}

// isDummyRole reports whether a RoleArn is there only because SDKs demand one. MinIO ignores the
// parameter, and its manual has arn:xxx:xxx:xxx:xxxx. An ARN that looks like a real role is no
// dummy, because a typing mistake must not give keys with all rights of the caller.
func isDummyRole(arn string) bool {
	// An ARN with the id of a user is real, whatever account it names.
	if _, err := roleOf(arn); err == nil {
		return false
	}
	for _, dummy := range [...]string{"arn:minio:*", "arn:aws:iam::000000000000:*", "arn:aws:iam::123456789012:*"} {
		if policy.Like(dummy, arn) {
			return true
		}
	}
	// Any other ARN is a dummy if it mentions neither IAM nor a role.
	return strings.HasPrefix(arn, "arn:") && !strings.Contains(arn, ":iam:") && !strings.Contains(arn, "role/")
}

// assumeNamedRole makes temporary keys of a role from CreateRole, if the caller may assume it. If
// the role does not exist and its ARN is only a dummy, the keys belong to the caller.
func (c *call) assumeNamedRole(arn entity.ARN, a *iam.Attributes) error {
	if err := a.Check(); err != nil {
		return invalid(iam.Sentence(err))
	}
	role, err := c.IAM.Role(c.ctx, arn)
	if err != nil {
		return err
	}
	if role == nil && isDummyRole(c.Form.Get("RoleArn")) {
		return c.assumeDummyRole(a)
	}
	if role == nil {
		return errNoRole
	}
	if action := role.Refuses(c.Caller, a, c.roleValues); action != "" {
		return errRoleAction(action)
	}
	return c.replyNamedRole(role, s3.WebIdentity{}, a)
}

// errRoleAction returns the error for an action that a role has refused. It names the action only
// if the caller may assume the role itself, so that others do not learn that the role exists.
func errRoleAction(action string) *s3.Error {
	if strings.HasPrefix(action, "sts:AssumeRole") {
		return errNoRole
	}
	return s3.ErrAccessDenied.With("You are not authorized to perform " + action + " on this role.")
}

// roleValues returns the values of a condition key in a request to assume a role. Three keys of the
// service sts come from the request's parameters, and are missing if the parameter is empty.
func (c *call) roleValues(key string) []string {
	for _, name := range [...]string{"ExternalId", "RoleSessionName", "DurationSeconds"} {
		if strings.EqualFold(key, "sts:"+name) {
			return slices.DeleteFunc([]string{c.Form.Get(name)}, func(v string) bool { return v == "" })
		}
	}
	return c.Condition(key)
}

// assumeNamedRoleWithToken makes temporary keys of a role from CreateRole, if its trust policy
// accepts an OpenID Connect token.
func (c *call) assumeNamedRoleWithToken(arn entity.ARN, token string) error {
	ctx := c.ctx
	issuer, err := webidentity.Issuer(token)
	if err != nil {
		return errToken.With(iam.Sentence(err))
	}
	role, err := c.IAM.Role(ctx, arn)
	if role == nil {
		return cmp.Or[error](err, errNoRole)
	}
	idp, err := role.IdentityProvider(ctx, issuer)
	if idp == nil {
		return cmp.Or[error](err, errNoRole)
	}

	// Only an identity provider that the operator has made may have a private address.
	verifier := c.GuardedVerifier
	if idp.Issuer.Local {
		verifier = c.Verifier
	}

	// Try each of the provider's client ids that the token is for.
	refused := tokenError(webidentity.ErrAudience)
	for _, audience := range idp.Issuer.Audiences {
		if !webidentity.IsFor(token, audience) {
			continue
		}
		tokenClaims, err := verifier.Verify(ctx, token, idp.Issuer.URL, audience)
		if err != nil {
			return tokenError(err)
		}
		a, err := tokenAttributes(tokenClaims)
		if err != nil {
			return err
		}
		// As at Amazon, policies see the token's original audience as the claim oaud, and the
		// matching client id as aud.
		tokenClaims["oaud"] = tokenClaims["aud"]
		tokenClaims["aud"] = audience
		withheld := claims.Withheld(tokenClaims)
		values := func(key string) []string { return c.tokenValues(key, idp, tokenClaims) }
		// RefusesToken returns the action that the trust policy refuses, or "" if it refuses none.
		action := role.RefusesToken(idp, &a, values, withheld)
		if action == "" {
			subject, _ := tokenClaims["sub"].(string)
			return c.replyNamedRole(role, s3.WebIdentity{Issuer: idp.Issuer.URL, Subject: subject,
				Audience: audience}, &a)
		}
		refused = errRoleAction(action)
		if len(withheld) > 0 {
			refused = refused.With(fmt.Sprintf("%s The provider has left these claims out of the token: %.200s.",
				refused.Message, strings.Join(withheld, ", ")))
		}
	}
	return refused
}

// tokenValues is like [call.roleValues], but also has the claims of a token, under keys such as
// example.com:sub.
func (c *call) tokenValues(key string, idp *entity.Entity, token map[string]any) []string {
	// The provider's name in the key may end in a slash.
	name, ok := strings.CutPrefix(strings.Replace(key, "/:", ":", 1), entity.Fold(idp.Name)+":")
	if !ok {
		return c.roleValues(key)
	}
	// Condition keys are in lower case, so find the claim in any letter case. If the token has
	// several spellings, the one in lower case wins, because it sorts last.
	for _, spelled := range slices.Sorted(maps.Keys(token)) {
		if entity.Fold(spelled) == entity.Fold(name) {
			name = spelled
		}
	}
	return claims.Texts(claims.Value(token, name))
}

// replyNamedRole makes temporary keys of a role from CreateRole, and replies with them. web is zero
// unless the caller has sent a token.
func (c *call) replyNamedRole(role *iam.Role, web s3.WebIdentity, a *iam.Attributes) error {
	n := account.NewSession{User: role.ID, Web: web, Name: c.Form.Get("RoleSessionName"), Tags: a.Tags,
		SourceIdentity: a.SourceIdentity}
	longest := time.Duration(role.Trust.Seconds) * time.Second
	return c.replyRoleAs(n, sessionARN(role.Owner, role.Name, n.Name), longest)
}

func sessionARN(owner entity.ID, role, session string) string {
	return "arn:aws:sts::" + owner.String() + ":assumed-role/" + role + "/" + session
}
