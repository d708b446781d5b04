package account

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ostor/gateway/limits"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/control"
	"ostor/internal/control/controltest"
	"ostor/internal/fault"
	"ostor/internal/testkit/longtest"
)

var (
	accessKeyForm = regexp.MustCompile(`^[0-9a-f]{16}[A-Z0-9]{4}$`)
	secretForm    = regexp.MustCompile(`^[A-Za-z0-9]{40}$`)
)

// TestUsers creates users, and finds them again by address, by id and in the list.
func TestUsers(t *testing.T) {
	t.Parallel()
	f := newFake()
	a := open(t, f)

	// A new user has one generated key, which begins with the user's id in 16 hex digits. Its
	// secret is stored only in encrypted form.
	u := create(t, a, "User@Example.com")
	if len(u.Keys) != 1 || u.System || u.Disabled {
		t.Fatalf("created %+v", u)
	}
	key := u.Keys[0]
	if !accessKeyForm.MatchString(key.AccessKey) || !secretForm.MatchString(key.Secret) ||
		key.AccessKey[:16] != u.ID.String() {
		t.Fatalf("created %+v", u)
	}
	for name, r := range f.users.records {
		if bytes.Contains(r.Value, []byte(u.Keys[0].Secret)) {
			t.Errorf("record %s holds the secret as it is", name)
		}
	}

	// Addresses are unique whatever their case, and must be printable.
	for _, email := range []string{"User@Example.com", "user@example.COM"} {
		if got, err := a.FindEmail(t.Context(), email); err != nil || got.ID != u.ID ||
			got.Email != "User@Example.com" {
			t.Errorf("FindEmail(%s): %+v, %v", email, got, err)
		}
		if _, err := a.Create(t.Context(), CreateOptions{Email: email}); !errors.Is(err, fault.Exists) {
			t.Errorf("a second user with %s: %v", email, err)
		}
	}
	for _, email := range []string{"", "a b", "a\nb", "a\u00a0b", "\xff", strings.Repeat("x", 255)} {
		if _, err := a.Create(t.Context(), CreateOptions{Email: email}); !errors.Is(err, fault.Invalid) {
			t.Errorf("e-mail %q: %v", email, err)
		}
	}
	// An address may contain characters, such as a slash, that must be escaped in a record's name.
	slash := create(t, a, "dept/user%2F@example.com")
	if got, err := a.FindEmail(t.Context(), slash.Email); err != nil || got.ID != slash.ID {
		t.Errorf("got %+v, %v", got, err)
	}

	// List returns all users, sorted by id.
	ids := []cluster.UserID{u.ID, slash.ID}
	for i := range 10 {
		ids = append(ids, create(t, a, fmt.Sprintf("user%d@example.com", i)).ID)
	}
	slices.Sort(ids)
	all, err := a.List(t.Context())
	if err != nil || len(all) != len(ids) {
		t.Fatalf("List: %d users, %v", len(all), err)
	}
	for i := range all {
		if all[i].ID != ids[i] {
			t.Errorf("user %d is %v, want %v", i, all[i].ID, ids[i])
		}
	}
	const unknownID = 1
	if _, err := a.Get(t.Context(), unknownID); !errors.Is(err, fault.NotFound) {
		t.Errorf("unknown user: %v", err)
	}
	if _, err := a.FindEmail(t.Context(), "nobody@example.com"); !errors.Is(err, fault.NotFound) {
		t.Errorf("unknown address: %v", err)
	}

	// The credential of a system account says that it is one.
	sys, err := a.Create(t.Context(), CreateOptions{Email: "root", System: true})
	if err != nil || !sys.System {
		t.Fatalf("system user: %+v, %v", sys, err)
	}
	if c, err := a.Lookup(t.Context(), sys.Keys[0].AccessKey); err != nil || !c.System || c.Email != "root" {
		t.Errorf("its credential: %+v, %v", c, err)
	}
}

