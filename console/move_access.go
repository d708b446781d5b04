package console

import (
	"context"
	"fmt"
	"net/http"
	"strings"

	"ostor/gateway/s3"
	"ostor/internal/s3client"
	"ostor/internal/s3client/s3api"
)

// S3 makes a copy private, and gives it to the account that writes it. So a move sends the ACL of
// the original with the copy. If the owner or the ACL cannot be kept, the object is not moved,
// unless the user has chosen move.Reset.

const (
	resetHint = " To move it anyway, choose “Reset owner and ACL”."

	errHiddenACL   staysError = "Your key lacks s3:GetObjectAcl, so its ACL could get lost." + resetHint
	errOtherOwner  staysError = "It belongs to another account, which could lose access." + resetHint
	errBoundACL    staysError = "It has an ACL, which could have another effect in another bucket." + resetHint
	errRefusedACL  staysError = "It cannot be copied to the destination with its ACL." + resetHint
	errOtherBucket staysError = "Your key may not copy it to that bucket, or the bucket belongs to another account. " +
		"Another account's bucket needs “Reset owner and ACL”."
)

// grants are the headers that give a copy an ACL. The private ACL needs none.
type grants map[string]string

// grantsOf returns the ACL that the copy of an object must get, or nil if the object is private. It
// returns a staysError if the copy could not keep the owner or the ACL.
func (m *mover) grantsOf(ctx context.Context, key string) (grants, error) {
	const currentVersion = ""
	acl, err := m.s3().GetObjectACL(ctx, m.object(key, currentVersion))
	switch own := idText(m.who.UserID); {
	case s3client.HasCode(err, "AccessDenied"):
		return nil, errHiddenACL
	case err != nil:
		return nil, err
	case acl.Owner.ID != own:
		return nil, errOtherOwner
	case len(acl.Grants) == 0: // headers cannot express an ACL without grants
		return nil, errRefusedACL
	case isPrivate(acl.Grants, own):
		return nil, nil
	case m.ToBucket != m.Bucket:
		// Refuse to take the ACL to another bucket. One of the two buckets may ignore public ACLs
		// while the other obeys them, so the same ACL could have another effect there.
		return nil, errBoundACL
	}

	// Each permission has one header, with its grantees separated by commas.
	all := grants{}
	for _, g := range acl.Grants {
		header := "X-Amz-Grant-" + strings.ReplaceAll(g.Permission, "_", "-")
		// Append the grantee. TrimPrefix removes the comma before the first grantee of a header.
		all[header] = strings.TrimPrefix(all[header]+","+granteeInHeader(g.Grantee), ",")
	}
	return all, nil
}

// granteeInHeader formats a grantee for an X-Amz-Grant header. It uses the email address if the ACL
// shows one, so that the copy's ACL shows it too.
func granteeInHeader(g s3api.Grantee) string {
	name := g.DisplayName
	switch {
	case g.URI != "":
		return fmt.Sprintf("uri=%q", g.URI)
	case strings.Contains(name, "@") && !strings.Contains(name, `"`):
		return `emailAddress="` + name + `"`
	}
	return fmt.Sprintf("id=%q", g.ID)
}

// isPrivate reports whether an ACL gives full control to the owner, and nothing to anybody else.
func isPrivate(acl []s3api.Grant, owner string) bool {
	return len(acl) == 1 && acl[0].Grantee.ID == owner && acl[0].Permission == "FULL_CONTROL"
}

// needsOwnBucket reports whether the move must make sure that the destination belongs to the user's
// account. The reason is that a mistyped name can be a stranger's bucket to which everybody may
// write.
func (m *move) needsOwnBucket() bool { return m.ToBucket != m.Bucket && !m.Reset }

// addAccess adds the owner and the ACL to the request that creates the copy.
func (m *mover) addAccess(h http.Header, o *original) {
	for header, grantees := range o.grants {
		h.Set(header, grantees)
		// Make the copy fail if the gateway would ignore its ACL.
		h.Set(s3.KeepACLHeader, "true")
	}
	if m.Reset {
		h.Set("X-Amz-Acl", "bucket-owner-full-control")
	}
	if m.needsOwnBucket() {
		h.Set("X-Amz-Expected-Bucket-Owner", idText(m.who.UserID))
	}
}
