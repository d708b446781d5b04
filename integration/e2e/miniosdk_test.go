//go:build linux

package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"mime/multipart"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/cors"
	"github.com/minio/minio-go/v7/pkg/credentials"
	ilm "github.com/minio/minio-go/v7/pkg/lifecycle"
	"github.com/minio/minio-go/v7/pkg/notification"
	"github.com/minio/minio-go/v7/pkg/policy"
	copies "github.com/minio/minio-go/v7/pkg/replication"
	"github.com/minio/minio-go/v7/pkg/sse"
	"github.com/minio/minio-go/v7/pkg/tags"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testhttp"
)

// TestMinIOLibraries calls every method of minio-go and minio-js against MinIO and against ostor.
// The results may differ only as testdata/minio-libraries.txt says. The differences in
// docs/reference/minio.md are based on that file.
func TestMinIOLibraries(t *testing.T) {
	t.Parallel()
	const kms = "MINIO_KMS_SECRET_KEY=key:AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="
	// results has the results of MinIO first, and then those of ostor.
	var results [2][]sdkResult
	for i, name := range []string{"minio", "ostor"} {
		w := newTwin(t).start(name, kms)
		results[i] = slices.Concat(runMinIOGo(t, w), runMinIOJS(t, w))
	}
	if len(results[0]) != len(results[1]) {
		t.Fatalf("%d calls at MinIO, and %d at ostor", len(results[0]), len(results[1]))
	}
	var got []string
	for i, theirs := range results[0] {
		if line := difference(theirs.Result, results[1][i].Result); line != "" {
			got = append(got, theirs.Call+": "+line)
		}
	}

	// The differences must be exactly those that the file lists.
	known, err := os.ReadFile("testdata/minio-libraries.txt")
	must.Succeed(t, err)
	want := slices.DeleteFunc(strings.Split(string(known), "\n"), func(l string) bool { return l == "" || l[0] == '#' })
	for _, line := range got {
		if !slices.Contains(want, line) {
			t.Errorf("a new difference: %s", line)
		}
	}
	for _, line := range want {
		if !slices.Contains(got, line) {
			t.Errorf("no difference any more: %s", line)
		}
	}
}

// sdkResult is the result of one call of a MinIO library.
type sdkResult struct {
	Call   string
	Result any // maps, slices and values, as encoding/json decodes them
}

// serverSpecific matches the paths of fields that always differ between two servers, because they
// name a server, a user or a time.
var serverSpecific = regexp.MustCompile(`(?i)\.(owner|initiator|grant|location|bucketarn|bucketregion|date|` +
	`last-?modified|modtime|creationdate|initiated|headers|server|vary|x-amz-(request-id|id-2)|` +
	`x-(ratelimit|xss|content-type)[^.]*|strict-transport-security|eventtime|sequencer|responseelements|` +
	`requestparameters|useridentity|owneridentity|source)(\.|$)`)

// position matches an array index in the path of a field.
var position = regexp.MustCompile(`\.\d+\b`)

// difference names the fields of MinIO's result that are missing or different in ostor's result. It
// returns "" if there are none. ostor's result may have additional fields, such as checksums.
func difference(theirs, ours any) string {
	theirFields := map[string]string{}
	ourFields := map[string]string{}
	flatten(theirFields, "", theirs)
	flatten(ourFields, "", ours)
	// If the calls have not ended with the same error code, report only the codes.
	if theirFields[".error"] != ourFields[".error"] {
		return fmt.Sprintf("MinIO %q, ostor %q", theirFields[".error"], ourFields[".error"])
	}
	var fields []string
	for field := range theirFields {
		if theirFields[field] != ourFields[field] {
			// Drop the array indexes from the path, so that a field which differs in many elements
			// is named only once.
			fields = append(fields, strings.Trim(position.ReplaceAllString(field, ""), "."))
		}
	}
	slices.Sort(fields)
	return strings.Join(slices.Compact(fields), " ")
}

