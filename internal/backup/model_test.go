package backup

import (
	"bytes"
	"cmp"
	"crypto/md5"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"ostor/daemon"
	"ostor/gateway/access"
	"ostor/gateway/account"
	"ostor/internal/backup/repository"
	"ostor/internal/cluster"
	"ostor/internal/s3client"
	"ostor/internal/testkit/cleanup"
	"ostor/internal/testkit/must"
	"ostor/nameserver"
)

// model is a store with random clients, which remember what they have written.
type model struct {
	*store
	volume *volume
	rand   *rand.Rand
	users  []account.User
	bodies map[string]string // the bytes of each object and each part, by ETag
}

// state is what clients see of a store: buckets, keys, and their versions, the newest first.
type state map[string]bucketState

type bucketState struct {
	cluster.Bucket
	keys map[string][]version
}

type version struct {
	fingerprint
	id    string
	owner cluster.UserID // the effective owner, after changes of the bucket's owner
}

var (
	bucketNames = []string{"one", "two", "copy"}
	keyNames    = []string{"a", "b", "b/c", "d"}
)

// newModel returns a model of the running store s, in which it creates three accounts.
func newModel(s *store, r *rand.Rand) *model {
	m := &model{rand: r, bodies: map[string]string{}}
	m.use(s)
	accounts := must.Get(daemon.OpenAccounts(s.Env.FS, s.Env.Config, m.volume))
	for _, name := range []string{"alice", "bob", "carol"} {
		u := must.Get(accounts.Create(s.Context(), account.CreateOptions{Email: name + "@example.com"}))
		m.users = append(m.users, u)
	}
	return m
}

// use makes the model work on the running store s from now on.
func (m *model) use(s *store) {
	v := s.openRunning()
	cleanup.Register(s, func() { _ = v.close(s.Context()) })
	m.store = s
	m.volume = v
}

// as returns a handle for the store whose client signs as the given user.
func (m *model) as(id cluster.UserID) *store {
	key := m.users[slices.IndexFunc(m.users, func(u account.User) bool { return u.ID == id })].Keys[0]
	return &store{T: m.T, client: &s3client.Client{Endpoint: m.client.Endpoint, Send: http.DefaultTransport.RoundTrip,
		Keys: s3client.Static(s3client.Keys{AccessKey: key.AccessKey, SecretKey: key.Secret})}}
}

func pick[T any](r *rand.Rand, all []T) T { return all[r.IntN(len(all))] }

func etagOf(body string) string {
	sum := md5.Sum([]byte(body))
	return hex.EncodeToString(sum[:])
}

// newBody returns random bytes of the given size, and remembers them. There are only 60 seeds, so
// some bodies are repeated. Half of the bodies end in zeros.
func (m *model) newBody(size int) string {
	b := make([]byte, size)
	var seed [32]byte
	copy(seed[:], fmt.Sprint(m.rand.IntN(60)))
	zeros := size / 3 * m.rand.IntN(2)
	must.Get(rand.NewChaCha8(seed).Read(b[:size-zeros]))
	m.bodies[etagOf(string(b))] = string(b)
	return string(b)
}

// someBody returns a body of a random size. The sizes cover each way in which an object is stored.
func (m *model) someBody() string {
	return m.newBody(pick(m.rand, []int{0, 100, 1000, 3000, 3000, 20_000, 20_000, 300_000, 1<<20 + 5}))
}