// TestKeys generates, looks up and revokes the access keys of a user.
func TestKeys(t *testing.T) {
	t.Parallel()
	a := open(t, newFake())
	u := create(t, a, "u@example.com")

	// A user can have two key pairs, and both work.
	second, err := a.GenerateKey(t.Context(), u.ID)
	if err != nil || !accessKeyForm.MatchString(second.AccessKey) || !secretForm.MatchString(second.Secret) ||
		second.AccessKey == u.Keys[0].AccessKey {
		t.Fatalf("got %+v, %v", second, err)
	}
	if _, err := a.GenerateKey(t.Context(), u.ID); !errors.Is(err, fault.TooLarge) {
		t.Errorf("a third pair: %v", err)
	}
	for _, k := range []KeyPair{u.Keys[0], second} {
		if c, err := a.Lookup(t.Context(), k.AccessKey); err != nil || c.Secret != k.Secret ||
			c.UserID != uint64(u.ID) || c.AccessKey != k.AccessKey {
			t.Errorf("Lookup(%s): %+v, %v", k.AccessKey, c, err)
		}
	}

	// Revoke the keys one after the other.
	if err := a.RevokeKey(t.Context(), u.ID, u.Keys[0].AccessKey); err != nil {
		t.Fatal(err)
	}
	if _, err := a.Lookup(t.Context(), u.Keys[0].AccessKey); !errors.Is(err, s3.ErrInvalidAccessKeyID) {
		t.Errorf("the revoked key: %v", err)
	}
	if got, err := a.Get(t.Context(), u.ID); err != nil || len(got.Keys) != 1 || got.Keys[0].Secret != second.Secret {
		t.Errorf("what is left: %+v, %v", got, err)
	}
	if err := a.RevokeKey(t.Context(), u.ID, u.Keys[0].AccessKey); !errors.Is(err, fault.NotFound) {
		t.Errorf("revoked twice: %v", err)
	}
	if err := a.RevokeKey(t.Context(), u.ID, second.AccessKey); err != nil {
		t.Fatal(err)
	}
	if got, err := a.Get(t.Context(), u.ID); err != nil || len(got.Keys) != 0 {
		t.Errorf("without keys: %+v, %v", got, err)
	}

	// An unknown user and malformed access keys are refused.
	const unknownID = 99
	if err := a.SetDisabled(t.Context(), unknownID, true); !errors.Is(err, fault.NotFound) {
		t.Errorf("disable nobody: %v", err)
	}
	for _, bad := range []string{"", "x", strings.Repeat("0", 20), strings.ToUpper(second.AccessKey),
		second.AccessKey + "X", "+" + second.AccessKey[1:], strings.Repeat("/", 20),
		second.AccessKey[:16] + "\x00\x00\x00\x00"} {
		if _, err := a.Lookup(t.Context(), bad); !errors.Is(err, s3.ErrInvalidAccessKeyID) {
			t.Errorf("Lookup(%q): %v", bad, err)
		}
	}
}

// TestReplaceLostKeys reads users with another cluster key than the one that encrypted their
// secrets. Only the key pairs that cannot be decrypted are replaced, and only once.
func TestReplaceLostKeys(t *testing.T) {
	t.Parallel()
	f := newFake()
	old := open(t, f)
	first := create(t, old, "first@example.com")
	second := create(t, old, "second@example.com")
	if _, err := old.GenerateKey(t.Context(), second.ID); err != nil {
		t.Fatal(err)
	}

	// The cluster key is lost. A new gateway has another cluster key, and makes a third user with
	// it.
	a, err := New(Options{Topology: f, Keys: OneKey(bytes.Repeat([]byte{9}, KeyBytes))})
	if err != nil {
		t.Fatal(err)
	}
	third := create(t, a, "third@example.com")
	if _, err := a.List(t.Context()); !errors.Is(err, fault.Corrupt) {
		t.Fatalf("secrets under another key: %v", err)
	}
	changed, err := a.ReplaceLostKeys(t.Context())
	if err != nil || len(changed) != 2 {
		t.Fatalf("%d users have new keys, want 2; %v", len(changed), err)
	}
	before := map[cluster.UserID]User{first.ID: first, second.ID: second}
	for _, u := range changed {
		was := before[u.ID]
		if len(u.Keys) != 1 || u.Email != was.Email || u.Keys[0].AccessKey == was.Keys[0].AccessKey {
			t.Errorf("got %+v, was %+v", u, was)
		}
		if c, err := a.Lookup(t.Context(), u.Keys[0].AccessKey); err != nil || c.Secret != u.Keys[0].Secret {
			t.Errorf("the new key of %s: %v", u.Email, err)
		}
	}
	if got, err := a.Get(t.Context(), third.ID); err != nil || !slices.Equal(got.Keys, third.Keys) {
		t.Errorf("a user whose secret opens: %+v, %v", got, err)
	}
	if again, err := a.ReplaceLostKeys(t.Context()); err != nil || len(again) != 0 {
		t.Errorf("again: %+v, %v", again, err)
	}
}

