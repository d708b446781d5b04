//go:build linux

package kill

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ostor/discovery"
	"ostor/gateway/s3"
	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/testseed"
)

// TestTwoStoresAgree checks two stores that replicate a bucket to each other, while clients on both
// sides write, delete and tag the same keys. In each round, the sending store is killed just after
// the other store has executed one of its requests, before the reply arrives. In half of the
// rounds, the receiving store is killed too.
//
// In the end both stores must have each version once, with the same tags, and must agree on the
// current version. The current version must not be a write that had finished before another
// acknowledged write began.
func TestTwoStoresAgree(t *testing.T) {
	longtest.Only(t, "waits a minute until the gateways find the changes that were left behind")
	t.Parallel()
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	sides := []*side{newSide(t), newSide(t)}
	sides[0].replicateTo(sides[1])
	sides[1].replicateTo(sides[0])

	const rounds = 12
	h := &history{}
	first := 0 // the index of the side that sends in this round
	for round := range rounds {
		sender := sides[first]
		receiver := sides[1-first]
		killed := receiver.killAfter(5+rng.IntN(30), sender.Server.Process)
		var clients sync.WaitGroup
		var stop atomic.Bool
		for _, s := range sides {
			rng := rand.New(rand.NewPCG(rng.Uint64(), 0))
			clients.Go(func() {
				for n := 0; n < 300 && !stop.Load(); n++ {
					// Use new keys in each round, because a restarted store delays the replication
					// of its old keys for a while.
					s.act(h, rng, fmt.Sprintf("k%d-%d", round, rng.IntN(4)))
				}
			})
		}

		// Wait until the sender has been killed.
		rig.Wait.Every(time.Millisecond).Until(t, "replicas", killed.Load)
		// Let the receiver's client write alone for a moment.
		time.Sleep(time.Duration(rng.IntN(30)) * time.Millisecond)
		both := rng.IntN(2) == 0
		if both {
			receiver.Kill()
		}
		stop.Store(true)
		clients.Wait()
		sender.Server.Start()

		// Swap the roles only if the receiver is restarted too. A receiver that has kept running
		// makes a poor sender for the next round: after its failed requests, it pauses its
		// replication for a while.
		if both {
			receiver.Server.Start()
			first = 1 - first
		}
	}

	harness.Within(10*time.Minute).Every(2*time.Second).For(t, "agreement", func() error {
		return h.compare(sides[0], sides[1])
	})
	for _, s := range sides {
		s.Kill()
		checkFiles(t, s.Store)
	}
	t.Logf("%d writes to %d keys in %d rounds", h.count.Load(), len(h.writes), rounds)
}

// side is one of the two stores. The other store reaches it through link, a proxy that lets the
// test see each request.
type side struct {
	*rig.Store
	link *httptest.Server
	// executed is called when this store has executed a request that creates or changes a replica,
	// before the proxy forwards the reply.
	executed atomic.Pointer[func()]
}

// newSide starts a store with the versioned bucket "box", and its proxy. The store may replicate to
// local addresses.
func newSide(t *testing.T) *side {
	s := &side{Store: newStore(t)}
	s.Init()
	s.Run("ostor-ctl", "put-settings", discovery.SettingLocalTargets+"=1")
	s.Serve()
	s.link = httptest.NewServer(&httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) { // Keep the Host header, because the signature covers it.
			r.Out.URL.Scheme = "http"
			r.Out.URL.Host = strings.TrimPrefix(s.Endpoint, "http://")
		},
		ModifyResponse: func(reply *http.Response) error {
			q := reply.Request
			f := s.executed.Load()
			// Report each request for a replica, except the one that only begins a multipart
			// upload.
			if f != nil && q.Header.Get(s3.ReplicaHeader) != "" && !q.URL.Query().Has("uploads") {
				(*f)()
			}
			return nil
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) },
	})
	t.Cleanup(s.link.Close)
	s.Put("/box", "")
	s.Put("/box?versioning", versioningEnabled)
	return s
}

