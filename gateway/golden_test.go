package gateway

import (
	"encoding/binary"
	"testing"
	"time"

	"ostor/gateway/access"
	"ostor/gateway/acl"
	"ostor/gateway/changes"
	"ostor/gateway/internal/bucketconf"
	"ostor/gateway/limits"
	"ostor/gateway/notify"
	"ostor/gateway/replication"
	"ostor/gateway/s3"
	"ostor/gateway/sse"
	"ostor/internal/cluster"
	"ostor/internal/cluster/lifecycle"
	"ostor/internal/cluster/replicaorder"
	"ostor/internal/testkit/goldentest"
)

// storedAttribute is an example of an attribute that is stored with a bucket or an object.
type storedAttribute struct {
	id     uint16
	value  []byte
	decode func([]byte) error // nil if the attribute has no decoder that can fail
}

// storedAttributes returns an example of each attribute in FORMAT.md, by the name of its golden
// file.
func storedAttributes(t *testing.T) map[string]storedAttribute {
	must := func(b []byte, err error) []byte {
		if err != nil {
			t.Fatal(err)
		}
		return b
	}

	// setting makes the example of an attribute that access.ParseSettings decodes.
	setting := func(id uint16, value []byte) storedAttribute {
		return storedAttribute{id, value, func(b []byte) error {
			_, err := access.ParseSettings(&cluster.Bucket{Attrs: []cluster.Attribute{{ID: id, Value: b}}})
			return err
		}}
	}
	// list makes the example of an attribute that is a list of configurations. The list has one,
	// with the id "a".
	list := func(kind *bucketconf.Kind) storedAttribute {
		var b cluster.Bucket
		if err := kind.Put(&b, "a", "<Id>a</Id>"); err != nil {
			t.Fatal(err)
		}
		return storedAttribute{b.Attrs[0].ID, b.Attrs[0].Value, func(v []byte) error {
			_, err := kind.Get(&cluster.Bucket{Attrs: cluster.SetAttribute(nil, b.Attrs[0].ID, v)}, "a")
			return err
		}}
	}
	// stamp returns an example of a stamp: an attribute that puts the changes of the attribute
	// "stamped" into the same order on all replicas.
	stamp := func(stamped uint16) storedAttribute {
		a := goldentest.Full[replicaorder.Stamp]().Attribute(stamped)
		return storedAttribute{a.ID, a.Value, nil}
	}
	grants := acl.ACL{{Grantee: acl.Grantee{Kind: acl.User, User: 7}, Permission: acl.Read}}
	encryption := bucketconf.Encryption{Method: sse.KMS, BucketKey: true, Blocked: true, KeyID: "key"}
	logging := bucketconf.LogTarget{Bucket: "logs", Prefix: "prefix/", Format: s3.LogKeyByDeliveryTime, Grants: grants}
	lock := s3.DefaultRetention{Mode: s3.Compliance, Years: new(int64(3))}

	// Moving the content of an entry whose upload took long gives the entry the attribute
	// AttrBegun.
	moved := cluster.Entry{Content: cluster.Link{Server: 1 << 60, Object: cluster.ObjectID{1, 2, 3, 4, 5, 6, 7}},
		Modified: time.UnixMilli(1 << 41)}
	moved.MoveTo(cluster.Link{})

	// The golden file "replication" has a configuration without the field Owners. The file
	// "replication-0.6.0" has one with that field.
	withoutOwners := goldentest.Full[replication.Configuration]()
	withoutOwners.Owners = nil
	return map[string]storedAttribute{
		"acl": setting(cluster.AttrACL, grants.Encode()),
		"tags": {cluster.AttrTags, bucketconf.EncodeTags([]s3.Tag{{Key: "k", Value: "v"}}),
			errorOf(bucketconf.DecodeTags)},
		"retention": {cluster.AttrRetention, goldentest.Full[cluster.Retention]().Encode(),
			errorOf(cluster.ParseRetention)},
		"legal-hold": {cluster.AttrLegalHold, cluster.EncodeLegalHold(true), errorOf(cluster.ParseLegalHold)},
		"policy":     {cluster.AttrPolicy, []byte("{}"), nil},
		"cors": {cluster.AttrCORS, bucketconf.EncodeCORS(goldentest.Full[s3.CORSConfiguration]()),
			errorOf(bucketconf.DecodeCORS)},
		"ownership": setting(cluster.AttrOwnership, access.BucketOwnerEnforced.Encode()),
		"public":    setting(cluster.AttrPublic, (access.BlockPublicACLs | access.BlockPublicPolicy).Encode()),
		"lock":      {cluster.AttrLock, bucketconf.EncodeLock(&lock), errorOf(bucketconf.DecodeLock)},
		"payer":     setting(cluster.AttrPayer, access.EncodeRequesterPays()),
		"limits":    setting(cluster.AttrLimits, goldentest.Full[limits.Limits]().Encode()),
		"owners":    setting(cluster.AttrOwners, access.EncodeOwners(*goldentest.Full[[]access.FormerOwner]())),
		"principals": setting(cluster.AttrPrincipals,
			access.EncodePrincipals(map[string]string{"arn:aws:iam::0000000000000001:user/bob": "0000000000000002"})),
		"lifecycle": {cluster.AttrLifecycle, must(goldentest.Full[lifecycle.Configuration]().Encode()),
			errorOf(lifecycle.Parse)},
		"website": {cluster.AttrWebsite, must(bucketconf.EncodeWebsite(goldentest.Full[s3.WebsiteConfiguration]())),
			errorOf(bucketconf.DecodeWebsite)},
		"encryption": {cluster.AttrEncryption, encryption.Encode(), errorOf(bucketconf.DecodeEncryption)},
		"envelope":   {cluster.AttrSSE, (&sse.Envelope{Method: sse.Managed}).Encode(), errorOf(sse.DecodeEnvelope)},
		"logging":    {cluster.AttrLogging, logging.Encode(), errorOf(bucketconf.DecodeLogTarget)},
		"accelerate": {cluster.AttrAccelerate, must((&bucketconf.Accelerate{Status: "Enabled"}).Encode()), nil},
		"metrics":    list(bucketconf.Metrics),
		"analytics":  list(bucketconf.Analytics),
		"tiering":    list(bucketconf.Tiering),
		"inventory":  list(bucketconf.Inventory),
		"abac":       {cluster.AttrABAC, must((&bucketconf.ABAC{Status: "Enabled"}).Encode()), nil},
		"notification": {cluster.AttrNotification, must(goldentest.Full[notify.Configuration]().Encode()),
			func(b []byte) error {
				_, err := notify.Of(&cluster.Bucket{Attrs: cluster.SetAttribute(nil, cluster.AttrNotification, b)})
				return err
			}},
		"replication": {cluster.AttrReplication, must(withoutOwners.Encode()), errorOf(replication.Decode)},
		"replication-0.6.0": {cluster.AttrReplication, must(goldentest.Full[replication.Configuration]().Encode()),
			errorOf(replication.Decode)},
		"replica":          {cluster.AttrReplica, replication.ReplicaOf("bucket/version"), nil},
		"imported":         {cluster.AttrImported, goldentest.Full[cluster.Imported]().Attribute().Value, nil},
		"begun":            {cluster.AttrBegun, moved.Attrs[0].Value, nil},
		"order":            {cluster.AttrOrder, goldentest.Full[replicaorder.Record]().Encode(), nil},
		"stamp-acl":        stamp(cluster.AttrACL),
		"stamp-tags":       stamp(cluster.AttrTags),
		"stamp-retention":  stamp(cluster.AttrRetention),
		"stamp-legal-hold": stamp(cluster.AttrLegalHold),
		"addressees": {cluster.AttrAddressees,
			bucketconf.EncodeAddressees([]bucketconf.Addressee{{Grantee: 7, NamedBy: 9}}),
			errorOf(bucketconf.DecodeAddressees)},
	}
}

