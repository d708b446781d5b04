package replication

import (
	"context"
	"encoding/xml"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"ostor/gateway/s3"
	"ostor/gateway/sigv4"
	"ostor/internal/cluster"
)

// foreignServer is an S3 server that is not ostor. It is in eu-central-1, and keeps the last
// object.
type foreignServer struct {
	verifier *sigv4.Verifier
	last     atomic.Pointer[http.Request]
	body     atomic.Value // the body of the last object, as a string
}

// ServeHTTP answers a wrong signature with the server's region, and a GET with enabled versioning.
// It records any other request as an upload.
func (f *foreignServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	lookup := func(context.Context, string) (s3.Credential, error) { return s3.Credential{Secret: "secret"}, nil }
	_, err := f.verifier.Verify(r, time.Now(), lookup)
	switch {
	case err != nil:
		w.WriteHeader(http.StatusBadRequest)
		err = xml.NewEncoder(w).Encode(struct {
			XMLName      xml.Name `xml:"Error"`
			Code, Region string
		}{Code: "AuthorizationHeaderMalformed", Region: "eu-central-1"})
	case r.Method == http.MethodGet:
		_, err = io.WriteString(w, "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	default:
		var text []byte
		text, err = io.ReadAll(r.Body)
		f.body.Store(string(text))
		f.last.Store(r)
		w.Header().Set("X-Amz-Version-Id", "an/id+of=theirs")
	}
	if err != nil {
		panic(err)
	}
}

// TestForeignServer finds out the region of a server, and copies a version to it.
func TestForeignServer(t *testing.T) {
	t.Parallel()
	f := &foreignServer{verifier: sigv4.New(sigv4.Options{Region: "eu-central-1"})}
	server := httptest.NewServer(f)
	defer server.Close()
	w, r := newWorld(t)

	// The server has a private address, which must be refused until the setting allows it.
	target := Target{Endpoint: server.URL, Region: "us-east-1", AccessKey: "key"}
	_, err := r.Probe(t.Context(), &target, "secret", "copies")
	if err == nil || !strings.Contains(err.Error(), "private") {
		t.Errorf("a private address: %v", err)
	}
	w.local = true // allow destinations with a private address

	// The probe corrects the target's region.
	versioned, err := r.Probe(t.Context(), &target, "secret", "copies")
	if !versioned || err != nil || target.Region != "eu-central-1" {
		t.Fatalf("got %t, %v and the region %s", versioned, err, target.Region)
	}

	// Copy a version, whose content is its sequence number 7.
	prefix := ""
	conf := Configuration{
		Rules:   []Rule{{Prefix: &prefix, Status: enabled, To: Destination{Bucket: arnPrefix + "copies"}}},
		Targets: map[string]Target{"copies": target}}
	value, err := conf.Encode()
	if err != nil {
		t.Fatal(err)
	}
	const isMarker = false
	c := w.add(7, isMarker)
	notes, err := r.Deliver(t.Context(), &cluster.Bucket{Name: "from",
		Attrs: []cluster.Attribute{{ID: cluster.AttrReplication, Value: value}}}, []cluster.Change{c})
	if err != nil || notes[0] != nil {
		t.Fatalf("got %q, %v", notes, err)
	}
	if got := f.last.Load(); got == nil || got.URL.Path != "/copies/k" || f.body.Load() != "7" {
		t.Errorf("the server got %+v with the body %v", got, f.body.Load())
	}

	// The version records the id that the server has given to the copy.
	copies := copiesOf(cluster.GetAttribute(w.entries[7].Attrs, cluster.AttrReplica))
	if copies[server.URL+"/copies"] != "an/id+of=theirs" {
		t.Errorf("the copies are %v", copies)
	}
}