// replicateTo makes s replicate its bucket to the other store, through that store's proxy. That
// includes delete markers and changes of replicas.
func (s *side) replicateTo(other *side) {
	keys := other.Keys
	s.Put("/box?replication", "<ReplicationConfiguration><Role>r</Role><Rule><Priority>1</Priority><Filter/>"+
		"<Status>Enabled</Status><DeleteMarkerReplication><Status>Enabled</Status></DeleteMarkerReplication>"+
		"<SourceSelectionCriteria><ReplicaModifications><Status>Enabled</Status></ReplicaModifications>"+
		"</SourceSelectionCriteria><Destination><Bucket>arn:aws:s3:::box</Bucket></Destination></Rule>"+
		"</ReplicationConfiguration>", "X-Amz-Geo-Endpoint: "+other.link.URL, "X-Amz-Geo-Access-Key: "+keys.AccessKey,
		"X-Amz-Geo-Access-Secret: "+keys.SecretKey)
}

// killAfter arranges for the other store to be killed once this store has executed the given number
// of its replication requests. The result turns true after the kill.
func (s *side) killAfter(requests int, other *harness.Process) (killed *atomic.Bool) {
	var seen atomic.Int64
	killed = new(atomic.Bool)
	f := func() {
		if seen.Add(1) == int64(requests) {
			other.Kill()
			killed.Store(true)
		}
	}
	s.executed.Store(&f)
	return killed
}

// send sends a request for the bucket "box". It returns an error for a status of 300 or more.
func (s *side) send(method, target, body string) (harness.Reply, error) {
	reply, err := s.Send(harness.Request{Method: method, URL: "/box/" + target, Body: body,
		Header: []string{harness.ContentMD5(body)}})
	if err == nil && reply.Status >= 300 {
		err = fmt.Errorf("%s %s: %d %s", method, target, reply.Status, reply.Body)
	}
	return reply, err
}

// act makes one random change of a key. It records each write and deletion in h, but no change of
// tags. The request may fail, because the store can be killed at any time.
func (s *side) act(h *history, rng *rand.Rand, key string) {
	w := write{name: fmt.Sprint(h.count.Add(1)), begun: time.Now()}
	var err error
	switch rng.IntN(8) {
	case 0, 1:
		_, _ = s.send("PUT", key+"?tagging", // This fails if the key has no object.
			"<Tagging><TagSet><Tag><Key>n</Key><Value>"+w.name+"</Value></Tag></TagSet></Tagging>")
		return
	case 2:
		w.name = deleteMarker
		_, err = s.send("DELETE", key, "")
	case 3:
		err = s.upload(key, w.name)
	case 4:
		// The padding makes the object too large to be embedded in its entry.
		_, err = s.send("PUT", key, w.name+strings.Repeat(" ", 200_000))
	default:
		_, err = s.send("PUT", key, w.name)
	}
	if err == nil {
		w.acknowledged = time.Now()
	}
	h.add(key, w)
	time.Sleep(time.Duration(rng.IntN(5)) * time.Millisecond) // Pace the load.
}

var uploadID = regexp.MustCompile(`<UploadId>(\w+)`)

// upload writes an object with a multipart upload of one part.
func (s *side) upload(key, body string) error {
	begun, err := s.send("POST", key+"?uploads", "")
	if err != nil {
		return err
	}
	target := key + "?uploadId=" + uploadID.FindStringSubmatch(begun.Body)[1]
	part, err := s.send("PUT", target+"&partNumber=1", body)
	if err != nil {
		return err
	}
	_, err = s.send("POST", target, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"+
		part.Header.Get("Etag")+"</ETag></Part></CompleteMultipartUpload>")
	return err
}

// deleteMarker is the name that all deletions share. Each other write has a unique name, which is
// also the content that it stores.
const deleteMarker = "marker"

// storedVersion is what the two stores must agree on about one version.
type storedVersion struct{ name, modified, tags string }

var listedVersion = regexp.MustCompile(`<(Version|DeleteMarker)>.*?<VersionId>(\w+)<.*?<LastModified>(.*?)<`)

