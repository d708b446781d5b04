//go:build linux

package upgrade

import (
	"fmt"
	"net/url"
	"strings"
	"syscall"
	"time"

	"ostor/internal/testkit/must"
)

// putSettings stores the cluster settings that the tests of features need. They switch off two
// defaults, shorten periods, and allow replicas and ID tokens from this machine.
func (s *store) putSettings() {
	args := []string{"put-settings", s.mount(), "ostor.sigv2.enabled=0", "ostor.default_cors.enabled=0"}
	if s.has("0.2.0") {
		args = append(args, "ostor.lifecycle.day_seconds=1", "ostor.bucket_logs.seconds=1",
			"ostor.local_replication.enabled=1")
	}
	if s.has("0.3.0") {
		args = append(args, "ostor.local_issuers.enabled=1")
	}
	s.rig.Run("ostor-ctl", args...)
}

// settings checks that the cluster settings which putSettings has stored stay in effect after the
// upgrade.
func settings(c client) checkAfterUpgrade {
	c.createBucket().store.askCommand("ostor-ctl", "get-settings", "--json")

	// The settings switch off the default CORS rule and signature version 2, so both requests fail.
	c.anonymous().ask(403, "OPTIONS key", "Origin: https://example.com", "Access-Control-Request-Method: GET")
	c.anonymous().ask(400, "GET ", "Authorization: AWS "+c.user.accessKey+":AAAAAAAAAAAAAAAAAAAAAAAAAAA=",
		"Date: "+time.Now().UTC().Format(time.RFC1123Z))
	return func() {
		var now map[string]string
		c.decode(c.store.rig.Run("ostor-ctl", "put-settings", "--json", "ostor.usage.days=30"), &now)
		if now["ostor.usage.days"] != "30" || now["ostor.sigv2.enabled"] != "0" {
			c.Errorf("after a change of ostor.usage.days, the settings are %v", now)
		}
	}
}

// quotas stores quotas and rate limits for a user and a bucket, and some objects that count against
// the quotas.
func quotas(c client) checkAfterUpgrade {
	c = c.as(c.newUser("owner")).versioned()

	// The two versions and the part use 12,000 bytes, of the user's quota of 20,000.
	c.put("key", content("old", 3000))
	c.put("key", content("new", 4000))
	c.delete("marked")
	c.begin("upload").add(1, content("part", 5000))
	owner := api + "/users/" + c.user.id
	bucket := api + "/buckets/" + c.bucket
	c.manager().do(200, "PATCH "+owner, `{"limits":{"quotaBytes":20000,"get":1001,"put":1002}}`)
	c.manager().do(200, "PATCH "+bucket, `{"limits":{"quotaBytes":30000,"list":1003,"delete":1004}}`)
	c.manager().put("/?ostor-limits&bandwidth&out=100000&bucket="+c.bucket, "")
	c.manage("set-quotas", "-b", c.bucket, "--objects", "100")
	c.manager().askAll(owner, "/?ostor-limits&bucket="+c.bucket)
	// The usage may take a while to show after a start.
	for _, target := range []string{bucket, owner + "/usage"} {
		c.manager().ask(200, "GET "+target).settles = true
	}
	return func() {
		// The old objects still count, so 9000 more bytes exceed the quota until the quota is
		// removed.
		c.do(403, "PUT large", content("large", 9000))
		c.put("small", content("small", 1000))
		c.manager().await(200, "GET "+bucket, `"totalBytes":13000`)
		c.manager().do(200, "PATCH "+owner, `{"limits":{"quotaBytes":null}}`)
		wait.For(c.T, "an answer", func() error {
			_, err := c.try(200, "PUT large", content("large", 9000))
			return err
		})
	}
}

// defaults stores the default limits of users and buckets. After the upgrade, removing one of them
// must keep the other.
func defaults(c client) checkAfterUpgrade {
	c.do(200, "PATCH "+api+"/defaults", `{"user":{"quotaBytes":100000000000},"bucket":{"list":100000}}`)
	c.askAll(api+"/defaults", api+"/info", api+"/targets", api+"/groups")
	return func() {
		c.do(200, "PATCH "+api+"/defaults", `{"bucket":{"list":null}}`)
		c.await(200, "GET "+api+"/defaults", "100000000000")
	}
}

// newOwner gives a bucket to another account. The stored ACLs of its objects still name the former
// owner.
func newOwner(c client) checkAfterUpgrade {
	former := c.as(c.newUser("former"))
	next := c.as(c.newUser("next"))
	former.createBucket().put("key", "x")
	c.manage("change-bucket-owner", "-b", c.bucket, "-e", next.user.email)
	next.await(200, "GET key", "")
	next.askAll("/", "key", "key?acl")
	former.askAll("/")
	former.ask(403, "GET key")
	return func() { next.put("key", "y") }
}

// audit checks that today's entries in the audit log continue the hash chain that the release has
// written.
func audit(c client) checkAfterUpgrade {
	u := c.newUser("subject")
	c.do(200, "PATCH "+api+"/users/"+u.id, `{"limits":{"get":5}}`)
	c.await(200, "GET "+api+"/audit?text="+u.id, u.email)
	c.askAll(api + "/audit?text=" + u.id)
	// The returned function runs after the upgrade.
	return func() {
		c.manage("delete-user", "-e", u.email)
		// ostor-ctl audit verifies the hash of every line, and fails if the chain is broken.
		out, err := c.store.output("ostor-ctl", "audit", "--json", "--subject", u.id)
		// The creation and the change of the user are the release's entries, and the deletion is
		// today's.
		if err != nil || strings.Count(out, "\n") < 3 || !strings.Contains(out, "delete-user") {
			c.Errorf("the audit log lacks old or new entries: %v\n%s", err, out)
		}
	}
}

// traffic checks that the request counts of a finished period survive the upgrade. It restarts the
// gateway first, because a stop finishes the current period.
func traffic(c client) checkAfterUpgrade {
	c.store.host.stop(c.store, syscall.SIGTERM)
	c.store.host.start(c.store)
	var list struct{ Periods []struct{ Name string } }
	c.decode(c.await(200, "GET "+api+"/traffic?over=true", "s3-usage").body, &list)
	name := url.PathEscape(list.Periods[0].Name)
	c.askAll(api+"/traffic/"+name, "/?ostor-usage&obj="+name)
	return func() {
		c.delete(api + "/traffic/" + name)
		c.do(404, "GET "+api+"/traffic/"+name, "")
	}
}

// nameServer returns the service id of the name server with the index i.
func nameServer(i int) string { return fmt.Sprintf("08%014x", i) }

// movedSlots moves slots from the first name server to the second, both before and after the
// upgrade.
func movedSlots(c client) checkAfterUpgrade {
	move := func(count string) {
		_, err := c.store.output("ostor-ctl", "slots", "move", "--service", nameServer(0), "--to", nameServer(1),
			"--count", count)
		must.Succeed(c.T, err)
	}
	move("700")
	return func() { move("300") }
}

// rotatedKey rotates the cluster key, both before and after the upgrade. So the release leaves
// objects and sessions that are encrypted with the original key, and users that are encrypted with
// the key from the first rotation.
func rotatedKey(c client) checkAfterUpgrade {
	rotate := func() {
		_, err := c.store.output("ostor-ctl", "rotate-cluster-key")
		must.Succeed(c.T, err)
	}
	rotate()
	return rotate
}
