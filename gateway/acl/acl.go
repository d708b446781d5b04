// Package acl holds access control lists (ACLs). The ACL of a bucket or an object says which users
// may read and write it, and which may read and write the ACL itself (S3 User Guide, "Access
// control list overview").
//
// The package does no I/O. It parses, encodes ([FORMAT.md]) and evaluates ACLs. It does not know
// the owner of a bucket or an object, nor whether its ACL counts: package access decides that.
//
// An ACL without grants gives access to nobody. A bucket or object without a stored ACL has the
// private one: FULL_CONTROL for the owner.
package acl

import (
	"errors"
	"slices"
	"strings"
)

// Permission is the right that one grant gives. The numbers are stored, so only add new ones at the
// end.
type Permission uint8

// The permissions.
const (
	Read        Permission = 1 // list a bucket, read an object
	Write       Permission = 2 // write and delete a bucket's objects; means nothing in an object's ACL
	ReadACP     Permission = 3 // read the ACL
	WriteACP    Permission = 4 // write the ACL
	FullControl Permission = 5 // Read, Write, ReadACP and WriteACP together
)

var permissionNames = [...]string{"", "READ", "WRITE", "READ_ACP", "WRITE_ACP", "FULL_CONTROL"}

func (p Permission) String() string {
	if int(p) < len(permissionNames) {
		return permissionNames[p]
	}
	return ""
}

// ParsePermission returns the permission that has the given name in the S3 API, such as READ_ACP.
// It returns ErrMalformed for other names.
func ParsePermission(s string) (Permission, error) {
	// Skip the empty name at index 0, which is no permission.
	if i := slices.Index(permissionNames[1:], s); i >= 0 {
		return Permission(i + 1), nil
	}
	return 0, ErrMalformed
}

// Kind says whether a grantee is a user or a group, and which group. The numbers are stored, so
// only add new ones at the end.
type Kind uint8

// The kinds of grantees.
const (
	User               Kind = 1
	AllUsers           Kind = 2 // everybody, also anonymous callers
	AuthenticatedUsers Kind = 3 // every user of the system
	LogDelivery        Kind = 4 // the system when it writes access logs
)

const groupPrefix = "http://acs.amazonaws.com/groups/"

var groupNames = [...]string{
	AllUsers:           "global/AllUsers",
	AuthenticatedUsers: "global/AuthenticatedUsers",
	LogDelivery:        "s3/LogDelivery",
}

// URI returns the URI of a group, "" for a user.
func (k Kind) URI() string {
	if k < AllUsers || int(k) >= len(groupNames) {
		return ""
	}
	return groupPrefix + groupNames[k]
}

// ParseGroup returns the group that has the given URI. It returns ErrGroup for other URIs.
func ParseGroup(uri string) (Kind, error) {
	for k := AllUsers; int(k) < len(groupNames); k++ {
		if uri == k.URI() {
			return k, nil
		}
	}
	return 0, ErrGroup
}

// Grantee is the user or group that gets a permission.
type Grantee struct {
	Kind Kind
	User uint64 // the id of a user; 0 for groups, and for the anonymous owner of an object
}

// Grant gives one grantee one permission.
type Grant struct {
	Grantee    Grantee
	Permission Permission
}

// ACL has the grants in the order in which they were given, at most MaxGrants. A nil ACL grants
// nothing, like an empty one. Other packages use nil for "no ACL is stored".
type ACL []Grant

// MaxGrants is the largest number of grants that S3 allows in one ACL.
const MaxGrants = 100

// Errors of parsers and of canned ACLs.
var (
	ErrMalformed = errors.New("acl: malformed access control list")
	ErrGroup     = errors.New("acl: unknown group")
	ErrCanned    = errors.New("acl: unknown canned ACL")
	ErrTooMany   = errors.New("acl: too many grants")
)

// Private returns the ACL that grants FULL_CONTROL to the owner and nothing to others.
func Private(owner uint64) ACL {
	return ACL{{Grantee{User, owner}, FullControl}}
}

// IsPrivate reports whether a equals Private(owner).
func (a ACL) IsPrivate(owner uint64) bool {
	return len(a) == 1 && a[0] == Grant{Grantee{User, owner}, FullControl}
}

// Caller is the user that sends a request. The zero value is an anonymous caller.
type Caller struct {
	User          uint64
	Authenticated bool
	LogDelivery   bool // the caller is the system, which writes access logs
	// PublicIgnored ignores grants to AllUsers and AuthenticatedUsers. It is the setting
	// IgnorePublicAcls of a public access block.
	PublicIgnored bool
}