// flatten stores each non-empty value of a decoded JSON document in the map to, under a path such
// as ".0.Key". Version ids and upload ids differ between servers, so it stores only that they
// exist.
func flatten(to map[string]string, path string, v any) {
	switch v := v.(type) {
	case map[string]any:
		for name, v := range v {
			flatten(to, path+"."+name, v)
		}
	case []any:
		for i, v := range v {
			flatten(to, fmt.Sprint(path, ".", i), v)
		}
	default:
		text := fmt.Sprint(v)
		name := strings.ToLower(strings.ReplaceAll(path, "-", ""))
		isID := strings.Contains(name, "versionid") || strings.Contains(name, "uploadid")
		if isID && text != "null" && text != "" {
			text = "an id"
		}
		// Leave out the fields that always differ between servers, such as owners and times.
		if v != nil && text != "" && !serverSpecific.MatchString(path) {
			to[path] = text
		}
	}
}

// runMinIOJS runs a script that calls each method of minio-js against a server, and returns the
// results.
func runMinIOJS(t *testing.T, w *twin) (results []sdkResult) {
	script, err := os.ReadFile("testdata/minio-js.cjs")
	must.Succeed(t, err)
	node, err := exec.LookPath("node")
	must.Succeed(t, err)
	cmd := w.Command(t.Context(), []string{"NODE_PATH=" + os.Getenv("NODE_PATH"), "SERVER=" + w.url()}, node, "-")
	cmd.Stdin = bytes.NewReader(script)
	must.Succeed(t, json.Unmarshal([]byte(harness.Run(t, cmd)), &results))
	return results
}

// goCalls calls methods of minio-go by their names, and records the results.
type goCalls struct {
	t       *testing.T
	core    *minio.Core
	called  map[string]bool
	results []sdkResult
}

// call calls the method of minio-go that the first word of label names, and records the results.
// The prefix "Core." selects a method of minio.Core. call supplies the context, and zero values for
// missing arguments. It returns the method's first result.
func (g *goCalls) call(label string, args ...any) any {
	name, _, _ := strings.Cut(label, " ")
	g.called[name] = true
	m := reflect.ValueOf(g.core.Client).MethodByName(name)
	if short, ok := strings.CutPrefix(name, "Core."); ok {
		m = reflect.ValueOf(g.core).MethodByName(short)
	}
	ctx, cancel := context.WithTimeout(g.t.Context(), rig.Timeout)
	defer cancel()
	if m.Type().In(0) == reflect.TypeFor[context.Context]() {
		args = append([]any{ctx}, args...)
	}

	// Convert the arguments to the types of the parameters. A variadic parameter stays empty.
	var in []reflect.Value
	for i := range m.Type().NumIn() {
		kind := m.Type().In(i)
		isVariadic := m.Type().IsVariadic() && i == m.Type().NumIn()-1
		if i < len(args) && args[i] != nil {
			in = append(in, reflect.ValueOf(args[i]).Convert(kind))
		} else if !isVariadic {
			in = append(in, reflect.Zero(kind))
		}
	}
	// call cannot fill a variadic parameter. For such arguments, call the method directly, and pass
	// its results to g.record.
	if m.Type().IsVariadic() && len(args) >= m.Type().NumIn() {
		panic("pass the last arguments of " + name + " with record")
	}
	out := m.Call(in)
	values := make([]any, len(out))
	for i := range out {
		values[i] = out[i].Interface()
	}
	g.record(label, values...)
	return values[0]
}

// record adds the values that a call has returned to g.results, and marks the method that label
// names as called. Of a failed call it keeps only the error code.
func (g *goCalls) record(label string, values ...any) {
	name, _, _ := strings.Cut(label, " ")
	g.called[name] = true
	var result any
	if values, err := drain(values); err != nil {
		code := minio.ToErrorResponse(err).Code
		// Record the error code, or the word "failure" if the error has no code.
		result = map[string]any{"error": strings.Fields(code + " failure")[0]}
	} else {
		// Convert the values to plain maps and slices, as the results of minio-js are.
		b, err := json.Marshal(values)
		must.Succeed(g.t, err)
		must.Succeed(g.t, json.Unmarshal(b, &result))
	}
	g.results = append(g.results, sdkResult{"minio-go " + label, result})
}

