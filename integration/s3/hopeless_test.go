package s3

import (
	"strings"
	"testing"

	"ostor/gateway"
)

// TestHopelessReplication checks that a replication rule is refused if its destination would refuse
// every copy. It tries a destination in this cluster, and one in another cluster.
func TestHopelessReplication(t *testing.T) {
	t.Parallel()
	s := newReplicatingSite(t)
	far := newReplicatingSite(t)
	const infrequent = "<StorageClass>STANDARD_IA</StorageClass>"
	// The bucket "near" replicates within its cluster, and the bucket "far" to the other cluster.
	for from, to := range map[string]*replicatingSite{"/near": s, "/far": far} {
		var geo []string // the headers that name a remote destination and its keys
		if to == far {
			key := far.alice.Keys[0]
			geo = []string{"X-Amz-Geo-Endpoint: " + far.gateway.URL, "X-Amz-Geo-Access-Key: " + key.AccessKey,
				"X-Amz-Geo-Access-Secret: " + key.Secret}
		}
		put := func(doc string) ask { return ask{method: "PUT", target: from + "?replication", header: geo, body: doc} }
		lock := func(bucket, rule string) ask {
			return ask{method: "PUT", target: bucket + "?object-lock", body: "<ObjectLockConfiguration>" +
				"<ObjectLockEnabled>Enabled</ObjectLockEnabled>" + rule + "</ObjectLockConfiguration>"}
		}
		s.versionedBucket(from[1:])
		to.versionedBucket("copies")

		// The destination has only the storage class STANDARD. A disabled rule may name another.
		s.want(400, "InvalidStorageClass", put(replicaRule("copies", "", infrequent)))
		s.want(400, "InvalidStorageClass", put(replicaRule("copies", "", "<StorageClass>GLACIER</StorageClass>")))
		s.want(200, "", put(strings.Replace(replicaRule("copies", "", infrequent), "Enabled", "Disabled", 1)))
		s.want(200, "", put(replicaRule("copies", "", "<StorageClass>STANDARD</StorageClass>")))
		// If a request has no X-Amz-Geo headers, the gateway must check the destination that an
		// earlier request has stored.
		geo = nil
		s.want(400, "InvalidStorageClass", put(replicaRule("copies", "", infrequent)))

		// The source gets object lock, which the destination lacks.
		s.want(200, "", lock(from, ""))
		// Without a default retention the rule is accepted, because the destination takes objects
		// that have no lock.
		s.want(200, "", put(replicaRule("copies", "", "")))
		// With a default retention, every object has a lock, so the destination needs object lock
		// too.
		s.want(200, "", lock(from, "<Rule><DefaultRetention><Mode>GOVERNANCE</Mode><Days>1</Days>"+
			"</DefaultRetention></Rule>"))
		s.want(400, "InvalidRequest", put(replicaRule("copies", "", "")))
		to.want(200, "", lock("/copies", ""))
		s.want(200, "", put(replicaRule("copies", "", "")))
	}

	// A rule must not name an invalid KMS key for the copies.
	s.want(400, "InvalidArgument", ask{method: "PUT", target: "/near?replication", body: replicaRule("copies",
		"<SourceSelectionCriteria><SseKmsEncryptedObjects><Status>Enabled</Status></SseKmsEncryptedObjects>"+
			"</SourceSelectionCriteria>",
		"<EncryptionConfiguration><ReplicaKmsKeyID>arn:aws:key</ReplicaKmsKeyID></EncryptionConfiguration>")})

	// If the destination accepts every storage class, the rule is accepted. The gateway's probe of
	// the destination must leave no multipart upload behind.
	anyClass := gateway.Options{AnyClass: func() bool { return true }}
	s.with(anyClass).want(200, "", ask{method: "PUT", target: "/near?replication",
		body: replicaRule("copies", "", infrequent)})
	key := far.alice.Keys[0]
	s.want(200, "", ask{method: "PUT", target: "/far?replication", body: replicaRule("copies", "", infrequent),
		header: []string{"X-Amz-Geo-Endpoint: " + far.with(anyClass).gateway.URL,
			"X-Amz-Geo-Access-Key: " + key.AccessKey, "X-Amz-Geo-Access-Secret: " + key.Secret}})
	if got := far.want(200, "", ask{method: "GET", target: "/copies?uploads"}); got.between("UploadId") != "" {
		t.Errorf("an upload was left behind: %s", got.body)
	}
}

