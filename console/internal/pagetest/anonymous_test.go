package pagetest

import (
	"encoding/json"
	"html"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"

	miniopolicy "github.com/minio/minio-go/v7/pkg/policy"
)

// withoutKey sends S3 an unsigned request, and checks the status of the reply.
func withoutKey(t *testing.T, want int, method, address string) {
	t.Helper()
	b := newBrowser(t)
	b.home = server.Endpoint
	if status, _, _ := b.send(method, strings.TrimPrefix(address, b.home), "", ""); status != want {
		t.Errorf("%s %s: got %d, want %d", method, address, status, want)
	}
}

// policyOf returns the policy of a bucket, or the text of the error if it cannot be read.
func policyOf(t *testing.T, bucket string) string {
	t.Helper()
	out, err := client().GetBucketPolicy(t.Context(), bucket)
	if err != nil {
		return err.Error()
	}
	return out
}

// TestAnonymousAccess adds and removes rules for anonymous access, and checks their effect with
// unsigned requests. The policy's other statement must stay as it was.
func TestAnonymousAccess(t *testing.T) {
	t.Parallel()
	const settings = "/buckets/anon/settings"
	b := asAdmin(t)
	b.must("created", "/buckets", "name", "anon")
	for _, key := range []string{"a*/1", "ab/1", "b?/1", "bc/1", "${aws:username}/1", "in/1"} {
		put(t, "anon", key, "text")
	}
	const other = `{"Sid":"a<b","Effect":"Deny","Principal":"*","Action":"s3:PutObjectAcl",` +
		`"Resource":"arn:aws:s3:::anon/*"}`
	before := `{"Id":"mine","Statement":[` + other + `],"Version":"2012-10-17"}`
	b.must("Policy saved", settings, "do", "policy", "policy", before)

	// Characters that are special in policies must count literally in a prefix.
	for _, prefix := range []string{"a*", "b?", "${aws:username}"} {
		b.must("Objects that begin with "+prefix+"<", settings, "do", "add-anonymous", "prefix", prefix,
			"access", "read")
		withoutKey(t, 200, "GET", "/anon/"+url.PathEscape(prefix)+"/1")
		withoutKey(t, 200, "GET", "/anon?prefix="+url.QueryEscape(prefix))
		withoutKey(t, 403, "PUT", "/anon/"+url.PathEscape(prefix)+"/2")
	}
	b.must("delete objects", settings, "do", "add-anonymous", "prefix", "in/", "access", "both")
	withoutKey(t, 200, "GET", "/anon/in/1")
	// A new rule for the same prefix replaces the old one.
	b.must("Rule added", settings, "do", "add-anonymous", "prefix", "in/", "access", "write")
	withoutKey(t, 200, "PUT", "/anon/in/2")
	for _, path := range []string{"/ab/1", "/bc/1", "/in/1", "", "?prefix=a", "?prefix=ab", "?prefix=in/"} {
		withoutKey(t, 403, "GET", "/anon"+path)
	}
	b.refuses(400, "slash", settings, "do", "add-anonymous", "prefix", "/in", "access", "read")
	b.refuses(400, "out of date", settings, "do", "add-anonymous", "access", "all")
	b.refuses(409, "have changed", settings, "do", "remove-anonymous", "pattern", "gone*")

	// While Block Public Access is on, no rule can be added. Turn it off again, and remove all
	// rules.
	b.must("rules here have no effect", settings, "do", "block", "on", "1")
	b.refuses(403, "Block Public Access", settings, "do", "add-anonymous", "access", "read")
	page := b.must("may make objects public", settings, "do", "block")
	for _, m := range regexp.MustCompile(`name="pattern" value="([^"]*)"`).FindAllStringSubmatch(page, -1) {
		b.must("Rule removed", settings, "do", "remove-anonymous", "pattern", html.UnescapeString(m[1]))
	}
	if after := policyOf(t, "anon"); after != before {
		t.Errorf("the policy is %s", after)
	}

	// The policy language of 2008 cannot escape an asterisk.
	b.must("Policy saved", settings, "do", "policy", "policy", strings.Replace(before, "2012", "2008", 1))
	b.refuses(400, "too old", settings, "do", "add-anonymous", "prefix", "a*", "access", "read")
}

// TestRemoveBlockedRules checks that under Block Public Access the page offers to remove all rules
// for anonymous access at once, and that this keeps the policy's other statement.
func TestRemoveBlockedRules(t *testing.T) {
	t.Parallel()
	const settings = "/buckets/blocked/settings"
	b := asAdmin(t)
	b.must("created", "/buckets", "name", "blocked")
	const before = `{"Statement":[{"Effect":"Deny","Principal":"*","Action":"s3:PutObjectAcl",` +
		`"Resource":"arn:aws:s3:::blocked/*"}],"Version":"2012-10-17"}`
	b.must("Policy saved", settings, "do", "policy", "policy", before)
	for _, prefix := range []string{"a/", "b/"} {
		b.must("Rule added", settings, "do", "add-anonymous", "prefix", prefix, "access", "both")
	}
	b.must(`value="clear-anonymous"`, settings, "do", "block", "on", "1")
	b.hides(settings, `value="remove-anonymous"`)
	b.must("On: nothing in this bucket is public", settings, "do", "clear-anonymous")
	if after := policyOf(t, "blocked"); after != before {
		t.Errorf("the policy is %s", after)
	}
}