// drain replaces the channels, iterators and readers among values with what they yield. If a value
// is an error, or yields one, drain returns that error.
func drain(values []any) (all []any, err error) {
	// A method returns its error last, so search from the end.
	for i := len(values) - 1; i >= 0; i-- {
		if err, ok := values[i].(error); ok {
			return nil, err
		}
	}
	for _, value := range values {
		v := reflect.ValueOf(value)
		var items []any
		switch r, isReader := value.(io.Reader); {
		case isReader:
			b, err := io.ReadAll(r)
			if err != nil {
				return nil, err
			}
			all = append(all, fmt.Sprintf("%d bytes: %.100s", len(b), b))
			continue
		// An iterator with two values yields an item and an error.
		case v.Kind() == reflect.Func && v.Type().CanSeq2():
			for item, err := range v.Seq2() {
				items = append(items, item.Interface(), err.Interface())
			}
		// A channel, or an iterator with one value, yields items that have a field Err.
		case v.Kind() == reflect.Chan, v.Kind() == reflect.Func:
			for item := range v.Seq() {
				items = append(items, item.Interface(), item.FieldByName("Err").Interface())
			}
		default:
			// Record a pointer that has a String method, such as a URL, as its text.
			if text, ok := value.(fmt.Stringer); ok && v.Kind() == reflect.Pointer && !v.IsNil() {
				value = text.String()
			}
			all = append(all, value)
			continue
		}
		// The items may include errors. Drain the items too, to find these errors.
		items, err = drain(items)
		if err != nil {
			return nil, err
		}
		all = append(all, items)
	}
	return all, nil
}

// fetch sends a presigned request, and records its status and body.
func (g *goCalls) fetch(label, method string, u *url.URL, h http.Header, body io.Reader) {
	r, err := http.NewRequestWithContext(g.t.Context(), method, u.String(), body)
	must.Succeed(g.t, err)
	maps.Copy(r.Header, h)
	reply, err := testhttp.Client.Do(r)
	must.Succeed(g.t, err)
	defer reply.Body.Close()
	g.record(label, reply.StatusCode, reply.Body)
}

// onlyInClient lists the methods of minio-go that send no request, so that the test need not call
// them.
const onlyInClient = `CredContext EndpointURL GetCreds HealthCheck IsOffline IsOnline SetAppInfo SetS3EnableDualstack
	SetS3TransferAccelerate TraceErrorsOnlyOff TraceErrorsOnlyOn TraceOff TraceOn UploadLimits`

// runMinIOGo calls each method of minio-go against a server, and returns the results. The test
// fails if a method of the library is left out.
func runMinIOGo(t *testing.T, w *twin) []sdkResult {
	core, err := minio.NewCore(w.Address, &minio.Options{MaxRetries: 1, TrailingHeaders: true,
		Creds: credentials.NewStaticV4(w.Keys.AccessKey, w.Keys.SecretKey, "")})
	must.Succeed(t, err)
	g := &goCalls{t: t, core: core, called: map[string]bool{}}
	g.buckets()
	g.objects(w.Dir)
	g.links()
	g.uploads()
	g.versions()
	g.extensions()
	g.removals()

	// Make sure that no method of the library was left out.
	for _, kind := range []reflect.Type{reflect.TypeFor[*minio.Client](), reflect.TypeFor[*minio.Core]()} {
		for m := range kind.Methods() {
			called := g.called[m.Name] || g.called["Core."+m.Name]
			if !called && !slices.Contains(strings.Fields(onlyInClient), m.Name) {
				t.Errorf("nothing calls %s", m.Name)
			}
		}
	}
	return g.results
}