// Allows reports whether a grant gives the caller the permission p.
func (a ACL) Allows(c Caller, p Permission) bool {
	for _, g := range a {
		if g.Permission != p && g.Permission != FullControl {
			continue
		}
		switch g.Grantee.Kind {
		case User:
			if c.Authenticated && g.Grantee.User == c.User {
				return true
			}
		case AllUsers:
			if !c.PublicIgnored {
				return true
			}
		case AuthenticatedUsers:
			if c.Authenticated && !c.PublicIgnored {
				return true
			}
		case LogDelivery:
			if c.LogDelivery {
				return true
			}
		}
	}
	return false
}

// Public reports whether the ACL grants something to everybody or to all users. S3 calls both
// public.
func (a ACL) Public() bool {
	return slices.ContainsFunc(a, func(g Grant) bool {
		return g.Grantee.Kind == AllUsers || g.Grantee.Kind == AuthenticatedUsers
	})
}

// Only reports whether the ACL has grants for nobody but the given user.
func (a ACL) Only(user uint64) bool {
	return !slices.ContainsFunc(a, func(g Grant) bool { return g.Grantee != Grantee{User, user} })
}

// CannedObject returns the ACL that a canned name stands for in an object (S3 User Guide, "Canned
// ACL"). owner owns the object, and bucketOwner its bucket. The name "" means private. CannedObject
// returns ErrCanned for unknown names.
func CannedObject(name string, owner, bucketOwner uint64) (ACL, error) {
	a := Private(owner)
	switch name {
	case "bucket-owner-read":
		if bucketOwner != owner {
			a = append(a, Grant{Grantee{User, bucketOwner}, Read})
		}
		return a, nil
	case "bucket-owner-full-control":
		if bucketOwner != owner {
			a = append(a, Grant{Grantee{User, bucketOwner}, FullControl})
		}
		return a, nil
	case "log-delivery-write": // only buckets can have this ACL
		return nil, ErrCanned
	}
	return CannedBucket(name, owner)
}

// CannedBucket returns the ACL that a canned name stands for, for a bucket. As in S3,
// bucket-owner-read and bucket-owner-full-control mean private here. CannedBucket returns ErrCanned
// for unknown names, and for aws-exec-read, because there is no EC2 that it could grant something
// to.
func CannedBucket(name string, owner uint64) (ACL, error) {
	a := Private(owner)
	grant := func(k Kind, ps ...Permission) (ACL, error) {
		for _, p := range ps {
			a = append(a, Grant{Grantee{Kind: k}, p})
		}
		return a, nil
	}
	switch name {
	case "", "private", "bucket-owner-read", "bucket-owner-full-control":
		return a, nil
	case "public-read":
		return grant(AllUsers, Read)
	case "public-read-write":
		return grant(AllUsers, Read, Write)
	case "authenticated-read":
		return grant(AuthenticatedUsers, Read)
	case "log-delivery-write":
		return grant(LogDelivery, Write, ReadACP)
	}
	return nil, ErrCanned
}

// Named is a grantee as a request names it. Exactly one field is set.
type Named struct {
	ID    string // the id of a user
	Email string
	URI   string // the URI of a group
}

// ParseHeader parses the value of an x-amz-grant-* header: grantees of the form id="...",
// emailAddress="..." or uri="...", separated by commas. It returns ErrTooMany for more than
// MaxGrants grantees, and ErrMalformed for other values.
func ParseHeader(v string) ([]Named, error) {
	var out []Named
	for rest := v; ; {
		// Cut off one grantee. Its value is quoted, or else ends at the next comma.
		kind, after, _ := strings.Cut(rest, "=")
		after = strings.TrimSpace(after)
		var value string
		if quoted, ok := strings.CutPrefix(after, `"`); ok {
			value, after, ok = strings.Cut(quoted, `"`)
			if !ok {
				return nil, ErrMalformed
			}
		} else if i := strings.IndexByte(after, ','); i >= 0 {
			value = strings.TrimSpace(after[:i])
			after = after[i:]
		} else {
			value = after
			after = ""
		}
		n := Named{}
		kind = strings.TrimSpace(kind)
		switch {
		case value == "":
			return nil, ErrMalformed
		case strings.EqualFold(kind, "id"):
			n.ID = value
		case strings.EqualFold(kind, "emailAddress"):
			n.Email = value
		case strings.EqualFold(kind, "uri"):
			n.URI = value
		default:
			return nil, ErrMalformed
		}
		out = append(out, n)
		if len(out) > MaxGrants {
			return nil, ErrTooMany
		}

		// What follows is the end, or a comma and the next grantee.
		after = strings.TrimSpace(after)
		if after == "" {
			return out, nil
		}
		var ok bool
		rest, ok = strings.CutPrefix(after, ",")
		if !ok {
			return nil, ErrMalformed
		}
	}
}