// errorOf turns a decoder into a function that returns only the decoder's error.
func errorOf[T any](decode func([]byte) (T, error)) func([]byte) error {
	return func(b []byte) error {
		_, err := decode(b)
		return err
	}
}

// TestGoldenAttributes compares the id and the encoded value of each attribute with its golden
// file, and checks that the value can be decoded.
func TestGoldenAttributes(t *testing.T) {
	t.Parallel()
	for name, a := range storedAttributes(t) {
		goldentest.Check(t, name, append(binary.LittleEndian.AppendUint16(nil, a.id), a.value...))
		if a.decode == nil {
			continue
		}
		if err := a.decode(a.value); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestGoldenNotes compares the encoding of notes with the golden files. A note is the state that
// the jobs for events and replication store with a queued change of an object.
func TestGoldenNotes(t *testing.T) {
	t.Parallel()
	goldentest.CheckJSON[changes.Note](t, "note-event")
	goldentest.CheckJSON[replication.Note](t, "note-replication-0.5.0")

	// Clearing the fields that later releases have added must give the older formats.
	older := goldentest.Full[replication.Note]()
	older.Made = nil
	goldentest.Check(t, "note-replication", older.Encode())
	older.Retry = false
	older.Hides = nil
	older.Doubted = time.Time{}
	goldentest.Check(t, "note-replication-0.2.0", older.Encode())
}