// buckets calls the methods of minio-go that create buckets, and that read and write their
// configurations.
func (g *goCalls) buckets() {
	g.call("MakeBucket", "box")
	g.call("MakeBucket again", "box")
	g.call("MakeBucket locked", "lock", minio.MakeBucketOptions{ObjectLocking: true})
	g.call("BucketExists", "box")
	g.call("BucketExists missing", "missing")
	g.call("ListBuckets")
	g.call("GetBucketLocation", "box")
	for _, what := range []string{"Cors", "Encryption", "Lifecycle", "Notification", "Policy", "Replication", "Tagging",
		"Versioning", "ObjectLockConfig"} {
		g.call("GetBucket"+what+" unset", "box")
		g.call("GetBucket"+what+" missing", "missing")
	}
	g.call("SetBucketCors", "box", cors.NewConfig([]cors.Rule{{AllowedMethod: []string{"GET"},
		AllowedOrigin: []string{"*"}}}))
	g.call("SetBucketEncryption", "box", sse.NewConfigurationSSES3())
	g.call("GetBucketEncryption", "box")
	g.call("RemoveBucketEncryption", "box")

	// Try lifecycle rules of several kinds.
	week := ilm.Rule{ID: "week", Status: "Enabled", Expiration: ilm.Expiration{Days: 7}}
	older := week
	older.ID = "older"
	older.Prefix = "tmp/"
	newest := ilm.Rule{ID: "keep", Status: "Enabled"}
	newest.NoncurrentVersionExpiration.NewerNoncurrentVersions = 2
	all := week
	all.Expiration.DeleteAll = true
	for _, c := range []struct {
		label string
		rules []ilm.Rule
	}{{"whole bucket", []ilm.Rule{week}}, {"mixed", []ilm.Rule{week, older}},
		{"newest versions", []ilm.Rule{newest}}, {"all versions", []ilm.Rule{all}}} {
		g.call("SetBucketLifecycle "+c.label, "box", &ilm.Configuration{Rules: c.rules})
	}
	g.call("SetBucketLifecycle", "box", &ilm.Configuration{Rules: []ilm.Rule{week}})
	g.call("GetBucketLifecycle", "box")
	conf, _, err := g.core.GetBucketLifecycleWithInfo(g.t.Context(), "box")
	g.record("GetBucketLifecycleWithInfo", conf, err)
	g.call("SetBucketLifecycle none", "box", ilm.NewConfiguration())

	queue := notification.NewConfig(notification.NewArn("minio", "sqs", "", "none", "webhook"))
	queue.AddEvents(notification.ObjectCreatedAll)
	var events notification.Configuration
	events.AddQueue(queue)
	g.call("SetBucketNotification unknown target", "box", events)
	g.call("RemoveAllBucketNotification", "box")

	g.call("SetCannedBucketPolicy", "box", policy.BucketPolicyReadOnly)
	g.call("SetBucketPolicy", "box", `{"Version":"2012-10-17","Statement":[{"Effect":"Allow",`+
		`"Principal":{"AWS":["*"]},"Action":["s3:GetObject"],"Resource":["arn:aws:s3:::box/*"]}]}`)
	g.call("Core.GetBucketPolicy", "box")
	g.call("Core.PutBucketPolicy all buckets", "box", `{"Version":"2012-10-17","Statement":[{"Effect":"Allow",`+
		`"Principal":"*","Action":["s3:ListAllMyBuckets","s3:HeadBucket","s3:CreateBucket","s3:ListBucket",`+
		`"s3:ListenBucketNotification"],"Resource":["arn:aws:s3:::*"]}]}`)
	g.call("SetBucketPolicy none", "box", "")
	g.call("SetBucketTagging", "box", someMinIOTags(g.t))
	g.call("GetBucketTagging", "box")
	g.call("RemoveBucketTagging", "box")
}