// TestAnonymousRuleByHand writes two rules in one statement, and removes one of them. The other
// rule must not gain any rights.
func TestAnonymousRuleByHand(t *testing.T) {
	t.Parallel()
	const settings = "/buckets/by-hand/settings"
	b := asAdmin(t)
	b.must("created", "/buckets", "name", "by-hand")
	put(t, "by-hand", "a/1", "text")
	put(t, "by-hand", "b/1.png", "text")
	b.must("match the pattern b/*.png", settings, "do", "policy", "policy", `{"Statement":{"Effect":"Allow",
		"Principal":"*","Action":"s3:GetObject",
		"Resource":["arn:aws:s3:::by-hand/a/*","arn:aws:s3:::by-hand/b/*.png"]}}`)
	b.must("Rule removed", settings, "do", "remove-anonymous", "pattern", "b/*.png")
	withoutKey(t, 200, "GET", "/by-hand/a/1")
	withoutKey(t, 403, "GET", "/by-hand/b/1.png")
	withoutKey(t, 403, "GET", "/by-hand?prefix=a/")
	b.must("Rule removed", settings, "do", "remove-anonymous", "pattern", "a/*")
	if doc := policyOf(t, "by-hand"); !strings.Contains(doc, "NoSuchBucketPolicy") {
		t.Errorf("the policy is %s", doc)
	}
}

// TestAnonymousRulesOfMC checks that the library of mc understands the rules that the form writes,
// and that the form understands those of mc.
func TestAnonymousRulesOfMC(t *testing.T) {
	t.Parallel()
	const bucket, settings = "of-mc", "/buckets/of-mc/settings"
	b := asAdmin(t)
	b.must("created", "/buckets", "name", bucket)
	levels := map[string]miniopolicy.BucketPolicy{"read": "readonly", "write": "writeonly", "both": "readwrite"}
	for access, level := range levels {
		for prefix, title := range map[string]string{"": "All objects", "dir/": "Objects that begin with dir/"} {
			// The form writes a rule, and mc reads it.
			b.must(title, settings, "do", "add-anonymous", "prefix", prefix, "access", access)
			var p miniopolicy.BucketAccessPolicy
			if err := json.Unmarshal([]byte(policyOf(t, bucket)), &p); err != nil {
				t.Fatal(err)
			}
			if got := miniopolicy.GetPolicy(p.Statements, bucket, prefix); got != level {
				t.Errorf("mc takes %s of %q for %s", access, prefix, got)
			}

			// mc writes the same rule, and the form shows and removes it.
			p.Statements = miniopolicy.SetPolicy(nil, level, bucket, prefix)
			doc, err := json.Marshal(p)
			if err != nil {
				t.Fatal(err)
			}
			page := b.must(title, settings, "do", "policy", "policy", string(doc))
			if strings.Count(page, `name="pattern"`) != 1 {
				t.Errorf("the form does not show one rule for %s", doc)
			}
			b.must("Rule removed", settings, "do", "remove-anonymous", "pattern", prefix+"*")
			if left := policyOf(t, bucket); !strings.Contains(left, "NoSuchBucketPolicy") {
				t.Errorf("%s is left of %s", left, doc)
			}
		}
	}
}

// TestPublicAddress checks that the page of a public object shows a URL that works without a key,
// and that the page of a private object shows none.
func TestPublicAddress(t *testing.T) {
	t.Parallel()
	b := asAdmin(t)
	b.must("created", "/buckets", "name", "addresses")
	b.must("Rule added", "/buckets/addresses/settings", "do", "add-anonymous", "prefix", "pub/", "access", "read")
	address := regexp.MustCompile(`Public address<span class="copy"><textarea[^>]*>([^<]+)<`)
	for key, want := range map[string]string{
		"pub/a b+?#%ä.txt": "pub/a%20b%2B%3F%23%25%C3%A4.txt", "pub/../x": "pub%2F..%2Fx", "private": "",
	} {
		put(t, "addresses", key, "text")
		_, page := b.get("/buckets/addresses/object?key=" + url.QueryEscape(key))
		switch m := address.FindStringSubmatch(page); {
		case m == nil && want == "": // a private object has no address
		case m == nil || m[1] != server.Endpoint+"/addresses/"+want:
			t.Errorf("%q has the address %q, want %q", key, m, want)
		default:
			withoutKey(t, http.StatusOK, "GET", m[1])
		}
	}
	b.must("Nothing in this bucket is public", "/buckets/addresses/settings", "do", "block", "on", "1")
	b.hides("/buckets/addresses/object?key=pub/../x", "Public address")
}
