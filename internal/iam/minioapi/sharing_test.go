package minioapi_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"ostor/gateway/admin"
	"ostor/internal/s3client"
	"ostor/internal/testkit/must"
)

// publish sends an S3 PUT with the ACL public-read, and returns the status of the reply.
func (c client) publish(path string) int {
	c.t.Helper()
	r, err := http.NewRequestWithContext(c.t.Context(), http.MethodPut, path, nil)
	must.Succeed(c.t, err)
	r.Header.Set("X-Amz-Acl", "public-read")
	reply, err := c.s3().send(r)
	must.Succeed(c.t, err)
	must.Succeed(c.t, reply.Body.Close())
	return reply.StatusCode
}

// TestNothingGetsPublic checks users whose policy from MinIO allows s3:*. As in MinIO, their ACLs
// make nothing public, and they cannot change the bucket settings that MinIO lacks.
func TestNothingGetsPublic(t *testing.T) {
	t.Parallel()
	root := startStore(t)
	id := root.newAccount("owner")
	rootUser := root.as("owner")
	stranger := root.s3()
	stranger.keys = s3client.Keys{}
	rootUser.s3().run("PUT /box")

	// Grant s3:* in three ways through the API that mc uses. The user "named" gets a custom policy,
	// the user "canned" gets a built-in policy, and the access key "inline" has a policy of its
	// own.
	rootUser.run(putPolicy("all", "Allow s3:*"), addUser("named"), attach("all", "named"), addUser("canned"),
		attach("readwrite", "canned"), addKey("owner", "inline", `,"policy":`+policyOf("Allow s3:*")))

	// Create three more users, all with the policy that an import from MinIO stored in an earlier
	// release. The map has the access key and the e-mail address of each user. ostor takes the
	// users with the keys "imported" and "of-root" for imported ones, because their addresses have
	// no "@". The third user, with the key "native", has a real address, and so does not count as
	// imported.
	const ofOldImport = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["s3:*"],` +
		`"Resource":["arn:aws:s3:::*"]}]}`
	for key, address := range map[string]string{"imported": "imported", "of-root": "backup", "native": "a@b.org"} {
		_, _, err := admin.Call[admin.User](t.Context(), root.s3().send, "POST", "/users", "", admin.NewUser{
			Email: address, Owner: id, Policy: json.RawMessage(ofOldImport),
			Keys: []admin.NewKey{{AccessKey: key, SecretKey: secret}}})
		must.Succeed(t, err)
	}

	for _, name := range []string{"named", "canned", "inline", "imported", "of-root"} {
		c := root.as(name).s3()
		key := "/box/" + name
		// An upload and a new bucket succeed in spite of the public ACL, but setting that ACL on an
		// existing bucket or object is refused.
		for path, want := range map[string]int{key: 200, "/bucket-" + name: 200, "/box?acl": 501} {
			if got := c.publish(path); got != want {
				t.Errorf("%s: PUT %s: got %d, want %d", name, path, got, want)
			}
		}
		if got := c.publish(key + "?acl"); got != http.StatusNotImplemented {
			t.Errorf("%s: PutObjectAcl: got %d", name, got)
		}
		// Writing an ACL back unchanged succeeds, because s3cmd cp does that.
		c.run("PUT " + key + "?acl " + c.want("GET "+key+"?acl", 200, "FULL_CONTROL"))
		for _, path := range []string{key, "/box", "/bucket-" + name} {
			stranger.want("GET "+path, 403, "")
		}
		for setting := range strings.FieldsSeq("abac accelerate inventory&id=a logging ownershipControls " +
			"publicAccessBlock replication requestPayment website") {
			c.want("PUT /box?"+setting+" <x/>", 403, "")
		}
	}

	// The ACL public-read does make an object public for the user "native", who does not count as
	// imported from MinIO.
	root.as("native").publish("/box/native")
	stranger.want("GET /box/native", 200, "")

	// Replication writes with the rights of the root user, so a user must not get the right to
	// configure it through a bucket policy.
	const replicate = "PUT /box?replication <ReplicationConfiguration><Role>r</Role><Rule><Status>Enabled</Status>" +
		"<Prefix></Prefix><Destination><Bucket>arn:aws:s3:::two</Bucket></Destination></Rule>" +
		"</ReplicationConfiguration>"
	root.as("named").s3().run(`PUT /box?policy {"Statement":{"Effect":"Allow","Principal":"*","Action":"s3:*",` +
		`"Resource":"arn:aws:s3:::box"}}`)
	root.as("named").s3().want(replicate, 403, "")
	// The root user has the right, and fails only because the bucket has no versioning.
	rootUser.s3().want(replicate, 400, "Versioning")
}

// TestLimitOnLifetime checks that a Deny with the condition key svc:DurationSeconds limits new
// service accounts to one day. A key that never expires lacks that condition key, so the Deny
// refuses it only if its condition operator ends in IfExists.
func TestLimitOnLifetime(t *testing.T) {
	t.Parallel()
	root := startStore(t)
	for name, statusForever := range map[string]int{"NumericGreaterThan": 200, "NumericGreaterThanIfExists": 403} {
		root.run("PUT add-canned-policy?name="+name+` {"Statement":{"Effect":"Deny","Action":`+
			`"admin:CreateServiceAccount","Condition":{"`+name+`":{"svc:DurationSeconds":"86400"}}}}`,
			addUser(name), attach(name, name))
		c := root.as(name)
		for lifetime, want := range map[time.Duration]int{12 * time.Hour: 200, 48 * time.Hour: 403} {
			c.want(addKey("", "", `,"expiration":"`+time.Now().Add(lifetime).Format(time.RFC3339)+`"`), want, "")
		}
		c.want(addKey("", "", ""), statusForever, "")
	}
}

// TestDenyOfInformation checks that a Deny of admin:ServerInfo refuses `mc admin info`, but not the
// call for the usage.
func TestDenyOfInformation(t *testing.T) {
	t.Parallel()
	root := startStore(t)
	root.run(putPolicy("p", "Allow s3:*", "Deny admin:ServerInfo"), addUser("app"), attach("p", "app"))
	root.as("app").want("GET info", 403, "admin:ServerInfo")
	root.as("app").want("GET datausageinfo", 200, "")
}