// someMinIOTags returns two tags as minio-go takes them. One of them has an empty value.
func someMinIOTags(t *testing.T) *tags.Tags {
	const withLimitsOfObject = true
	set, err := tags.NewTags(map[string]string{"a": "b c", "empty": ""}, withLimitsOfObject)
	must.Succeed(t, err)
	return set
}

// objects calls the methods of minio-go that write, read, copy, list and watch objects. dir has the
// sample files, and gets a download.
func (g *goCalls) objects(dir string) {
	text := func() io.Reader { return strings.NewReader("a,b\n1,2\n") }
	const textSize, unknownSize = 8, -1

	// Write objects.
	g.call("PutObject", "box", "dir/a.csv", text(), textSize, minio.PutObjectOptions{ContentType: "text/csv",
		UserMetadata: map[string]string{"Color": "red"}, UserTags: map[string]string{"a": "b"},
		Checksum: minio.ChecksumCRC32C})
	g.call("PutObject unknown size", "box", "stream", text(), unknownSize, minio.PutObjectOptions{PartSize: 5 << 20})
	g.call("PutObject parts", "box", "large", bytes.NewReader(make([]byte, 11<<20)), 11<<20,
		minio.PutObjectOptions{PartSize: 5 << 20})
	g.call("PutObject reduced", "box", "dir/a", text(), textSize,
		minio.PutObjectOptions{StorageClass: "REDUCED_REDUNDANCY"})
	g.call("RemoveObject", "box", "dir/a")
	var once minio.PutObjectOptions
	once.SetMatchETagExcept("*")
	g.call("PutObject exists", "box", "stream", text(), textSize, once)
	g.call("PutObject missing", "missing", "key", text(), textSize)
	g.call("FPutObject", "box", "file", dir+"/src/a.txt")
	g.call("FGetObject", "box", "file", dir+"/got")
	g.call("Core.PutObject", "box", "core", text(), textSize)

	// Read objects and their attributes, and change their tags.
	g.call("GetObject", "box", "dir/a.csv")
	g.call("GetObject missing", "box", "missing")
	var part minio.GetObjectOptions
	must.Succeed(g.t, part.SetRange(2, 4))
	g.call("GetObject range", "box", "dir/a.csv", part)
	body, info, _, err := g.core.GetObject(g.t.Context(), "box", "file", minio.GetObjectOptions{})
	g.record("Core.GetObject", body, info, err)
	g.call("StatObject", "box", "dir/a.csv", minio.StatObjectOptions{Checksum: true})
	g.call("StatObject folder", "box", "dir/")
	g.call("GetObjectACL", "box", "file")
	g.call("GetObjectAttributes", "box", "large")
	g.call("PutObjectTagging", "box", "file", someMinIOTags(g.t))
	g.call("GetObjectTagging", "box", "file")
	g.call("RemoveObjectTagging", "box", "file")

	// Copy objects.
	from := minio.CopySrcOptions{Bucket: "box", Object: "large"}
	g.call("CopyObject", minio.CopyDestOptions{Bucket: "box", Object: "copy"},
		minio.CopySrcOptions{Bucket: "box", Object: "file"})
	g.call("Core.CopyObject", "box", "file", "box", "copy")
	joined, err := g.core.ComposeObject(g.t.Context(), minio.CopyDestOptions{Bucket: "box", Object: "both"}, from, from)
	g.record("ComposeObject", joined, err)

	// List objects.
	for _, c := range []struct {
		label string
		o     minio.ListObjectsOptions
	}{{"", minio.ListObjectsOptions{}}, {" v1", minio.ListObjectsOptions{UseV1: true, Recursive: true, MaxKeys: 2}},
		{" versions", minio.ListObjectsOptions{WithVersions: true, Prefix: "dir/"}},
		{" metadata", minio.ListObjectsOptions{WithMetadata: true, Prefix: "dir/"}}} {
		g.call("ListObjects"+c.label, "box", c.o)
	}
	g.call("ListObjects missing", "missing")
	g.call("ListObjectsIter", "box", minio.ListObjectsOptions{StartAfter: "file"})
	g.call("ListUnsorted", "box", minio.ListObjectsOptions{Prefix: "dir/", Recursive: true})
	// The arguments after the bucket are the prefix, empty starting positions, the delimiter, and
	// the size of a page.
	g.call("Core.ListObjects", "box", "dir/", "", "/", 10)
	g.call("Core.ListObjectsV2", "box", "dir/", "", "", "/", 10)

	created := []string{"s3:ObjectCreated:*"}
	g.listen("ListenBucketNotification", func(ctx context.Context, prefix string) <-chan notification.Info {
		return g.core.ListenBucketNotification(ctx, "box", prefix, "", created)
	})
	g.listen("ListenNotification", func(ctx context.Context, prefix string) <-chan notification.Info {
		return g.core.ListenNotification(ctx, prefix, "", created)
	})
}

