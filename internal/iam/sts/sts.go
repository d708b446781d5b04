// Package sts is the Security Token Service: AssumeRole, AssumeRoleWithWebIdentity, GetSessionToken
// and GetCallerIdentity. It gets the parameters of a request as a parsed form, and handles neither
// HTTP nor signatures. Package iam decides whom a role trusts, and package account makes the keys.
// Package sts has no goroutines and no locks.
//
// # Rules
//
//  1. Temporary keys cannot get other temporary keys. Otherwise a leaked key could renew itself for
//     ever.
//  2. No parameter is ignored (form.go). A misspelled Policy would give keys with all rights.
//  3. A RoleArn that looks real never falls back to the caller's own rights (isDummyRole). A typing
//     mistake would give keys with more rights than the role has.
//  4. A role that does not exist and a role that does not trust the caller get the same reply.
//     Otherwise strangers could find out the names of roles.
package sts

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"time"

	"ostor/gateway/account"
	"ostor/gateway/policy"
	"ostor/gateway/s3"
	"ostor/gateway/webidentity"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/iam"
	"ostor/internal/iam/miniopolicy"
)

// Namespace is the XML namespace of replies.
const Namespace = "https://sts.amazonaws.com/doc/2011-06-15/"

// Service answers the actions of the Security Token Service. It is safe for concurrent use.
type Service struct {
	Accounts Accounts
	IAM      *iam.Service // nil if there are no named roles

	// Verifier checks tokens of the identity providers that the operator names. GuardedVerifier is
	// for providers that customers name, whose addresses must not lead into the operator's network.
	Verifier, GuardedVerifier *webidentity.Verifier
	Log                       *slog.Logger
}

// Accounts is the part of account.Accounts that a Service uses.
type Accounts interface {
	Describe(ctx context.Context, id cluster.UserID) (account.User, error)
	CreateSession(ctx context.Context, n account.NewSession) (account.Temporary, error)
}

// Request is a request to the Security Token Service, with its parameters in Form. The gateway has
// verified its signature. Only an action for which [HasToken] is true may come without a signature.
type Request struct {
	Form      url.Values
	Caller    *s3.Credential // nil only if [HasToken] is true for the action
	ARN       string         // the caller's ARN
	Condition func(key string) []string
}

// HasToken reports whether an action needs no signature, because a token says who the caller is.
func HasToken(action string) bool { return action == "AssumeRoleWithWebIdentity" }

// MakesKeys reports whether an action may make keys. Such an action must be refused if the caller's
// credential is stale, which means that it comes from a cache and could not be checked again.
func MakesKeys(action string) bool { return action != "GetCallerIdentity" }

// Answer runs the action that a request asks for, and returns the result for encoding/xml. A
// mistake of the caller is returned as an *s3.Error.
func (s *Service) Answer(ctx context.Context, r Request) (result any, err error) {
	c := &call{Service: s, Request: r, ctx: ctx, action: r.Form.Get("Action")}
	if r.Caller != nil {
		c.account = cluster.UserID(r.Caller.UserID)
		c.self = cluster.UserID(cmp.Or(r.Caller.Member, r.Caller.UserID))
	}
	err = c.answer()
	return c.result, err
}

// call is one request while it is answered.
type call struct {
	*Service
	Request
	ctx     context.Context
	action  string
	account cluster.UserID // the caller's account
	self    cluster.UserID // the caller's own id; the same as account for a root user
	ofMinIO bool           // the parameter Policy is in MinIO's language
	result  any
}

const (
	maxSessionPolicy = 2048 // in bytes
	maxSessionName   = 64

	// maxTranslation bounds a session policy after its translation from MinIO. The session token
	// contains the policy, and must pass proxies that accept only 8 KiB.
	maxTranslation = 5 << 10
)

