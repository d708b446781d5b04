package account

import (
	"context"
	"errors"
	"slices"
	"time"

	"ostor/gateway/policy"
	"ostor/gateway/s3"
	"ostor/internal/fault"
	"ostor/internal/iam/entity"
)

// maxRightsBytes bounds the total size of an IAM user's policies, and thereby the time that one
// access decision takes.
const maxRightsBytes = 256 << 10

// addCustomerRights adds to a credential the policies that a customer has given to an IAM user or
// role. They join the credential's last layer, which belongs to that user or role. They are cached
// with the credential, so they cost a request no extra reads.
//
// No policy is ever left out, because it may have a Deny. If a policy cannot be read, the lookup
// fails. If the policies are too large in total, the user is allowed nothing.
func (a *Accounts) addCustomerRights(ctx context.Context, f *fetchResult, e *entity.Entity) error {
	c := &f.credential
	c.Profile = &s3.Profile{ARN: e.ARN(), Name: e.Name, Role: e.Kind == entity.Role, Tags: map[string]string{},
		OwnKeys: e.OwnKeys}
	for _, tag := range e.Tags {
		c.Profile.Tags[entity.Fold(tag.Key)] = tag.Value
	}
	layers := c.Identity.Layers
	// If there are several layers, the first has the operator's policies for the account. In these
	// policies, aws:username must not be a name that the customer can choose. So it is the e-mail
	// address of the account's root user. Only if the operator has created this IAM user
	// (Provided), it is the IAM user's name.
	if len(layers) > 1 {
		layers[0].Username = c.Email
		if e.Provided {
			layers[0].Username = e.Name
		}
	}

	// Add the inline policies of the user or role.
	own, err := a.parseRights(e, f.read)
	if err != nil {
		return err
	}
	layer := &layers[len(layers)-1]
	layer.Policies = append(layer.Policies, own.policies...)

	// Collect the policies of the user's groups and managed policies. The list grows as we go,
	// because a group has managed policies of its own.
	todo := slices.Concat(e.Groups, e.Attached)
	for i := 0; i < len(todo); i++ {
		if isRepeat := slices.Index(todo, todo[i]) < i; isRepeat {
			continue
		}
		r, err := a.rightsOf(ctx, f, e.Owner, todo[i])
		if err != nil {
			return err
		}
		if r.suspended { // a disabled group blocks its users, by an empty layer that allows nothing
			c.Identity = c.Identity.With(policy.Layer{Of: "the disabled " + r.of})
			return nil
		}
		own.size += r.size
		if own.size > maxRightsBytes {
			c.Identity = c.Identity.With(policy.Layer{Of: "a user with more than 256 KiB of policies"})
			return nil
		}
		layer.Policies = append(layer.Policies, r.policies...)
		todo = append(todo, r.attached...)
	}

	// The permissions boundary, if there is one, becomes a layer of its own.
	if e.Boundary == 0 {
		return nil
	}
	r, err := a.rightsOf(ctx, f, e.Owner, e.Boundary)
	// A bucket policy can grant a user what the user's boundary does not mention. It cannot do so
	// for a role (IAM User Guide, "Permissions boundaries for IAM entities").
	c.Identity = c.Identity.With(policy.Layer{Of: "the permissions boundary", Policies: r.policies,
		Kind: policy.PermissionsBoundary, Boundary: e.Kind == entity.User})
	return err
}

// rights are the parsed policies of an entity.
type rights struct {
	of        string // the kind and name of the entity, for messages
	policies  []policy.Named
	attached  []entity.ID
	suspended bool
	size      int // the total length of the policy documents, in bytes
	read      time.Time
}

// rightsOf returns the rights of a group or managed policy, for the credential that f is building.
// If they come from the cache, it moves f.read back to the time when they were read, so that the
// credential expires with its oldest part. Otherwise the ages of the cached rights and of the
// cached credential could add up to more than [MaxTTL].
func (a *Accounts) rightsOf(ctx context.Context, f *fetchResult, account, id entity.ID) (rights, error) {
	now := a.now()
	if e := entity.BuiltInByID(id); e != nil {
		return a.parseRights(e, now)
	}
	r, change := a.rights.get(rightsKey{account, id})
	// Use cached rights only for half of MaxTTL, so that the credential stays fresh for the other
	// half.
	if now.Sub(r.read) < MaxTTL/2 {
		if r.read.Before(f.read) {
			f.read = r.read
		}
		return r, nil
	}
	record, err := a.record(ctx, entityName(account, id))
	if errors.Is(err, fault.NotFound) { // the entity was deleted after its user or group was read
		return r, fault.New(fault.Busy, "account: the policies of account %s are being changed", account)
	}
	if err != nil {
		return r, err
	}
	e, err := decodeEntity(record.Name, record.Value)
	if err != nil {
		return r, err
	}
	r, err = a.parseRights(e, now)
	if err == nil {
		a.rights.put(change, rightsKey{account, id}, r)
	}
	return r, err
}

// parseRights parses the inline policies of an entity, and the default version of a managed policy.
func (a *Accounts) parseRights(e *entity.Entity, read time.Time) (rights, error) {
	r := rights{of: string(e.Kind) + " " + e.Name, attached: e.Attached, suspended: e.Suspended, read: read}
	add := func(name string, d entity.Document) error {
		p, err := a.customerPolicies.parse(customerText{e.Owner, d.Text, d.Source}, read)
		r.size += len(d.Text)
		r.policies = append(r.policies, policy.Named{Name: name, Policy: p})
		return err
	}
	var err error
	if e.Kind == entity.Policy {
		err = add(e.ARN(), e.Versions.Current().Document)
	}
	for i := 0; i < len(e.Inline) && err == nil; i++ {
		err = add(r.of+" ("+e.Inline[i].Name+")", e.Inline[i].Document)
	}
	return r, err
}