// listen starts to listen for events, writes an object, and records the object's event. It writes
// that object only once, because the event of a replaced object has no metadata. The library does
// not say when it is connected, so listen first writes another object again and again until an
// event arrives.
func (g *goCalls) listen(name string, begin func(ctx context.Context, prefix string) <-chan notification.Info) {
	ctx, cancel := context.WithTimeout(g.t.Context(), rig.Timeout)
	defer cancel()
	put := func(key string) {
		_, err := g.core.Client.PutObject(ctx, "box", key, strings.NewReader("text"), 4, minio.PutObjectOptions{})
		must.Succeed(g.t, err)
	}
	events := begin(ctx, name)
	for connected := false; !connected; {
		put(name + "-probe")
		select {
		case e := <-events:
			must.Succeed(g.t, e.Err)
			connected = true
		case <-time.After(100 * time.Millisecond):
		}
	}
	put(name)
	for e := range events {
		must.Succeed(g.t, e.Err)
		if e.Records[0].S3.Object.Key == name {
			g.record(name, e.Records)
			return
		}
	}
	g.t.Fatalf("%s ended without the event of its object", name)
}

// links calls the methods of minio-go that presign URLs and forms, and sends the presigned
// requests.
func (g *goCalls) links() {
	ctx := g.t.Context()
	c := g.core.Client
	link := func(u *url.URL, err error) *url.URL {
		must.Succeed(g.t, err)
		return u
	}
	g.fetch("PresignedPutObject", "PUT", link(c.PresignedPutObject(ctx, "box", "linked", time.Hour)), nil,
		strings.NewReader("text"))
	g.fetch("PresignedGetObject", "GET", link(c.PresignedGetObject(ctx, "box", "linked", time.Hour,
		url.Values{"response-content-type": {"text/x"}})), nil, nil)
	g.fetch("PresignedHeadObject", "HEAD", link(c.PresignedHeadObject(ctx, "box", "linked", time.Hour, nil)), nil, nil)
	h := http.Header{"X-Amz-Meta-A": {"b"}}
	g.fetch("PresignHeader", "PUT", link(c.PresignHeader(ctx, "PUT", "box", "linked", time.Hour, nil, h)), h, nil)
	g.fetch("Presign", "DELETE", link(c.Presign(ctx, "DELETE", "box", "linked", time.Hour, nil)), nil, nil)

	p := minio.NewPostPolicy()
	for _, err := range []error{p.SetBucket("box"), p.SetKey("form"), p.SetExpires(time.Now().Add(time.Hour))} {
		must.Succeed(g.t, err)
	}
	u, fields, err := c.PresignedPostPolicy(ctx, p)
	must.Succeed(g.t, err)
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	for name, value := range fields {
		must.Succeed(g.t, form.WriteField(name, value))
	}
	file, err := form.CreateFormFile("file", "a.txt")
	must.Succeed(g.t, err)
	fmt.Fprint(file, "text")
	must.Succeed(g.t, form.Close())
	g.fetch("PresignedPostPolicy", "POST", u, http.Header{"Content-Type": {form.FormDataContentType()}}, &body)
}