// These errors have Amazon's codes for this service.
var (
	errValidation = &s3.Error{Code: "ValidationError", Status: http.StatusBadRequest}
	errAction     = &s3.Error{Code: "InvalidAction", Status: http.StatusBadRequest,
		Message: "This endpoint has the actions AssumeRole, AssumeRoleWithWebIdentity, GetCallerIdentity and " +
			"GetSessionToken."}
	errPolicy  = &s3.Error{Code: "MalformedPolicyDocument", Status: http.StatusBadRequest}
	errToken   = &s3.Error{Code: "InvalidIdentityToken", Status: http.StatusBadRequest}
	errIssuer  = &s3.Error{Code: "IDPCommunicationError", Status: http.StatusBadRequest}
	errExpired = &s3.Error{Code: "ExpiredTokenException", Status: http.StatusBadRequest,
		Message: "The token has expired. Get a new one from the identity provider."}
	errPacked = &s3.Error{Code: "PackedPolicyTooLarge", Status: http.StatusBadRequest}
)

func invalid(message string) error { return errValidation.With(message) }

// reply keeps the result of the action.
func (c *call) reply(result any) error {
	c.result = result
	return nil
}

func (c *call) answer() error {
	if MakesKeys(c.action) {
		if err := c.checkParameters(); err != nil {
			return err
		}
		if c.Caller != nil && c.Caller.Temporary {
			return s3.ErrAccessDenied.With("Temporary keys cannot get others. Use a permanent key.")
		}
	}
	switch c.action {
	case "GetCallerIdentity":
		arn := c.ARN
		id := c.self.String()
		// The identity of a role includes the name of its session.
		if p := c.Caller.Profile; p != nil && p.Role {
			arn = sessionARN(c.account, p.Name, p.Session)
			id += ":" + p.Session
		}
		return c.reply(struct {
			Arn, UserId, Account string //nolint:revive // names of the protocol
		}{arn, id, c.account.String()})
	case "GetSessionToken":
		return c.getSessionToken()
	case "AssumeRole":
		return c.assumeRole()
	case "AssumeRoleWithWebIdentity":
		return c.assumeRoleWithWebIdentity()
	}
	return errAction
}

// credentials are the temporary keys in a reply.
type credentials struct {
	AccessKeyId, SecretAccessKey, SessionToken, Expiration string //nolint:revive // names of the protocol
}

type assumedRole struct {
	Arn           string
	AssumedRoleId string //nolint:revive // name of the protocol
}

func (c *call) getSessionToken() error {
	const usual = 12 * time.Hour // the lifetime without DurationSeconds
	keys, err := c.newSession(account.NewSession{User: c.self}, usual, account.MaxSession)
	if err != nil {
		return err
	}
	return c.reply(struct{ Credentials credentials }{*keys})
}

// newSession makes the temporary keys that a request asks for. The parameter "usual" is their
// lifetime if the request names no duration, and "longest" is the limit of their lifetime.
func (c *call) newSession(n account.NewSession, usual, longest time.Duration) (*credentials, error) {
	var err error
	n.Duration, err = c.duration(usual, longest)
	if err != nil {
		return nil, err
	}
	n.Policy, err = c.sessionPolicy()
	if err != nil {
		return nil, errPolicy.With(iam.Sentence(err))
	}
	if c.Caller != nil {
		n.Parent = c.Caller.AccessKey
	}
	t, err := c.Accounts.CreateSession(c.ctx, n)
	if errors.Is(err, s3.ErrInvalidAccessKeyID) && n.User != c.self { // the role is disabled
		return nil, errNoRole
	}
	if errors.Is(err, fault.TooLarge) {
		return nil, errPacked.With(iam.Sentence(err))
	}
	if err != nil {
		return nil, err
	}
	return &credentials{t.AccessKey, t.Secret, t.Token, t.Expires.Format(time.RFC3339)}, nil
}

// sessionPolicy returns the policy that restricts the new keys, or nil.
func (c *call) sessionPolicy() (doc json.RawMessage, err error) {
	doc = json.RawMessage(c.Form.Get("Policy"))
	switch {
	case len(doc) == 0:
		return nil, nil
	case len(doc) > maxSessionPolicy:
		return nil, fmt.Errorf("the policy has more than %d bytes", maxSessionPolicy)
	case c.ofMinIO:
		doc, err = miniopolicy.Translate(doc)
		if err != nil {
			return nil, fmt.Errorf("the policy is refused: %w", err)
		}
		if len(doc) > maxTranslation {
			return nil, fmt.Errorf("the policy has more than %d bytes after its translation: use fewer statements, "+
				"or Action in place of NotAction", maxTranslation)
		}
	}
	_, err = policy.ParseIdentity(doc)
	return doc, err
}