// TestConcurrentChanges changes a user between the read and the write of another change. No change
// may be lost.
func TestConcurrentChanges(t *testing.T) {
	t.Parallel()
	f := newFake()
	a, b := open(t, f), open(t, f) // two gateways
	u := create(t, a, "u@example.com")
	// The second gateway disables the user just before the first one stores a new key.
	f.users.before = func() {
		if err := b.SetDisabled(context.Background(), u.ID, true); err != nil {
			t.Error(err)
		}
	}
	if _, err := a.GenerateKey(t.Context(), u.ID); err != nil {
		t.Fatal(err)
	}
	got, err := a.Get(t.Context(), u.ID)
	if err != nil || !got.Disabled || len(got.Keys) != 2 {
		t.Errorf("got %+v, %v: a change was lost", got, err)
	}
	// Two concurrent calls cannot give a user more than the maximum of two keys.
	v := create(t, a, "v@example.com")
	f.users.before = func() {
		if _, err := b.GenerateKey(context.Background(), v.ID); err != nil {
			t.Error(err)
		}
	}
	if _, err := a.GenerateKey(t.Context(), v.ID); !errors.Is(err, fault.TooLarge) {
		t.Errorf("a third key by a race: %v", err)
	}
	// Of many creations with one address, only one succeeds.
	var wg sync.WaitGroup
	results := make([]error, 16)
	for i := range results {
		wg.Go(func() { _, results[i] = a.Create(context.Background(), CreateOptions{Email: "w@example.com"}) })
	}
	wg.Wait()
	won := 0
	for _, err := range results {
		if err == nil {
			won++
		} else if !errors.Is(err, fault.Exists) {
			t.Errorf("a loser got %v", err)
		}
	}
	if won != 1 {
		t.Errorf("%d users with one address", won)
	}
}

// TestRevokedWithin5s checks that another gateway refuses a disabled user after 5 s, and answers
// from its cache until then.
func TestRevokedWithin5s(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		admin, gw := open(t, f), open(t, f)
		u := create(t, admin, "u@example.com")
		key := u.Keys[0].AccessKey
		if _, err := gw.Lookup(t.Context(), key); err != nil {
			t.Fatal(err)
		}
		reads := f.users.readCount()
		if err := admin.SetDisabled(t.Context(), u.ID, true); err != nil {
			t.Fatal(err)
		}
		reads++ // SetDisabled has read the user once
		time.Sleep(MaxTTL - time.Millisecond)
		if _, err := gw.Lookup(t.Context(), key); err != nil || f.users.readCount() != reads {
			t.Errorf("from memory: %v, %d reads, want %d", err, f.users.readCount(), reads)
		}
		time.Sleep(time.Millisecond)
		if _, err := gw.Lookup(t.Context(), key); !errors.Is(err, s3.ErrInvalidAccessKeyID) {
			t.Errorf("5 s after the user was disabled: %v", err)
		}
		if err := admin.SetDisabled(t.Context(), u.ID, false); err != nil {
			t.Fatal(err)
		}
		time.Sleep(MaxTTL)
		if _, err := gw.Lookup(t.Context(), key); err != nil {
			t.Errorf("5 s after the user was enabled: %v", err)
		}
	})
}

