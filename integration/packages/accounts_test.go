//go:build linux

package packages

import (
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/integration/internal/transcript"
	"ostor/internal/testkit/must"
)

// propagationTime is the time within which the manual promises that all gateways apply a change.
const propagationTime = 5 * time.Second

// TestAccountGuides follows the guides for accounts, for the console, and for the features of
// buckets that need the operator.
func TestAccountGuides(t *testing.T) {
	begin(t)
	m := newServer(t)
	followAdministration(m)

	// The following guides run on the same store. They expect the bucket photos, and an aws command
	// that has the keys of the bucket's owner.
	r := m.reader()
	r.FollowPage("console.md")
	owner := m.newBucketOwner("owner@example.com", "photos")
	r.Type(transcript.Step{Prompt: "$", Command: `aws() { command aws --endpoint-url http://127.0.0.1:9000 "$@"; }
		export AWS_ACCESS_KEY_ID=` + owner.AccessKey + " AWS_SECRET_ACCESS_KEY=" + owner.SecretKey})
	followReplication(m, r)
	followEvents(m, r)
	r.Follow("encryption.md", "Save the key")
	typeAndCheck(r, transcript.Read(t, "encryption.md", "Turn encryption on"))
	followEncryptionReference(m, r)

	r.Fill("https://console.example.com", "http://127.0.0.1:9001").FollowPage("sign-on.md")
}

// followAdministration follows docs/administration.md. It leaves out the section about usage for a
// bill, which integration/e2e follows.
func followAdministration(m *machine) {
	// The page shows some of these commands failing. Allow any exit code for them, because their
	// output is still compared with the page.
	r := m.reader().MayFail("aws s3", "monitor bucket")
	for _, section := range [][][]transcript.Step{
		transcript.Read(m.t, "administration.md", "Create an account for a customer"),
		transcript.Read(m.t, "administration.md", "Add a user for one bucket"),
		transcript.Read(m.t, "administration.md", "Add a user for one folder"),
		transcript.Read(m.t, "administration.md", "Set a quota"),
		transcript.Read(m.t, "administration.md", "Limit requests and bandwidth"),
		transcript.Read(m.t, "administration.md", "Rotate an access key"),
		transcript.Read(m.t, "administration.md", "Add administrators"),
		transcript.Read(m.t, "administration.md", "Lock out or delete an account"),
	} {
		typeAndCheck(r, section)
	}
}

// typeAndCheck runs commands of the manual, and compares their output. After a command of the
// operator (prompt "#"), it waits until all gateways have the change before it runs a command of a
// client (prompt "$").
func typeAndCheck(r *transcript.Reader, transcripts [][]transcript.Step) {
	changed := false
	for _, step := range slices.Concat(transcripts...) {
		if changed && step.Prompt == "$" {
			time.Sleep(propagationTime)
		}
		r.Type(step)
		changed = step.Prompt == "#"
	}
}

// newBucketOwner creates an account with the given email address, and gives it a bucket with
// versioning. It returns the account's keys.
func (m *machine) newBucketOwner(address, bucket string) (k harness.Keys) {
	m.t.Helper()
	must.Succeed(m.t, json.Unmarshal([]byte(m.Run("ostor account create --json "+address)), &k))
	m.Run("ostor bucket create --versioning " + bucket + " --account " + address)
	return k
}

// followReplication follows docs/replication.md. The same machine also plays the remote destination
// server.
func followReplication(m *machine, r *transcript.Reader) {
	other := m.newBucketOwner("other@example.com", "photos-copy")
	r.Type(transcript.Step{Prompt: "$", Command: "echo old | aws s3 cp - s3://photos/old.txt"})
	// Allow a destination on this host, and wait until the gateway knows the setting.
	m.Run("ostor ctl put-settings ostor.local_replication.enabled=1")
	time.Sleep(propagationTime)
	r.Fill("https://s3.example.com", "http://127.0.0.1:9000").Fill("OTHER_ACCESS_KEY", other.AccessKey).
		Fill("OTHER_SECRET_KEY", other.SecretKey)
	r.Follow("replication.md", "Name the destination")
	r.Follow("replication.md", "Turn replication on")

	// The second command checks the copy, which takes a moment to arrive.
	check := transcript.Read(m.t, "replication.md", "Check a copy")[0]
	r.Type(check[0])
	r.Await(check[1])

	// old.txt is older than the rule, so it is only copied on request.
	m.Run("ostor admin replicate-bucket -b photos")
	r.Await(transcript.Step{Prompt: "#", Command: "ostor bucket show photos-copy",
		Shown: "...\nstores 10 B in 2 objects\n...\n"})
}

// followEvents follows docs/events.md with a webhook in the machine's network. The last event that
// the webhook gets must match the event that the page shows.
func followEvents(m *machine, r *transcript.Reader) {
	var mu sync.Mutex
	var last string
	hook := &httptest.Server{Config: &http.Server{ReadHeaderTimeout: rig.Timeout,
		Handler: http.HandlerFunc(func(_ http.ResponseWriter, request *http.Request) {
			// A read error needs no handling, because an incomplete event does not match.
			body, _ := io.ReadAll(request.Body)
			mu.Lock()
			defer mu.Unlock()
			last = string(body)
		})}}
	must.Succeed(m.t, rig.InNetworkOf(m.Pid, func() (err error) {
		hook.Listener, err = net.Listen("tcp", "127.0.0.1:0")
		return err
	}))
	hook.Start()
	m.t.Cleanup(hook.Close)
	r.Fill("https://example.com", hook.URL).FollowPage("events.md")

	// The event is the second code block of the page's last section.
	sections := transcript.Sections(m.t, "events.md")
	shown := sections[len(sections)-1].Blocks[1]
	await(m.t, "the event of the page", func() (string, bool) {
		mu.Lock()
		defer mu.Unlock()
		_, ok := transcript.Match(shown, last)
		return last, ok
	})
}

// followEncryptionReference follows docs/reference/encryption.md: it moves the cluster key out of
// the store, and adds a file with KMS keys. Encrypted objects must stay readable.
func followEncryptionReference(m *machine, r *transcript.Reader) {
	r.Follow("reference/encryption.md", "Keep the cluster key apart from the data")
	r.Follow("reference/encryption.md", "Keys in a file")
	r.Type(transcript.Step{Prompt: "$", Command: "aws s3 cp s3://photos/secret.txt -", Shown: "hello\n"})
	if left := m.Run("ls /var/lib/ostor/data/control"); strings.Contains(left, "cluster.key") {
		m.t.Errorf("the store still has a key:\n%s", left)
	}
}
