package admin

import (
	"context"
	"errors"
	"slices"
	"strings"

	"ostor/gateway/s3"
	"ostor/internal/fault"
	"ostor/internal/iam/adminpolicy"
)

// explain says whether somebody may do an action, and why. It decides the actions of the management
// API itself, and passes all others to Options.Explain.
func (m *Manager) explain(ctx context.Context, q *Question) (Explanation, error) {
	actions := adminpolicy.Actions()
	at := slices.IndexFunc(actions, func(a adminpolicy.Action) bool { return strings.EqualFold(string(a), q.Action) })
	if at < 0 {
		return m.Explain(ctx, q)
	}

	// It is an action of the management API. Find the caller and the resource, and check the
	// caller's rights as a real request would.
	denied := Explanation{Rule: "IdentityDenies"}
	who, err := m.credentialOf(ctx, q)
	if errors.Is(err, s3.ErrInvalidAccessKeyID) {
		denied.Reason = "the caller has no key that works"
		return denied, nil
	}
	if err != nil {
		return Explanation{}, err
	}
	about, err := m.aboutResource(ctx, q.Resource)
	if err != nil {
		return Explanation{}, err
	}
	target, err := about(ctx)
	if err != nil {
		return Explanation{}, err
	}
	caller := adminpolicy.Caller{Credential: &who, Condition: func(key string) []string { return q.Conditions[key] }}
	if refusal, refused := errors.AsType[*adminpolicy.Refusal](caller.Check(actions[at], target)); refused {
		denied.Reason = string(refusal.Action) + " is refused, because " + refusal.Reason
		return denied, nil
	}
	return Explanation{Allowed: true, Rule: "Administrator",
		Reason: "the caller is an administrator, and neither a role nor a policy refuses it"}, nil
}

// credentialOf returns the credential of the access key in a question, or else that of its user. It
// returns s3.ErrInvalidAccessKeyID for an anonymous caller.
func (m *Manager) credentialOf(ctx context.Context, q *Question) (s3.Credential, error) {
	switch {
	case q.User == 0:
		return s3.Credential{}, s3.ErrInvalidAccessKeyID
	case q.Key != "":
		return m.Accounts.Lookup(ctx, q.Key)
	}
	return m.Accounts.Identity(ctx, q.User)
}

// aboutResource returns the bucket, account or user that a text names. Without a text, or with *,
// it returns the whole store.
func (m *Manager) aboutResource(ctx context.Context, text string) (subject, error) {
	if text == "" || text == "*" {
		return aboutStore, nil
	}
	for _, prefix := range []string{"s3://", "arn:aws:s3:::"} {
		if name, isBucket := strings.CutPrefix(text, prefix); isBucket {
			return m.aboutBucket(strings.TrimSuffix(name, "/")), nil
		}
	}

	// A plain name is a bucket if such a bucket exists. Otherwise it names an account or a user.
	if _, err := m.readBucket(ctx, text); !isMissing(err) {
		return m.aboutBucket(text), err
	}
	const anyAccount = 0
	w, err := m.FindWho(ctx, text, anyAccount)
	if err != nil {
		return nil, fault.Wrap(fault.KindOf(err), err, "the resource is no bucket")
	}
	id, err := userID(w.ID)
	return m.aboutUser(id), err
}
