package access

import (
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"ostor/gateway/acl"
	"ostor/gateway/limits"
	"ostor/gateway/policy"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Settings has the access settings in the record of a bucket. The zero value describes a new
// bucket: only the owner has access. Settings are not modified after ParseSettings returned them.
type Settings struct {
	ACL           acl.ACL // nil stands for the private ACL, which grants everything to the owner
	Policy        *policy.Policy
	PublicPolicy  bool // the policy allows something to everybody
	Ownership     Ownership
	Block         PublicAccessBlock
	RequesterPays bool // callers other than the owner must confirm that they pay
	Limits        limits.Limits
	FormerOwners  []FormerOwner
	owner         cluster.UserID // the bucket's owner; set only together with FormerOwners
}

// FormerOwner is a user who owned the bucket before it was transferred. The objects that they wrote
// up to the time Until belong to the present owner.
type FormerOwner struct {
	User  cluster.UserID
	Until time.Time
}

// OwnerMargin is how long after the transfer of a bucket the former owner's writes still count as
// the new owner's (FormerOwner.Until). Gateways may use their cached record of the bucket for one
// more second. The margin covers that second, plus the time in which a short upload that began
// during that second finishes.
const OwnerMargin = time.Second + cluster.LongUpload

// ObjectOwner returns who owns an object that writer wrote at a given time. That is the writer,
// unless the object was transferred with the bucket.
func (s *Settings) ObjectOwner(writer cluster.UserID, written time.Time) cluster.UserID {
	for _, f := range s.FormerOwners {
		if f.User == writer && !written.After(f.Until) {
			return s.owner
		}
	}
	return writer
}

// ObjectGrants returns the effective ACL of an object. If the object was transferred with the
// bucket, the grants to the former owner go to the present owner.
func (s *Settings) ObjectGrants(list acl.ACL, written time.Time) acl.ACL {
	if len(s.FormerOwners) == 0 {
		return list
	}
	list = slices.Clone(list)
	for i := range list {
		// A grant to a group stays as it is: its User is 0, which is never a former owner.
		g := &list[i].Grantee
		g.User = uint64(s.ObjectOwner(cluster.UserID(g.User), written))
	}
	return list
}

// Settle stores the effective owner and ACL of an object in its entry, taking transfers of the
// bucket into account. Afterwards they do not depend on when the object was written.
func (s *Settings) Settle(e *cluster.Entry, written time.Time) error {
	e.Owner = s.ObjectOwner(e.Owner, written)
	stored := cluster.GetAttribute(e.Attrs, cluster.AttrACL)
	if stored == nil {
		return nil
	}
	grants, err := acl.Decode(stored)
	if err != nil {
		return err
	}
	e.Attrs = cluster.SetAttribute(e.Attrs, cluster.AttrACL, s.ObjectGrants(grants, written).Encode())
	return nil
}

// Ownership decides who owns an object that somebody other than the bucket's owner writes (S3 User
// Guide, "Controlling ownership of objects"). The numbers are stored, so only add new ones at the
// end.
type Ownership uint8

// The values of ownership.
const (
	ObjectWriter         Ownership = 0 // the default
	BucketOwnerPreferred Ownership = 1
	BucketOwnerEnforced  Ownership = 2 // ACLs do not count
)

var ownershipNames = [...]string{"ObjectWriter", "BucketOwnerPreferred", "BucketOwnerEnforced"}

func (o Ownership) String() string { return ownershipNames[o] }

// ParseOwnership returns the ownership that has the given name, and whether there is one.
func ParseOwnership(name string) (Ownership, bool) {
	for i := range ownershipNames {
		if name == ownershipNames[i] {
			return Ownership(i), true
		}
	}
	return 0, false
}

// PublicAccessBlock is a set of the four settings of a public access block. The bits are stored, so
// only add new ones at the end.
type PublicAccessBlock uint8

// The settings of a public access block.
const (
	BlockPublicACLs       PublicAccessBlock = 1 << iota // refuse to store public ACLs
	IgnorePublicACLs                                    // grants to everybody do not count
	BlockPublicPolicy                                   // refuse to store a public policy
	RestrictPublicBuckets                               // a public policy allows only the owner
	publicAccessBlockEnd

	BlockAll = publicAccessBlockEnd - 1
)

// Has reports whether one of the settings in other is on.
func (b PublicAccessBlock) Has(other PublicAccessBlock) bool { return b&other != 0 }

const (
	settingVersion = 1 // the first byte of the attributes encoded below (gateway/FORMAT.md)
	requesterPays  = 1 // the second byte of cluster.AttrPayer, which means that the requester pays
)

// Encode returns the value of cluster.AttrOwnership.
func (o Ownership) Encode() []byte { return []byte{settingVersion, byte(o)} }

// Encode returns the value of cluster.AttrPublic.
func (b PublicAccessBlock) Encode() []byte { return []byte{settingVersion, byte(b)} }

// EncodeRequesterPays returns the value of cluster.AttrPayer. A bucket whose owner pays does not
// have this attribute.
func EncodeRequesterPays() []byte { return []byte{settingVersion, requesterPays} }

// EncodeOwners returns the value of cluster.AttrOwners, nil for no owners.
func EncodeOwners(former []FormerOwner) []byte {
	if len(former) == 0 {
		return nil
	}
	b := []byte{settingVersion}
	for _, f := range former {
		b = binary.LittleEndian.AppendUint64(b, uint64(f.User))
		b = binary.LittleEndian.AppendUint64(b, uint64(f.Until.UnixMilli()))
	}
	return b
}

// decodeOwners decodes what EncodeOwners has written: a version byte, and then an id and a time of
// 8 bytes each for every former owner.
func decodeOwners(b []byte) (former []FormerOwner, err error) {
	const versionBytes, ownerBytes = 1, 16
	if len(b)%ownerBytes != versionBytes || b[0] != settingVersion {
		return nil, undecodable(b)
	}
	for b = b[versionBytes:]; len(b) > 0; b = b[ownerBytes:] {
		former = append(former, FormerOwner{cluster.UserID(binary.LittleEndian.Uint64(b)),
			time.UnixMilli(int64(binary.LittleEndian.Uint64(b[8:])))})
	}
	return former, nil
}

// undecodable returns the error for the value of an attribute that is damaged, or has a newer
// version.
func undecodable(value []byte) error {
	return fault.Undecodable(fmt.Sprintf("value %x", value), value, settingVersion)
}

// HasSettings reports whether ParseSettings would return anything but the zero value.
func HasSettings(b *cluster.Bucket) bool {
	for i := range b.Attrs {
		switch b.Attrs[i].ID {
		case cluster.AttrACL, cluster.AttrPolicy, cluster.AttrOwnership, cluster.AttrPublic, cluster.AttrPayer,
			cluster.AttrLimits, cluster.AttrOwners:
			return true
		}
	}
	return false
}

// ParseSettings decodes the attributes of a bucket. It returns fault.Corrupt when one is damaged.
// The caller must then refuse access to everybody.
func ParseSettings(b *cluster.Bucket) (*Settings, error) {
	s := &Settings{}
	var principals map[string]string
	damaged := func(what string, err error) error {
		return fault.Wrap(fault.Corrupt, err, "%s of bucket %s", what, b.Name)
	}
	for i := range b.Attrs {
		v := b.Attrs[i].Value
		var err error
		switch b.Attrs[i].ID {
		case cluster.AttrACL:
			s.ACL, err = acl.Decode(v)
			if err != nil {
				return nil, damaged("the ACL", err)
			}
		case cluster.AttrPolicy:
			s.Policy, err = policy.ParseWithRoles(v, b.Name)
			if err != nil {
				return nil, damaged("the policy", err)
			}
			s.PublicPolicy = s.Policy.Public()
		case cluster.AttrPrincipals:
			principals, err = decodePrincipals(v)
			if err != nil {
				return nil, damaged("the principals", err)
			}
		case cluster.AttrOwnership: // the value is a version byte and one byte of content
			if len(v) != 2 || v[0] != settingVersion || int(v[1]) >= len(ownershipNames) {
				return nil, damaged("the ownership", undecodable(v))
			}
			s.Ownership = Ownership(v[1])
		case cluster.AttrPublic:
			if len(v) != 2 || v[0] != settingVersion || PublicAccessBlock(v[1]) >= publicAccessBlockEnd {
				return nil, damaged("the public access block", undecodable(v))
			}
			s.Block = PublicAccessBlock(v[1])
		case cluster.AttrPayer:
			if len(v) != 2 || v[0] != settingVersion || v[1] != requesterPays {
				return nil, damaged("the payer", undecodable(v))
			}
			s.RequesterPays = true
		case cluster.AttrLimits:
			s.Limits, err = limits.Decode(v)
			if err != nil {
				return nil, damaged("the limits", err)
			}
		case cluster.AttrOwners:
			s.FormerOwners, err = decodeOwners(v)
			if err != nil {
				return nil, damaged("the former owners", err)
			}
			s.owner = b.Owner
		}
	}

	// Tie the names in the policy to the IAM users who had them when the policy was set.
	if s.Policy != nil && principals != nil {
		s.Policy = s.Policy.Bind(principals)
	}
	return s, nil
}

// PolicyCanAllow reports whether the policy can allow the caller an action on some object.
func (s *Settings) PolicyCanAllow(caller Caller, a Action) bool {
	user, owner := caller.PolicyIDs()
	const versioned = true
	return s.Policy.Grants(user, owner, a.NameFor(!versioned)) || s.Policy.Grants(user, owner, a.NameFor(versioned))
}

// Public reports whether the bucket's policy or ACL allows something to everybody. It ignores
// grants that the public access block disables.
func (s *Settings) Public() bool {
	byPolicy := s.PublicPolicy && !s.Block.Has(RestrictPublicBuckets)
	byACL := s.Ownership != BucketOwnerEnforced && s.ACL.Public() && !s.Block.Has(IgnorePublicACLs)
	return byPolicy || byACL
}

// emptyACL reports whether the bucket has an ACL without any grant.
func (s *Settings) emptyACL() bool { return s.ACL != nil && len(s.ACL) == 0 }

// aclCaller returns the caller as ACLs see them.
func (s *Settings) aclCaller(c Caller) acl.Caller {
	return acl.Caller{
		User: uint64(c.User), Authenticated: !c.Anonymous && c.Service == "", LogDelivery: c.Service == LogDelivery,
		PublicIgnored: s.Block.Has(IgnorePublicACLs),
	}
}
