package iam

import (
	"cmp"
	"errors"
	"slices"

	"ostor/gateway/policy"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/iam/entity"
)

// SetTrust replaces the trust policy of a role.
func (t *Tx) SetTrust(role entity.Ref, text string) error {
	e, err := t.edit(question{action: "UpdateAssumeRolePolicy"}, role, entity.Role)
	if err != nil {
		return err
	}
	replaced, _ := trustOf(e) // ignore the error, so that a damaged trust policy can be replaced
	text, principals, err := t.checkTrust(text, replaced)
	if err == nil {
		e.Trust.Text = text
		e.Trust.Principals = principals
	}
	return err
}

// UpdateRole changes the description and the longest session of a role. A nil description and 0
// seconds leave the old values. action is UpdateRole or UpdateRoleDescription.
func (t *Tx) UpdateRole(action string, role entity.Ref, description *string, seconds int) error {
	e, err := t.edit(question{action: action}, role, entity.Role)
	if err != nil {
		return err
	}
	return change(e, func(d *entity.Details) {
		d.Description = *cmp.Or(description, &d.Description)
		d.Trust.Seconds = cmp.Or(seconds, d.Trust.Seconds)
	})
}

// UpdateIssuer lets f change the client ids and thumbprints of an identity provider.
func (t *Tx) UpdateIssuer(action string, idp entity.Ref, f func(*entity.Issuer)) error {
	e, err := t.edit(question{action: action}, idp, entity.IdentityProvider)
	if err != nil {
		return err
	}
	return change(e, func(d *entity.Details) {
		d.Issuer.Audiences = slices.Clone(d.Issuer.Audiences) // a refused change must leave e as it was
		f(&d.Issuer)
	})
}

// trustOf parses the trust policy of a role, and binds the names in it to their stored ids.
func trustOf(role *entity.Entity) (*policy.Policy, error) {
	p, err := policy.ParseTrust([]byte(role.Trust.Text))
	if err != nil {
		return nil, fault.Wrap(fault.Corrupt, err, "the trust policy of role %s", role.ID)
	}
	return p.Bind(role.Trust.Principals), nil
}

// Trust returns the trust policy of a role with the present names of its principals, as
// [Service.Shown] does.
func (t *Tx) Trust(role *entity.Entity) (string, error) {
	if len(role.Trust.Principals) == 0 {
		return role.Trust.Text, nil
	}
	p, err := trustOf(role)
	if err != nil {
		return "", err
	}
	doc, err := t.service.Shown(t.ctx, p, []byte(role.Trust.Text))
	return string(doc), err
}

// checkTrust validates a trust policy. It returns the text to store, and the ids of the principals
// that the policy refers to by name.
//
// Every principal must exist, except for ids that the replaced policy has too. Readers get such an
// id in place of a deleted user, and must be able to write the policy back.
func (t *Tx) checkTrust(text string, replaced *policy.Policy) (_ string, ids map[string]string, err error) {
	text, p, err := parsePolicy(text, policy.ParseTrust)
	if err != nil {
		return "", nil, err
	}
	if err := CheckNumber(t.account, text); err != nil {
		return "", nil, err
	}

	// Check the principals that are given by id. Email serves only to see whether the user exists.
	for _, id := range slices.DeleteFunc(p.Principals(), replaced.Names) {
		n, _ := cluster.ParseID(id) // the policy's parser has checked the id
		if _, err := t.service.Accounts.Email(t.ctx, entity.ID(n)); errors.Is(err, fault.NotFound) {
			return "", nil, errPrincipal("user " + id)
		} else if err != nil {
			return "", nil, err
		}
	}

	// Bind the principals that are given by name. Unlike in a bucket policy, each must get an id.
	ids, err = t.service.Principals(t.ctx, p, nil)
	if err != nil {
		return "", nil, err
	}
	for _, arn := range p.NamedPrincipals() {
		if ids[arn] == "" {
			return "", nil, errPrincipal(arn)
		}
	}
	return text, ids, nil
}
