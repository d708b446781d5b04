package sts

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"ostor/gateway/account"
	"ostor/gateway/policy"
	"ostor/gateway/s3"
	"ostor/gateway/webidentity"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/iam"
	"ostor/internal/observe/logkey"
)

// These are the default and the longest lifetime of the keys from AssumeRole.
const (
	roleDuration    = time.Hour
	maxRoleDuration = iam.MaxRoleSeconds * time.Second
)

// assumeRole makes temporary keys of a role, or of a user who trusts the caller. If the request has
// no RoleArn, or only a dummy one as MinIO's clients send it, the keys belong to the caller.
func (c *call) assumeRole() error {
	a, err := c.attributes()
	if err != nil {
		return err
	}
	if arn, ok := c.namedRole(); ok {
		return c.assumeNamedRole(arn, &a)
	}

	// The request names no role from CreateRole. So "role" is the id of a user: the caller, or the
	// user whose id is in RoleArn.
	role := c.self
	arn := c.Form.Get("RoleArn")
	if arn != "" && arn != c.ARN {
		if isDummyRole(arn) {
			return c.assumeDummyRole(&a)
		}
		role, err = roleOf(arn)
		if err != nil {
			return err
		}
	}
	if role != c.self {
		if err := c.checkTrust(role); err != nil {
			return err
		}
	}
	return c.replyRole(account.NewSession{User: role}, &a)
}

// assumeDummyRole answers a request whose RoleArn names no real role (see [isDummyRole]) with
// temporary keys of the caller. It reads the parameter Policy in MinIO's language.
func (c *call) assumeDummyRole(a *iam.Attributes) error {
	c.ofMinIO = true
	return c.replyRole(account.NewSession{User: c.self}, a)
}

// checkTrust returns AccessDenied unless the user with the id role trusts the caller, and the
// caller's own account does not deny them sts:AssumeRole. A missing user gives the same error.
func (c *call) checkTrust(role cluster.UserID) error {
	u, err := c.Accounts.Describe(c.ctx, role)
	if err != nil && fault.KindOf(err) != fault.NotFound {
		return err
	}
	// The request serves only to find out whether a policy of the caller denies the action.
	q := policy.Request{Action: "sts:AssumeRole", Condition: c.roleValues, Entity: &policy.Entity{
		Accounts:  []string{cmp.Or(u.Owner, role).String()},
		Resources: []string{"role/" + role.String(), "user/" + role.String()}}}
	for _, t := range u.Trusts {
		if t.User == c.self.String() && !c.Caller.Identity.CustomerDenies(&q) {
			return nil
		}
	}
	return s3.ErrAccessDenied.With("User " + role.String() + " does not exist or does not trust you.")
}

// assumeRoleWithWebIdentity makes temporary keys for the bearer of an OpenID Connect token. The
// keys belong to a named role, or to a user who trusts the token's issuer and claims.
func (c *call) assumeRoleWithWebIdentity() error {
	ctx := c.ctx
	token := strings.TrimSpace(c.Form.Get("WebIdentityToken")) // SDKs send a whole file, with its final newline
	if arn, ok := c.namedRole(); ok {
		return c.assumeNamedRoleWithToken(arn, token)
	}
	role, err := roleOf(c.Form.Get("RoleArn"))
	if err != nil {
		return err
	}
	issuer, err := webidentity.Issuer(token)
	if err != nil {
		return errToken.With(iam.Sentence(err))
	}

	// The variable "role" is the id of a user. Try each trust of that user that names the token's
	// issuer. If no trust accepts the token, the caller gets the error in "refused".
	refused := errNoRole
	u, err := c.Accounts.Describe(ctx, role)
	if err != nil && fault.KindOf(err) != fault.NotFound {
		return err
	}
	for _, t := range u.Trusts {
		if !webidentity.SameIssuer(t.Issuer, issuer) {
			continue
		}
		claims, err := c.Verifier.Verify(ctx, token, t.Issuer, t.Audience)
		if kind := fault.KindOf(err); kind == fault.Busy || kind == fault.Unavailable {
			return tokenError(err)
		}
		// Only the log gets the details, because they may quote the identity provider.
		if err != nil {
			c.Log.Debug("a web identity was refused", "issuer", issuer, logkey.Error, fmt.Sprintf("%.256s", err))
			refused = tokenError(err)
			continue
		}
		// The claims aud and azp say which client a token is for. Compare them with the trust's
		// audience, unless the trust has its own patterns for them, which hasClaims checks below.
		namesClients := t.Claims["aud"] != "" || t.Claims["azp"] != ""
		if !namesClients && !webidentity.IsFor(token, t.Audience) {
			refused = tokenError(webidentity.ErrAudience)
			continue
		}
		if !hasClaims(claims, t.Claims) {
			continue
		}
		a, err := tokenAttributes(claims)
		if err != nil {
			return err
		}
		subject, _ := claims["sub"].(string)
		return c.replyRole(account.NewSession{User: role,
			Web: s3.WebIdentity{Issuer: t.Issuer, Subject: subject, Audience: t.Audience}}, &a)
	}
	return refused
}

