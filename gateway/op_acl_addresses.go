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

// maxAddressees bounds how many grants by e-mail address one ACL remembers. It is enough for two
// accounts that each name every grantee by e-mail address.
const maxAddressees = 2 * acl.MaxGrants

// addressees returns the value of cluster.AttrAddressees for a new ACL. The value lists the
// grantees whom an account has named by e-mail address, either in this request or according to the
// former attributes. It leaves out those who have no grant in the new ACL.
func (c *call) addressees(grants acl.ACL, former []cluster.Attribute) []byte {
	// If the stored list of grantees with e-mail addresses is damaged, ignore the list, so that a
	// new ACL can replace it.
	old, _ := bucketconf.DecodeAddressees(attr(former, cluster.AttrAddressees))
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

// withAddresseesOf passes the e-mail addresses of grantees on from the ACL of the source to attrs,
// the attributes of a copy. It takes only the grantees whom the caller's account has named by
// e-mail address. s3cmd copies the ACL afterwards by ids, which would lose the addresses.
func (c *call) withAddresseesOf(source *cluster.Entry, attrs []cluster.Attribute) []cluster.Attribute {
	// If the source's list of grantees with e-mail addresses is damaged, ignore the error and copy
	// nothing.
	all, _ := bucketconf.DecodeAddressees(attr(source.Attrs, cluster.AttrAddressees))
	all = slices.DeleteFunc(all, func(a bucketconf.Addressee) bool { return a.NamedBy != c.who.user })
	// If the request itself has named grantees by e-mail address, attrs already records them. Then
	// keep that record, and take nothing from the source.
	if len(all) == 0 || attr(attrs, cluster.AttrAddressees) != nil {
		return attrs
	}
	return cluster.SetAttribute(attrs, cluster.AttrAddressees, bucketconf.EncodeAddressees(all))
}

// showAddresses sets the display name of a grantee to their e-mail address, if the caller's account
// has named them by that address. e is the object with the ACL, or nil for the bucket.
func (c *call) showAddresses(shown []s3.Grant, e *cluster.Entry) error {
	attrs := c.bkt.Attrs
	if e != nil {
		attrs = e.Attrs
	}
	// Find the grantees that were named by e-mail address, and keep those that the caller's account
	// has named.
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
		if fault.KindOf(err) == fault.NotFound { // the grantee was deleted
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

// seesAddresses reports whether the caller may see the e-mail addresses that their account has
// named in an ACL. A caller whose access key is of a kind that is given to other people (see
// hasOwnKey) needs the right to change the ACL. e is the object with the ACL, or nil for the
// bucket.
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
	return c.mayDoOnVersion(&t, writeObjectACL, e)
}