// TestLookupSharesReads checks that many requests with one key make one read.
func TestLookupSharesReads(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		a := open(t, f)
		key := create(t, a, "u@example.com").Keys[0].AccessKey
		before := f.users.readCount()
		f.users.gate = make(chan struct{})

		// The first request starts the read, which hangs at the gate. Twenty more requests join it.
		gone, hangUp := context.WithCancel(t.Context())
		first := make(chan error)
		go func() {
			_, err := a.Lookup(gone, key)
			first <- err
		}()
		synctest.Wait()
		errs := make(chan error, 20)
		for range cap(errs) {
			go func() {
				_, err := a.Lookup(t.Context(), key)
				errs <- err
			}()
		}
		synctest.Wait()

		// The first client disconnects. The read must go on for the others.
		hangUp()
		if err := <-first; !errors.Is(err, fault.Unavailable) {
			t.Errorf("the client that disconnected got %v", err)
		}
		close(f.users.gate)
		for range cap(errs) {
			if err := <-errs; err != nil {
				t.Errorf("a request that shared the read: %v", err)
			}
		}
		if n := f.users.readCount() - before; n != 1 {
			t.Errorf("%d reads, want 1", n)
		}
	})
}

// TestInventedKeys checks that invented keys do not displace a real one from the cache.
func TestInventedKeys(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "fills the cache three times")
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		a := open(t, f)
		key := create(t, a, "u@example.com").Keys[0].AccessKey
		if _, err := a.Lookup(t.Context(), key); err != nil {
			t.Fatal(err)
		}
		for i := range 3 * maxCached {
			if _, err := a.Lookup(t.Context(), fmt.Sprintf("%016xAAAA", i+1)); !errors.Is(err,
				s3.ErrInvalidAccessKeyID) {
				t.Fatal(err)
			}
		}
		if n := len(a.cache.valid) + len(a.cache.invalid); n > 2*maxCached {
			t.Errorf("%d keys are kept", n)
		}
		n := f.users.readCount()
		if _, err := a.Lookup(t.Context(), key); err != nil || f.users.readCount() != n {
			t.Errorf("invented keys displaced the real one: %v", err)
		}
	})
}

// TestLookupErrors checks that a key is not cached as unknown because the name server was
// unavailable.
func TestLookupErrors(t *testing.T) {
	t.Parallel()
	f := newFake()
	a := open(t, f)
	key := create(t, a, "u@example.com").Keys[0].AccessKey
	f.users.set(func() { f.users.down = fault.New(fault.Unavailable, "down") })
	if _, err := a.Lookup(t.Context(), key); !errors.Is(err, fault.Unavailable) ||
		errors.Is(err, s3.ErrInvalidAccessKeyID) {
		t.Errorf("got %v", err)
	}
	f.users.set(func() { f.users.down = nil })
	if _, err := a.Lookup(t.Context(), key); err != nil {
		t.Errorf("after it came back: %v", err)
	}
}

// TestDelete checks that a user is deleted only without buckets, and that no record is left.
func TestDelete(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		a := open(t, f)
		u := create(t, a, "u@example.com")
		f.other.buckets = []cluster.Bucket{{Name: "mine", Owner: u.ID}}
		if err := a.Delete(t.Context(), u.ID); !errors.Is(err, fault.NotEmpty) ||
			!strings.Contains(err.Error(), "mine") {
			t.Errorf("an owner of a bucket: %v", err)
		}
		if got, err := a.Get(t.Context(), u.ID); err != nil || got.Disabled {
			t.Errorf("after the refusal: %+v, %v", got, err)
		}
		// A gateway that does not know yet that the user is disabled creates a bucket.
		f.other.set(func() { f.other.buckets = nil })
		time.AfterFunc(time.Second, func() {
			f.other.set(func() { f.other.buckets = []cluster.Bucket{{Name: "late", Owner: u.ID}} })
		})
		if err := a.Delete(t.Context(), u.ID); !errors.Is(err, fault.NotEmpty) {
			t.Errorf("a bucket made meanwhile: %v", err)
		}
		if got, err := a.Get(t.Context(), u.ID); err != nil || got.Disabled {
			t.Errorf("after the second refusal: %+v, %v", got, err)
		}

		// If the user has no buckets, Delete waits for MaxTTL. So it fails if its context has a
		// timeout of one second, and succeeds if the context has no timeout.
		f.other.set(func() { f.other.buckets = nil })
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := a.Delete(ctx, u.ID); !errors.Is(err, fault.Unavailable) {
			t.Errorf("interrupted: %v", err)
		}
		start := time.Now()
		if err := a.Delete(t.Context(), u.ID); err != nil || time.Since(start) < MaxTTL {
			t.Errorf("deleted after %v: %v", time.Since(start), err)
		}
		if len(f.users.records) != 0 {
			t.Errorf("records are left: %v", f.users.records)
		}
		if err := a.Delete(t.Context(), u.ID); !errors.Is(err, fault.NotFound) {
			t.Errorf("deleted twice: %v", err)
		}
		create(t, a, "u@example.com") // the address is free again
	})
}