// tokenError returns the reply to a token that is not valid, or that can't be checked.
func tokenError(err error) *s3.Error {
	switch {
	case fault.KindOf(err) == fault.Busy:
		return s3.ErrSlowDown.With("Too many requests are waiting for the identity provider. Try again later.")
	case fault.KindOf(err) == fault.Unavailable:
		return errIssuer.With("The identity provider does not answer. Try again.")
	case errors.Is(err, webidentity.ErrExpired):
		return errExpired
	case errors.Is(err, webidentity.ErrAudience):
		return errToken.With("The token is for another audience: the role does not trust its azp, or without " +
			"that claim, its aud.")
	}
	return errToken.With("The token has a wrong signature, or is not valid yet.")
}

// replyRole makes temporary keys of a user, and sends them as AssumeRole does. It refuses session
// tags and a source identity, because a user has no trust policy that could allow them.
func (c *call) replyRole(n account.NewSession, a *iam.Attributes) error {
	if !a.IsZero() {
		return invalid("Session tags and a source identity need the RoleArn of a role from CreateRole, whose " +
			"trust policy allows sts:TagSession or sts:SetSourceIdentity.")
	}
	return c.replyRoleAs(n, sessionARN(n.User, n.User.String(), c.Form.Get("RoleSessionName")), maxRoleDuration)
}

// replyRoleAs makes temporary keys that last at most longest, and replies with them and with the
// session's ARN.
func (c *call) replyRoleAs(n account.NewSession, arn string, longest time.Duration) error {
	name := c.Form.Get("RoleSessionName")
	const alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+=,.@-_"
	// Trim leaves something only if the name has a character outside the alphabet.
	if len(name) > maxSessionName || strings.Trim(name, alphabet) != "" {
		return invalid("RoleSessionName must have up to 64 letters, digits or characters of +=,.@-_")
	}
	keys, err := c.newSession(n, roleDuration, longest)
	if err != nil {
		return err
	}

	// The reply for a web identity has more fields.
	role := assumedRole{arn, n.User.String() + ":" + name}
	if n.Web.Issuer == "" {
		return c.reply(struct {
			AssumedRoleUser assumedRole
			Credentials     credentials
			SourceIdentity  string `xml:",omitempty"`
		}{role, *keys, n.SourceIdentity})
	}
	return c.reply(struct {
		AssumedRoleUser             assumedRole
		Credentials                 credentials
		SubjectFromWebIdentityToken string
		Provider, Audience          string
		SourceIdentity              string `xml:",omitempty"`
	}{role, *keys, n.Web.Subject, n.Web.Issuer, n.Web.Audience, n.SourceIdentity})
}

// roleOf returns the id of the user in an ARN that ends with role/ID or user/ID.
func roleOf(arn string) (cluster.UserID, error) {
	if rest, ok := strings.CutPrefix(arn, "arn:aws:iam::"); ok {
		// Skip the account, and take the rest apart. An id is written as 16 hex digits.
		_, name, _ := strings.Cut(rest, ":")
		kind, user, _ := strings.Cut(name, "/")
		id, err := cluster.ParseID(user)
		isID := err == nil && id != 0 && len(user) == 16
		isRoleOrUser := kind == "role" || kind == "user"
		if isID && isRoleOrUser {
			return cluster.UserID(id), nil
		}
	}
	return 0, invalid("RoleArn must be arn:aws:iam::OWNER:role/NAME, with the id of an account, and the name of a " +
		"role or the id of a user. AssumeRole without RoleArn makes temporary keys of your own.")
}