// TestHopelessConfigurations checks that encryption, inventory, lifecycle, replication and website
// configurations are refused if they could never take effect. Each case also has a similar
// configuration that must be accepted.
func TestHopelessConfigurations(t *testing.T) {
	t.Parallel()
	s := newReplicatingSite(t)
	s.versionedBucket("box")
	s.versionedBucket("copies")
	noKMS := s.with(gateway.Options{})
	longest := strings.Repeat("k", 1024)
	const (
		encryption = "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault>{}" +
			"</ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>"
		byKMS     = "<SSEAlgorithm>aws:kms</SSEAlgorithm>"
		inventory = "<InventoryConfiguration><Id>a</Id><IsEnabled>true</IsEnabled><Destination><S3BucketDestination>" +
			"<Bucket>arn:aws:s3:::later</Bucket><Format>CSV</Format>{}</S3BucketDestination></Destination>" +
			"<IncludedObjectVersions>All</IncludedObjectVersions><Schedule><Frequency>Daily</Frequency></Schedule>" +
			"</InventoryConfiguration>"
		inventoryKey = "<Encryption><SSE-KMS><KeyId>{}</KeyId></SSE-KMS></Encryption>"
		lifecycle    = "<LifecycleConfiguration><Rule>{}<Status>Enabled</Status>" +
			"<Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>"
		prefix = "<Prefix>{}</Prefix>"
		host   = "<HostName>{}</HostName>"
	)
	// in puts a value into a document, in place of the first {}. Each case sends its document with
	// the good value and with the bad one.
	in := func(doc, value string) string { return strings.Replace(doc, "{}", value, 1) }
	// The field "at" is the site that gets the request, "what" is the query that names the setting,
	// and "code" is the error for the bad value.
	for _, tc := range []struct {
		at                   *site
		what, doc, good, bad string
		code                 string
	}{
		{noKMS, "encryption", encryption, "<SSEAlgorithm>AES256</SSEAlgorithm>", byKMS, "NotImplemented"},
		{s.site, "encryption", in(encryption, byKMS+"<KMSMasterKeyID>{}</KMSMasterKeyID>"), "later", "../x",
			"InvalidArgument"},
		{noKMS, "inventory&id=a", inventory, "", in(inventoryKey, "s3"), "NotImplemented"},
		{s.site, "inventory&id=a", in(inventory, inventoryKey), "later", "arn:aws:key", "InvalidArgument"},
		{s.site, "inventory&id=a", in(inventory, "<AccountId>{}</AccountId>"), s.alice.ID.String(), "123456789012",
			"InvalidArgument"},
		{s.site, "inventory&id=a", in(inventory, prefix), longest[:900], longest[:1000], "InvalidRequest"},
		{s.site, "inventory&id=a", strings.Replace(in(inventory, ""), "<Id>", "<Filter>"+prefix+"</Filter><Id>", 1),
			longest, longest + "k", "InvalidRequest"},
		{s.site, "lifecycle", in(lifecycle, prefix), longest, longest + "k", "InvalidRequest"},
		{s.site, "lifecycle", in(lifecycle, "<Filter>"+prefix+"</Filter>"), longest, longest + "k", "InvalidRequest"},
		{s.site, "replication", strings.Replace(replicationXML("copies"), "<Prefix>", "<Prefix>{}", 1), longest,
			longest + "k", "InvalidRequest"},
		{s.site, "website", "<WebsiteConfiguration><RedirectAllRequestsTo>" + host + "</RedirectAllRequestsTo>" +
			"</WebsiteConfiguration>", "example.com:8443/a", "https://example.com", "InvalidRequest"},
		{s.site, "website", "<WebsiteConfiguration><IndexDocument><Suffix>i</Suffix></IndexDocument><RoutingRules>" +
			"<RoutingRule><Redirect>" + host + "</Redirect></RoutingRule></RoutingRules></WebsiteConfiguration>",
			"example.com/?to=https://a", "http://example.com/", "InvalidRequest"},
	} {
		for value, code := range map[string]string{tc.good: "", tc.bad: tc.code} {
			body := in(tc.doc, value)
			got := tc.at.do(ask{method: "PUT", target: "/box?" + tc.what, body: body,
				header: []string{md5Header(body)}})
			if got.code() != code {
				t.Errorf("%s with %.60q: got %d %s, want %q", tc.what, value, got.status, got.body, code)
			}
		}
	}
}