// write makes one random change as the owner of a bucket, and returns a description of it.
func (m *model) write(name, key string) string {
	b, err := m.volume.getBucket(m.Context(), name)
	if err != nil {
		// The bucket is missing, so create it: as the first user in five cases of six, and
		// otherwise as the second user.
		c := m.as(m.users[m.rand.IntN(6)/5].ID)
		c.do("PUT "+name, "")
		if m.rand.IntN(4) > 0 {
			c.do("PUT "+name+"?versioning", versioned)
		}
		return "make " + name
	}
	c := m.as(b.Owner)
	path := name + "/" + key
	// The width of each case's range is its share of the 40 draws.
	switch n := m.rand.IntN(40); {
	case n < 19:
		c.do("PUT "+path, m.someBody())
	case n < 21:
		c.do("PUT "+path, m.someBody(), "X-Amz-Server-Side-Encryption", "AES256")
	case n < 24:
		parts := []string{m.newBody(5 << 20), m.someBody()}
		if m.rand.IntN(4) > 0 { // most uploads have only the small part
			parts = parts[1:]
		}
		// The ETag of a multipart object is the MD5 of its parts' MD5s, followed by the number of
		// parts.
		sums := ""
		for _, part := range parts {
			sums += string(must.Get(hex.DecodeString(etagOf(part))))
		}
		m.bodies[fmt.Sprint(etagOf(sums), "-", len(parts))] = strings.Join(parts, "")
		request, body := c.upload(path, parts...)
		if n > 21 { // two uploads in three are completed
			c.do(request, body)
		}
	case n < 28:
		c.do("DELETE "+path, "")
	case n < 32:
		if all := m.readState()[name].keys[key]; len(all) > 0 {
			c.do("DELETE "+path+"?versionId="+pick(m.rand, all).id, "")
		}
	case n < 33:
		status := pick(m.rand, []string{"Enabled", "Suspended"})
		c.do("PUT "+name+"?versioning", strings.Replace(versioned, "Enabled", status, 1))
	case n < 34:
		c.do("PUT "+name+"?lifecycle", fmt.Sprintf(expireOldVersions, 1+m.rand.IntN(9)))
	case n < 37:
		m.giveAway(b, key)
		return "give " + name + " away"
	default:
		m.deleteBucket(name)
		return "delete " + name
	}
	return "change " + path
}

const expireOldVersions = "<LifecycleConfiguration><Rule><ID>old</ID><Status>Enabled</Status><Filter></Filter>" +
	"<NoncurrentVersionExpiration><NoncurrentDays>%d</NoncurrentDays></NoncurrentVersionExpiration></Rule>" +
	"</LifecycleConfiguration>"

func (m *model) deleteBucket(name string) {
	b := m.readState()[name]
	c := m.as(b.Owner)
	for key, all := range b.keys {
		for _, v := range all {
			c.do("DELETE "+name+"/"+key+"?versionId="+v.id, "")
		}
	}
	c.do("DELETE "+name, "")
}

// giveAway gives a bucket to another user in the middle of an upload of key. It finishes the upload
// as a gateway of release 0.3.0 would, which writes the former owner into the entry. The object
// belongs to the new owner all the same, because its upload began before the change. Only the time
// in the object's id shows that.
func (m *model) giveAway(b cluster.Bucket, key string) {
	ctx := m.Context()
	body := m.newBody(3000)
	former := b.Owner

	// Begin the upload: guard a new object, and write its bytes. The two zeros are the standard
	// storage class, and the seed for the choice of a server.
	link := cluster.Link{Server: must.Get(m.volume.PlaceObject(0, 0)), Object: cluster.NewObjectID()}
	keys := must.Get(m.volume.KeysFor(b.ID, key))
	must.Do(keys.Guard(ctx, cluster.Guard{Bucket: b.ID, Key: key, Content: link, Timeout: time.Hour}))
	must.Get(must.Get(m.volume.ObjectServer(link.Server)).CreateObject(ctx, link.Object, 3000, strings.NewReader(body)))

	// Choose another owner, and add the former one to the bucket's list of former owners.
	for b.Owner == former {
		b.Owner = pick(m.rand, m.users).ID
	}
	owners := slices.DeleteFunc(slices.Clone(must.Get(access.ParseSettings(&b)).FormerOwners),
		func(f access.FormerOwner) bool { return f.User == b.Owner })
	owners = append(owners, access.FormerOwner{User: former, Until: time.Now()})
	b.Attrs = cluster.SetAttribute(b.Attrs, cluster.AttrOwners, access.EncodeOwners(owners))
	must.Get(must.Get(m.volume.NameServerOfBucket(b.Name)).UpdateBucket(ctx, b))
	m.as(b.Owner).do("GET "+b.Name+"?versioning", "") // makes the gateway read the bucket's record again

	// Finish the upload at a later millisecond than the change of the owner.
	time.Sleep(2 * time.Millisecond)
	entry := cluster.Entry{Key: key, Modified: time.Now(), Owner: former, Size: 3000, ETag: etagOf(body), Content: link}
	must.Get(keys.CreateEntry(ctx, cluster.CreateEntryRequest{Bucket: b.ID, Versioning: b.Versioning, Entry: entry}))
}