// uploads calls the methods of minio-go for multipart uploads.
func (g *goCalls) uploads() {
	begin := func() string {
		id, err := g.core.NewMultipartUpload(g.t.Context(), "box", "up", minio.PutObjectOptions{})
		g.record("Core.NewMultipartUpload", id != "", err)
		return id
	}
	id := begin()
	const maxEntries, recursive = 10, true
	// Part 1 is a copy of the first 5 MiB of an object, and part 2 has three new bytes.
	one := g.call("Core.CopyObjectPart", "box", "large", "box", "up", id, 1, 0, 5<<20).(minio.CompletePart)
	two := g.call("Core.PutObjectPart", "box", "up", id, 2, strings.NewReader("end"), 3).(minio.ObjectPart)
	// The 0 and the empty strings make both listings begin at the start, without a delimiter.
	g.call("Core.ListObjectParts", "box", "up", id, 0, maxEntries)
	g.call("Core.ListMultipartUploads", "box", "up", "", "", "", maxEntries)
	// The next calls list the upload, complete it, abort a new upload, and try to abort the
	// completed one.
	g.call("ListIncompleteUploads", "box", "up", recursive)
	g.call("Core.CompleteMultipartUpload", "box", "up", id, []minio.CompletePart{one, {PartNumber: 2, ETag: two.ETag}})
	g.call("Core.AbortMultipartUpload", "box", "up", begin())
	g.call("Core.AbortMultipartUpload ended", "box", "up", id)
	begin()
	g.call("RemoveIncompleteUpload", "box", "up")
}

// versions calls the methods of minio-go for versioning and for object locks.
func (g *goCalls) versions() {
	mode := minio.Governance
	on := minio.LegalHoldEnabled
	until := time.Date(2099, 1, 1, 0, 0, 0, 0, time.UTC)
	v := g.call("PutObject version", "lock", "key", strings.NewReader("text"), 4).(minio.UploadInfo).VersionID
	g.call("GetObjectRetention unset", "lock", "key")
	g.call("GetObjectLegalHold unset", "lock", "key")
	g.call("PutObjectRetention", "lock", "key", minio.PutObjectRetentionOptions{Mode: &mode, RetainUntilDate: &until})
	g.call("GetObjectRetention", "lock", "key", v)
	g.call("RemoveObject locked", "lock", "key", minio.RemoveObjectOptions{VersionID: v})
	g.call("PutObjectLegalHold", "lock", "key", minio.PutObjectLegalHoldOptions{Status: &on})
	g.call("GetObjectLegalHold", "lock", "key")
	g.call("RemoveObject marker", "lock", "key")
	g.call("StatObject marker", "lock", "key")
	g.call("ListObjects markers", "lock", minio.ListObjectsOptions{WithVersions: true})
	g.call("SetObjectLockConfig", "lock", &mode, new(uint(1)), new(minio.Days))
	g.call("GetObjectLockConfig", "lock")
	g.call("SetBucketObjectLockConfig none", "lock")
	g.call("GetBucketObjectLockConfig", "lock")
	g.call("SuspendVersioning locked", "lock")
	g.call("MakeBucket versions", "old")
	g.call("EnableVersioning", "old")
	g.call("SuspendVersioning", "old")
	g.call("GetBucketVersioning", "old")
	g.call("SetBucketVersioning exclusions", "old",
		minio.BucketVersioningConfiguration{Status: "Enabled", ExcludeFolders: true})
}