// versions returns the versions of a key, the current one first. It returns an error if a version
// has not been replicated yet.
func (s *side) versions(key string) (all []storedVersion, err error) {
	list, err := s.send("GET", "?versions&prefix="+url.QueryEscape(key), "")
	if err != nil {
		return nil, err
	}
	for _, m := range listedVersion.FindAllStringSubmatch(list.Body, -1) {
		kind, id, modified := m[1], m[2], m[3]
		if kind == "DeleteMarker" {
			all = append(all, storedVersion{name: deleteMarker, modified: modified})
			continue
		}
		object, err := s.send("GET", key+"?versionId="+id, "")
		if err != nil {
			return nil, err
		}
		if status := object.Header.Get("X-Amz-Replication-Status"); status != "COMPLETED" && status != "REPLICA" {
			return nil, fmt.Errorf("a version of %s is %s", key, status)
		}
		tags, err := s.send("GET", key+"?tagging&versionId="+id, "")
		if err != nil {
			return nil, err
		}
		_, value, _ := strings.Cut(tags.Body, "<Value>")
		value, _, _ = strings.Cut(value, "<")
		all = append(all, storedVersion{strings.TrimSpace(object.Body), modified, value})
	}
	return all, nil
}

// history has the writes of all clients.
type history struct {
	count  atomic.Int64 // gives each request its number
	mu     sync.Mutex
	writes map[string][]write // by key
}

// write is one PUT, multipart upload or DELETE of a key.
type write struct {
	name         string
	begun        time.Time
	acknowledged time.Time // zero if the write got no answer
}

func (h *history) add(key string, w write) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.writes == nil {
		h.writes = map[string][]write{}
	}
	h.writes[key] = append(h.writes[key], w)
}

// compare returns nil if two stores agree with each other, and with the writes.
func (h *history) compare(a, b *side) error {
	for _, key := range slices.Sorted(maps.Keys(h.writes)) {
		here, errHere := a.versions(key)
		there, errThere := b.versions(key)
		if err := errors.Join(errHere, errThere); err != nil {
			return err
		}

		// The older versions may be in any order, but the current one must be the same.
		sameVersions := maps.Equal(counted(here), counted(there))
		if !sameVersions || (len(here) > 0 && here[0] != there[0]) {
			return fmt.Errorf("%s has the versions %v in one store, and %v in the other", key, here, there)
		}
		if err := checkWrites(h.writes[key], here); err != nil {
			return fmt.Errorf("%s has the versions %v: %w", key, here, err)
		}
	}
	return nil
}

// counted returns how often each version occurs.
func counted(versions []storedVersion) map[storedVersion]int {
	counts := map[storedVersion]int{}
	for _, v := range versions {
		counts[v]++
	}
	return counts
}

// checkWrites checks that each acknowledged write of a key is among its versions, that no write is
// stored twice, and that the current version, which is versions[0], does not hide a later write.
func checkWrites(writes []write, versions []storedVersion) error {
	// Count by the name of the write, which is the same for all deletions.
	stored := map[string]int{}
	acknowledged := map[string]int{}
	sent := map[string]int{}
	for _, v := range versions {
		stored[v.name]++
	}
	var last time.Time // when the last acknowledged write began
	for _, w := range writes {
		sent[w.name]++
		if w.acknowledged.IsZero() {
			continue
		}
		acknowledged[w.name]++
		if w.begun.After(last) {
			last = w.begun
		}
	}
	// A write must be stored at least as often as it was acknowledged, and at most as often as it
	// was sent.
	for name, n := range sent {
		if stored[name] < acknowledged[name] || stored[name] > n {
			return fmt.Errorf("write %s is there %d times", name, stored[name])
		}
	}
	if len(versions) == 0 {
		return nil
	}

	// The current version must come from a write that was still running when the last acknowledged
	// write began, or got no answer. Allow for some drift: when several writes fall into one
	// millisecond, the store orders them with times that are slightly ahead of the clock.
	const drift = 20 * time.Millisecond
	mayWin := func(w write) bool {
		if w.name != versions[0].name {
			return false
		}
		return w.acknowledged.IsZero() || w.acknowledged.Add(drift).After(last)
	}
	if !slices.ContainsFunc(writes, mayWin) {
		return errors.New("the current version hides a write that began later")
	}
	return nil
}