// TestSeal checks that a secret cannot be decrypted with another cluster key, or after it was
// copied to another user.
func TestSeal(t *testing.T) {
	t.Parallel()
	f := newFake()
	a := open(t, f)
	u, v := create(t, a, "u@example.com"), create(t, a, "v@example.com")
	other, err := New(Options{Topology: f, Keys: OneKey(bytes.Repeat([]byte{1}, KeyBytes))})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := other.Get(t.Context(), u.ID); !errors.Is(err, fault.Corrupt) {
		t.Errorf("another cluster key: %v", err)
	}
	if _, err := other.Lookup(t.Context(), u.Keys[0].AccessKey); !errors.Is(err, fault.Corrupt) {
		t.Errorf("another cluster key, lookup: %v", err)
	}

	// Copy the encrypted secret of u into the record of v.
	source, err := a.read(t.Context(), u.ID)
	if err != nil {
		t.Fatal(err)
	}
	target, err := a.read(t.Context(), v.ID)
	if err != nil {
		t.Fatal(err)
	}
	target.Keys[0].SealedSecret = source.Keys[0].SealedSecret
	if err := a.apply(t.Context(), []cluster.RecordChange{{Name: userName(v.ID), Value: target.encode(),
		Expect: target.epoch}}); err != nil {
		t.Fatal(err)
	}
	if _, err := a.Get(t.Context(), v.ID); !errors.Is(err, fault.Corrupt) {
		t.Errorf("a secret moved to another user: %v", err)
	}

	// A cluster key must have exactly KeyBytes.
	for _, n := range []int{0, 16, 31, 33} {
		if _, err := New(Options{Keys: OneKey(make([]byte, n))}); !errors.Is(err, fault.Invalid) {
			t.Errorf("a key of %d bytes: %v", n, err)
		}
	}
}

var rewrite = flag.Bool("rewrite", false, "write the golden files again")

// goldenUser is the user in testdata/golden/v1.
func goldenUser() *userRecord {
	u := &userRecord{ID: 0xd866d9d114cc3d20, Email: "user@email.com", System: true, Disabled: true,
		Created: time.UnixMilli(1767323045678).UTC()}
	for i, suffix := range []string{"G456", "D8EW"} {
		k := keyRecord{AccessKey: u.ID.String() + suffix, Created: u.Created.Add(time.Duration(i) * time.Hour),
			SealedSecret: make([]byte, sealedBytes)}
		// Fill the encrypted secret with arbitrary bytes, which differ between the two keys.
		for j := range k.SealedSecret {
			k.SealedSecret[j] = byte(i*100 + j)
		}
		u.Keys = append(u.Keys, k)
	}
	return u
}