// extensions calls the methods of minio-go for rarely used features, many of which only MinIO has.
// Their errors are recorded and compared like any other result.
func (g *goCalls) extensions() {
	text := func() *strings.Reader { return strings.NewReader("text") }
	g.call("SetBucketReplication", "lock", copies.Config{Rules: []copies.Rule{{ID: "a", Status: "Enabled",
		Priority: 1, Destination: copies.Destination{Bucket: "arn:minio:replication::id:other"},
		DeleteMarkerReplication: copies.DeleteMarkerReplication{Status: "Disabled"},
		DeleteReplication:       copies.DeleteReplication{Status: "Disabled"}}}})
	for _, name := range strings.Fields(`RemoveBucketReplication CheckBucketReplication GetBucketReplicationMetrics
		GetBucketReplicationMetricsV2 GetBucketReplicationResyncStatus CancelBucketReplicationResync
		ResetBucketReplication ResetBucketReplicationOnTarget GetBucketQOS GetBucketQOSMetrics
		ListBucketInventoryConfigurations ListBucketInventoryConfigurationsIterator CreateSession`) {
		g.call(name, "lock")
	}
	for _, name := range strings.Fields(`GenerateInventoryConfigYAML GetBucketInventoryConfiguration
		GetBucketInventoryJobStatus DeleteBucketInventoryConfiguration`) {
		g.call(name, "lock", "id")
	}
	g.call("PutBucketInventoryConfiguration", "lock", "id", "apiVersion: v1")
	g.call("SetBucketQOS", "lock", &minio.QOSConfig{Version: "v1"})
	g.call("ListDirectoryBuckets")

	// MinIO of 2025 mistakes some of the following calls for a plain read, write or delete. They
	// get their own bucket, where they can do no harm.
	g.call("MakeBucket spare", "spare")
	g.call("PutObject spare", "spare", "key", text(), 4)
	g.call("RestoreObject", "spare", "key", "", minio.RestoreRequest{Days: new(1)})
	g.call("SelectObjectContent", "box", "dir/a.csv", minio.SelectObjectOptions{Expression: "select * from s3object",
		ExpressionType:      minio.QueryExpressionTypeSQL,
		InputSerialization:  minio.SelectObjectInputSerialization{CSV: &minio.CSVInputOptions{}},
		OutputSerialization: minio.SelectObjectOutputSerialization{CSV: &minio.CSVOutputOptions{}}})
	g.call("PromptObject", "spare", "key", "what?")
	g.call("UpdateObjectEncryption", "spare", "key", minio.UpdateObjectEncryptionOptions{KMSKeyArn: "key"})
	g.call("PutObjectAnnotation", "spare", "key", "note", text())
	g.call("GetObjectAnnotation", "spare", "key", "note")
	g.call("ListObjectAnnotations", "spare", "key")
	g.call("AppendObject", "spare", "key", text(), 4)
	g.call("RemoveObjectAnnotation", "spare", "key", "note")
	g.call("PutObjectFanOut", "spare", text(),
		minio.PutObjectFanOutRequest{Entries: []minio.PutObjectFanOutEntry{{Key: "one"}, {Key: "two"}}})
	packed := make(chan minio.SnowballObject, 1)
	packed <- minio.SnowballObject{Key: "packed", Size: 4, Content: text()}
	close(packed)
	g.call("PutObjectsSnowball", "spare", minio.SnowballOptions{InMemory: true}, packed)
}

// removals calls the methods of minio-go that delete many objects at once, and those that delete
// buckets.
func (g *goCalls) removals() {
	keys := func(names ...string) chan minio.ObjectInfo {
		c := make(chan minio.ObjectInfo, len(names))
		for _, name := range names {
			c <- minio.ObjectInfo{Key: name}
		}
		close(c)
		return c
	}
	g.call("RemoveObjects", "box", keys("file", "missing"))
	g.call("RemoveObjectsWithResult", "box", keys("copy"))
	g.call("RemoveObjectsWithIter", "box", slices.Values([]minio.ObjectInfo{{Key: "core"}}))
	g.call("RemoveBucket full", "box")
	g.call("RemoveBucket", "old")
	g.call("RemoveBucket missing", "old")
	g.call("RemoveBucketWithOptions force", "box", minio.RemoveBucketOptions{ForceDelete: true})
}
