package gateway

import (
	"slices"

	"ostor/gateway/acl"
	"ostor/gateway/internal/bucketconf"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// To revoke a grant by e-mail address, s3cmd reads the ACL, drops the grants with that display
// name, and writes the rest back by id. So an ACL remembers which account has named a grantee by
// address, and shows the address to that account only.

// maxAddressees lets two accounts name every grantee.
const maxAddressees = 2 * acl.MaxGrants

// addressees returns the value of cluster.AttrAddressees for grants that replace an ACL. It has the
// grantees that the request names by address, and the former addressees that keep a grant.
func (c *call) addressees(grants acl.ACL, former []cluster.Attribute) []byte {
	old, _ := bucketconf.DecodeAddressees(attr(former, cluster.AttrAddressees)) // a new ACL replaces damage
	var kept []bucketconf.Addressee
	for _, a := range slices.Concat(c.write.addressed, old) {
		grantee := acl.Grantee{Kind: acl.User, User: uint64(a.Grantee)}
		granted := slices.ContainsFunc(grants, func(g acl.Grant) bool { return g.Grantee == grantee })
		if granted && len(kept) < maxAddressees && !slices.Contains(kept, a) {
			kept = append(kept, a)
		}
	}
	return bucketconf.EncodeAddressees(kept)
}

// withAddresseesOf gives a copy the addressees that the caller's account has named for its source.
// s3cmd copies the ACL afterwards, by id.
func (c *call) withAddresseesOf(source *cluster.Entry, attrs []cluster.Attribute) []cluster.Attribute {
	all, _ := bucketconf.DecodeAddressees(attr(source.Attrs, cluster.AttrAddressees)) // damage is not copied
	all = slices.DeleteFunc(all, func(a bucketconf.Addressee) bool { return a.NamedBy != c.who.user })
	if len(all) == 0 || attr(attrs, cluster.AttrAddressees) != nil {
		return attrs
	}
	return cluster.SetAttribute(attrs, cluster.AttrAddressees, bucketconf.EncodeAddressees(all))
}

// showAddresses gives the grantees that the caller's account has named by address that display
// name. e is the object with the ACL, nil for the bucket.
func (c *call) showAddresses(shown []s3.Grant, e *cluster.Entry) error {
	attrs := c.bkt.Attrs
	if e != nil {
		attrs = e.Attrs
	}
	all, err := bucketconf.DecodeAddressees(attr(attrs, cluster.AttrAddressees))
	if err != nil {
		return err
	}
	all = slices.DeleteFunc(all, func(a bucketconf.Addressee) bool { return a.NamedBy != c.who.user })
	if len(all) == 0 {
		return nil
	}
	if ok, err := c.seesAddresses(e); !ok || err != nil {
		return err
	}
	for _, a := range all {
		address, err := c.g.accounts.Email(c.r.Context(), a.Grantee)
		if fault.KindOf(err) == fault.NotFound {
			continue
		}
		if err != nil {
			return err
		}
		for i := range shown {
			if shown[i].Owner.ID == a.Grantee.String() {
				shown[i].Owner.DisplayName = address
			}
		}
	}
	return nil
}

// seesAddresses reports whether the caller sees the addresses that their account has named. Keys
// that are made for other people see them only if they may revoke the grants.
func (c *call) seesAddresses(e *cluster.Entry) (bool, error) {
	switch {
	case c.sig == nil || c.sig.Presigned:
		return false, nil
	case c.hasOwnKey():
		return true, nil
	case e == nil:
		return c.allows(writeBucketACL)
	}
	t := c.target()
	return c.mayRead(&t, writeObjectACL, e)
}
