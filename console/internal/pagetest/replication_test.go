package pagetest

import (
	"encoding/json"
	"net/url"
	"strings"
	"testing"
	"time"

	"ostor"
	"ostor/gateway/admin"
	"ostor/internal/s3client"
	"ostor/internal/testkit/testhttp"
)

// awaits polls a page until it has a text, and fails the test if that takes two minutes.
func (b *browser) awaits(path, text string) {
	b.t.Helper()
	for end := time.Now().Add(2 * time.Minute); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		if _, page := b.get(path); strings.Contains(page, text) {
			return
		}
	}
	b.shows(path, text)
}

// TestReplication adds and removes replication rules within one store, beside a rule of the older
// schema, and checks that an object is copied.
func TestReplication(t *testing.T) {
	t.Parallel()
	const settings = "/buckets/original/settings"
	b := asAdmin(t)
	b.must("created", "/buckets", "name", "original")
	b.shows(settings, "Replication needs versioning")
	b.must("No objects are copied", settings, "do", "versions", "on", "1")
	for _, name := range []string{"copy-1", "copy-2"} {
		b.must("created", "/buckets", "name", name, "versions", "1")
	}
	send(t, "PUT", "original", "replication", "<ReplicationConfiguration><Role>role</Role><Rule>"+
		"<Status>Disabled</Status><Prefix>old/</Prefix>"+ // version 1 of the schema
		"<Destination><Bucket>arn:aws:s3:::copy-1</Bucket></Destination></Rule></ReplicationConfiguration>")
	b.refuses(400, "must exist", settings, "do", "add-replication", "destination", "missing")
	b.refuses(400, "another destination", settings, "do", "add-replication", "destination", "copy-2",
		"endpoint", server.Endpoint, "access-key", server.AccessKey, "secret-key", server.SecretKey)
	b.must("Enabled. Deletions are not replicated", settings, "do", "add-replication", "prefix", "new/",
		"destination", "copy-2")
	b.shows(settings, "Objects that begin with old/ → copy-1", "Disabled. Deletions are replicated")
	put(t, "original", "new/a", "text")
	b.awaits("/buckets/copy-2/object?key=new/a", "REPLICA")
	b.awaits(settings, "Of 1 version: 0 pending, 0 failed")

	// A rule is removed by its position, and only if its title still matches.
	remove := []string{"do", "remove-replication", "rule", "0", "title"}
	b.refuses(409, "have changed", settings,
		append(remove, "Objects that begin with new/ → copy-2 on this server")...)
	b.must("new/ → copy-2", settings, append(remove, "Objects that begin with old/ → copy-1 on this server")...)
	b.must("No objects are copied", settings,
		append(remove, "Objects that begin with new/ → copy-2 on this server")...)
}

// TestReplicationToAnotherServer replicates from a second store, "here", to the shared one,
// "there". The form must never send copies to another server than the user means.
func TestReplicationToAnotherServer(t *testing.T) {
	t.Parallel()
	store := storeWithCustomer(t)
	there := asAdmin(t)
	here := newBrowser(t)
	there.must("created", "/buckets", "name", "far", "versions", "1")
	here.home = store.Console
	here.must("Sign out", "/login", "access-key", store.AccessKey, "secret-key", store.SecretKey)
	// The other store has a private address, which replication refuses by default.
	here.must("Settings saved", "/admin/settings", "ostor.local_replication.enabled", "1")
	const settings = "/buckets/own/settings"
	here.must("Old versions are kept", settings, "do", "versions", "on", "1")
	form := url.Values{"do": {"add-replication"}, "destination": {"far"}, "endpoint": {server.Endpoint},
		"access-key": {server.AccessKey}, "secret-key": {server.SecretKey}}
	_, page := here.post(settings, form)
	for end := time.Now().Add(time.Minute); strings.Contains(page, "private address") && time.Now().Before(end); {
		time.Sleep(50 * time.Millisecond) // the new setting takes a few seconds to reach the gateway
		_, page = here.post(settings, form)
	}
	if !strings.Contains(page, "All objects → far") || strings.Contains(page, server.SecretKey) {
		t.Fatalf("the page is\n%s", page)
	}
	here.must("copied", "/buckets/own/folder", "name", "copied")
	there.awaits("/buckets/far", "copied")

	// Create a local bucket with the name of the remote one. No new rule may confuse the two.
	here.must("created", "/buckets", "name", "far", "versions", "1")
	// The function "add" returns the form of a rule whose destination is the bucket "far". The
	// function "on" returns that form together with a store's endpoint and key.
	add := func(fields ...string) []string { return append(fields, "do", "add-replication", "destination", "far") }
	on := func(s *ostor.Server) []string {
		return add("endpoint", s.Endpoint+"/", "access-key", s.AccessKey, "secret-key", s.SecretKey)
	}
	// While a rule copies to the other server, a rule for the local bucket "far" is refused, and
	// the other way round.
	here.refuses(400, "is on "+server.Endpoint, settings, add()...)
	here.refuses(400, "is on "+server.Endpoint, settings, on(store)...)
	here.must("Rule added", settings, on(server)...)
	here.must("b/ → far on "+server.Endpoint, settings, add("prefix", "b/", "endpoint", server.Endpoint)...)
	here.must("No objects are copied", settings, "do", "clear-replication")
	here.must("All objects → far on this server", settings, add()...)
	here.refuses(400, "is on this server", settings, on(server)...)
	here.refuses(400, "needs a key", settings, add("endpoint", server.Endpoint)...)
	here.must("No objects are copied", settings, "do", "clear-replication")

	// The operator can set the server of a destination before there is a rule. The form must then
	// respect that server.
	target := `{"bucket":"far","endpoint":"` + server.Endpoint + `","accessKey":"` + server.AccessKey +
		`","secretKey":"` + server.SecretKey + `"}`
	c := s3client.Client{Endpoint: url.URL{Scheme: "http", Host: strings.TrimPrefix(store.Endpoint, "http://")},
		Region: "us-east-1", Clock: time.Now, Send: testhttp.Client.Do,
		Keys: s3client.Static(s3client.Keys{AccessKey: store.AccessKey, SecretKey: store.SecretKey})}
	_, _, err := admin.Call[json.RawMessage](t.Context(), c.Forward, "PUT", "/buckets/own/replication-target", "",
		json.RawMessage(target))
	if err != nil {
		t.Fatal(err)
	}
	here.refuses(400, "is on "+server.Endpoint, settings, add()...)
	here.must("far on "+server.Endpoint, settings, add("endpoint", server.Endpoint)...)
}

// TestReplicationToDeletedBuckets checks that the replication of a bucket can be removed after its
// destinations have been deleted.
func TestReplicationToDeletedBuckets(t *testing.T) {
	t.Parallel()
	const settings = "/buckets/left/settings"
	b := asAdmin(t)
	b.must("created", "/buckets", "name", "left", "versions", "1")
	gone := []string{"gone-1", "gone-2"}
	for _, name := range gone {
		b.must("created", "/buckets", "name", name, "versions", "1")
		b.must("Rule added", settings, "do", "add-replication", "destination", name)
	}
	for _, name := range gone {
		send(t, "DELETE", name, "", "")
	}
	b.shows(settings, `value="clear-replication"`)
	b.must("No objects are copied", settings, "do", "clear-replication")
}
