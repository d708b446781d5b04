package gateway

import (
	"context"
	"errors"
	"time"

	"ostor/gateway/access"
	"ostor/gateway/account"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// shownUser returns a user as the reply shows them. The display name is the e-mail address if the
// user is the caller, and otherwise the id. So shownUser needs no lookup, and works for deleted
// users too. ACLs may show more addresses: see showAddresses.
func (c *call) shownUser(id cluster.UserID) s3.Owner {
	text := id.String()
	switch {
	case id == logDeliveryUser:
		return s3.Owner{ID: text, DisplayName: "s3-log-service"} // Amazon shows the same name
	case id == c.who.user && c.who.name != "" && c.hasOwnKey():
		return s3.Owner{ID: text, DisplayName: c.who.name}
	}
	return s3.Owner{ID: text, DisplayName: text}
}

// ownerOf returns the owner of an object or upload as replies show it. With BucketOwnerEnforced,
// the bucket's owner also owns what others have written earlier.
func (c *call) ownerOf(writer cluster.UserID, written time.Time) cluster.UserID {
	if c.settings.Ownership == access.BucketOwnerEnforced {
		return c.bkt.Owner
	}
	return c.settings.ObjectOwner(writer, written)
}

// hasOwnKey reports whether the request is signed with a permanent, unrestricted key of the
// account's root user. Presigned URLs, temporary keys, keys with a policy and keys of IAM users do
// not count, because they are made to be given to other people.
func (c *call) hasOwnKey() bool {
	if c.sig == nil || c.sig.Presigned {
		return false
	}
	key := &c.sig.Credential
	isRootUser := key.Member == 0
	return isRootUser && !key.Temporary && !key.Restricted
}

// emailFinder is an optional interface of [Accounts]. Grants to e-mail addresses need it.
type emailFinder interface {
	FindEmailID(ctx context.Context, email string) (cluster.UserID, error)
}

var _ emailFinder = (*account.Accounts)(nil)

// userByEmail returns the user who has the given e-mail address. Its errors reveal no user.
func (g *Gateway) userByEmail(ctx context.Context, email string) (cluster.UserID, error) {
	finder, ok := g.accounts.(emailFinder)
	if !ok {
		return 0, s3.ErrUnresolvableGrantByEmailAddress
	}
	id, err := finder.FindEmailID(ctx, email)
	switch kind := fault.KindOf(err); {
	case errors.Is(err, account.ErrAmbiguousEmail):
		return 0, s3.ErrAmbiguousGrantByEmailAddress
	case kind == fault.NotFound, kind == fault.Invalid:
		return 0, s3.ErrUnresolvableGrantByEmailAddress
	}
	return id, err
}

// knownUser parses the id of a user in a request, and reports whether the user exists.
func (g *Gateway) knownUser(ctx context.Context, text string) (cluster.UserID, bool, error) {
	const idDigits = 16
	id, err := cluster.ParseID(text)
	if err != nil || len(text) != idDigits {
		return 0, false, nil //nolint:nilerr // not an id, so no user has it
	}
	_, err = g.accounts.Email(ctx, cluster.UserID(id)) // only to see whether the user exists
	switch {
	case fault.KindOf(err) == fault.NotFound:
		return 0, false, nil
	case err != nil:
		return 0, false, err
	}
	return cluster.UserID(id), true, nil
}