// TestGolden compares user records of the versions 1 to 3 with golden files, in both directions.
func TestGolden(t *testing.T) {
	t.Parallel()

	// This user has the fields that need version 2.
	newer := goldenUser()
	newer.Limits = limits.Limits{
		QuotaBytes: new(int64(1 << 40)), QuotaObjects: new(int64(5)), Get: new(0.5), BytesOut: new(int64(100)),
	}
	newer.KeySets = []keySetRecord{{Name: "backup", Keys: []keyRecord{{AccessKey: "minio", Created: newer.Created,
		Expires: newer.Created.Add(time.Hour), SealedSecret: make([]byte, nonceBytes+minSecret+tagBytes)}}}}
	newer.Account = 0xd866d9d114cc3d21
	newer.Groups = []string{"readers", "writers"}
	newer.Policy = json.RawMessage(`{"Statement":{"Effect":"Allow","Action":"s3:GetObject","Resource":"*"}}`)
	newer.Trusts = []Trust{{User: "d866d9d114cc3d22"}, {Issuer: "https://login.example.com", Audience: "ostor",
		Claims: map[string]string{"sub": "alice"}}}

	// This user needs version 3, because their key set is disabled and has a policy.
	newest := goldenUser()
	newest.KeySets = []keySetRecord{{Name: "backup", Disabled: true, Policy: newer.Policy, Keys: []keyRecord{{
		AccessKey: "Backup/Job=1", Created: newer.Created, SealedSecret: make([]byte, nonceBytes+minSecret+tagBytes)}}}}
	for file, u := range map[string]*userRecord{"user": goldenUser(), "user-2": newer, "user-3": newest} {
		name := filepath.Join("testdata", "golden", "v1", file)
		if *rewrite {
			if err := os.WriteFile(name, u.encode(), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		want, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(u.encode(), want) {
			t.Errorf("the encoding differs from %s", name)
		}
		got, err := decodeUser(userName(u.ID), want)
		if err != nil || !reflect.DeepEqual(got, u) {
			t.Errorf("%s decodes to %+v, %v", name, got, err)
		}
	}
}

// TestDecodeInvalidUser checks that records with impossible values are refused.
func TestDecodeInvalidUser(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*userRecord){
		"no e-mail address":      func(u *userRecord) { u.Email = "" },
		"three keys":             func(u *userRecord) { u.Keys = append(u.Keys, u.Keys[0]) },
		"key of another user":    func(u *userRecord) { u.Keys[0].AccessKey = "0" + u.Keys[0].AccessKey[1:] },
		"long key":               func(u *userRecord) { u.Keys[0].AccessKey += "A" },
		"lower-case key":         func(u *userRecord) { u.Keys[0].AccessKey = u.ID.String() + "A-aA" },
		"a group twice":          func(u *userRecord) { u.Groups = []string{"a", "a"} },
		"a trust in everybody":   func(u *userRecord) { u.Trusts = []Trust{{Issuer: "https://x", Audience: "a"}} },
		"short encrypted secret": func(u *userRecord) { u.Keys[1].SealedSecret = u.Keys[1].SealedSecret[1:] },
	} {
		u := goldenUser()
		change(u)
		// Store the user as version 1 (userKinds[0]), which allows only generated keys and secrets.
		if _, err := decodeUser(userName(u.ID), control.Append(nil, userKinds[0], u)); !errors.Is(err, fault.Corrupt) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// FuzzDecodeUser gives the decoder any content after a correct header. The content must be refused
// as corrupt, or survive another round of encoding and decoding.
func FuzzDecodeUser(f *testing.F) {
	_, content, _ := strings.Cut(string(goldenUser().encode()), "\n")
	f.Add(0, content)
	f.Add(1, content)
	f.Fuzz(func(t *testing.T, kind int, content string) {
		name := userName(goldenUser().ID)
		u, err := decodeUser(name, controltest.File(userKinds[uint(kind)%uint(len(userKinds))], content))
		if err != nil {
			if !errors.Is(err, fault.Corrupt) {
				t.Fatal(err)
			}
			return
		}
		if again, err := decodeUser(name, u.encode()); err != nil || !reflect.DeepEqual(again, u) {
			t.Errorf("%s decodes to %+v, and after encoding to %+v, %v", content, u, again, err)
		}
	})
}

func BenchmarkLookup(b *testing.B) {
	a := open(b, newFake())
	u, err := a.Create(context.Background(), CreateOptions{Email: "u@example.com"})
	if err != nil {
		b.Fatal(err)
	}
	ctx := context.Background()
	key := u.Keys[0].AccessKey
	b.ReportAllocs()
	for b.Loop() {
		if _, err := a.Lookup(ctx, key); err != nil {
			b.Fatal(err)
		}
	}
}

// TestLookupAllocates checks that a lookup that hits the cache allocates nothing.
func TestLookupAllocates(t *testing.T) {
	a := open(t, newFake())
	key := create(t, a, "u@example.com").Keys[0].AccessKey
	ctx := t.Context()
	if n := testing.AllocsPerRun(100, func() {
		if _, err := a.Lookup(ctx, key); err != nil {
			t.Fatal(err)
		}
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}