// readState reads the current state of all buckets from the name servers.
func (m *model) readState() state {
	all := state{}
	for _, name := range bucketNames {
		b, err := m.volume.getBucket(m.Context(), name)
		if err != nil {
			continue
		}
		all[name] = bucketState{b, map[string][]version{}}
		settings := must.Get(access.ParseSettings(&b))
		for _, share := range must.Get(m.volume.Shares(b.ID)) {
			request := cluster.ListVersionsRequest{Bucket: b.ID, Slots: share.Slots}
			page := must.Get(share.ListVersions(m.Context(), request))
			for _, e := range page.Entries {
				v := version{fingerprintOf(&e), cmp.Or(e.ClientID(), "null"), settings.ObjectOwner(e.Owner, e.Begun())}
				all[name].keys[e.Key] = append(all[name].keys[e.Key], v)
			}
		}
	}
	return all
}

// links returns the objects that have the bytes of a version.
func (m *model) links(b bucketState, key string, v version) (all []cluster.Link) {
	w := &work{Item: &nameserver.Item{In: b.ID, Entry: cluster.Entry{Key: key}}}
	// byID takes an empty id for the null version.
	for l := range must.Get(m.volume.lookup(m.Context(), byID(w, strings.TrimPrefix(v.id, "null")))).Objects {
		if !l.Embedded() {
			all = append(all, *l)
		}
	}
	return all
}

// reads reports whether the owner of a bucket can read the bytes of a version. Wrong bytes fail the
// test.
func (m *model) reads(b bucketState, key string, v version) bool {
	m.Helper()
	if v.marker {
		return true
	}
	got := m.as(b.Owner).do("GET "+b.Name+"/"+key+"?versionId="+v.id, "")
	if got != m.bodies[v.etag] && got != "ContentLost" {
		m.Fatalf("rule 1: %s/%s, version %s, has %.20q, %d bytes", b.Name, key, v.id, got, len(got))
	}
	return got == m.bodies[v.etag]
}

// inspect reads a snapshot without using the code of restores, and returns its versions by bucket
// and key. whole reports whether the snapshot has all their bytes. Wrong bytes fail the test.
func (m *model) inspect(repo *repository.Repository,
	name repository.SnapshotName) (saved map[string][]fingerprint, whole bool) {
	m.Helper()
	ctx := m.Context()
	snap, err := repo.Snapshot(ctx, name)
	if err != nil {
		return nil, false
	}
	saved = map[string][]fingerprint{}
	whole = true
	// Read the store's own files, such as its keys.
	filesErr := repo.Below(ctx, snap.Files, nil).Each(func(e *repository.Entry) error {
		isLost := func(b []byte) bool { return b == nil }
		whole = whole && !slices.ContainsFunc(must.Get(repo.Read(ctx, e.Blobs, nil)), isLost)
		return nil
	})

	// Read each version and upload, and compare its bytes with those that the client has written.
	var n namer
	err = repo.Below(ctx, snap.Volumes[0].Tree, nil).Each(func(e *repository.Entry) error {
		it := must.Get(nameserver.DecodeItem(e.Key, e.Value))
		n.see(it)
		// Skip buckets, records, and the keys of deleted buckets.
		if n.buckets[it.In] == "" {
			return nil
		}
		// m.bodies has all bytes that clients have written, by their ETags. An unfinished upload
		// consists of its parts.
		want := m.bodies[it.Entry.ETag]
		path := n.buckets[it.In] + "/" + it.Entry.Key
		if it.Upload == nil {
			saved[path] = append(saved[path], fingerprintOf(&it.Entry))
		} else {
			want = ""
			for _, part := range it.Parts {
				want += m.bodies[part.ETag]
			}
		}
		blobs := slices.Clone(e.Blobs)
		for i := range blobs {
			// Without a checksum, Read returns the bytes as they are in the backend, even if they
			// are wrong.
			blobs[i].Sum = 0
		}
		data := must.Get(repo.Read(ctx, blobs, nil))
		if slices.ContainsFunc(data, func(b []byte) bool { return b == nil }) {
			whole = false
		} else if got := bytes.Join(append(data, it.Data), nil); !it.Entry.Encrypted && string(got) != want {
			m.Fatalf("rule 1: the backup of %s has wrong bytes for %s", name, path)
		}
		return nil
	})
	return saved, whole && err == nil && filesErr == nil
}

// fingerprints returns what inspect must find in a snapshot of this state.
func (s state) fingerprints() map[string][]fingerprint {
	all := map[string][]fingerprint{}
	for name, b := range s {
		for key, versions := range b.keys {
			for _, v := range versions {
				all[name+"/"+key] = append(all[name+"/"+key], v.fingerprint)
			}
		}
	}
	return all
}
