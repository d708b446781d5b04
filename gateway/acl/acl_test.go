package acl

import (
	"bytes"
	"encoding/hex"
	"errors"
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "write the golden files anew")

const owner, bucketOwner, other = 0xa11ce, 0xb0b, 0xca401

// lists are the ACLs that testdata/golden/v1 has in their encoded form.
var lists = map[string]ACL{
	"empty":   {},
	"private": Private(owner),
	"every": {
		{Grantee{User, owner}, FullControl}, {Grantee{User, 1<<64 - 1}, Read}, {Grantee{User, 0}, WriteACP},
		{Grantee{Kind: AllUsers}, Read},
		{Grantee{Kind: AuthenticatedUsers}, ReadACP}, {Grantee{Kind: LogDelivery}, Write},
	},
}

// TestGolden compares the encoding of ACLs with golden files, in both directions.
func TestGolden(t *testing.T) {
	t.Parallel()
	for name, list := range lists {
		path := filepath.Join("testdata/golden/v1", name+".hex")
		got := hex.EncodeToString(list.Encode()) + "\n"
		if *rewrite {
			if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		want, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if got != string(want) {
			t.Errorf("%s: encoded as %s want %s", name, got, want)
		}
		b, err := hex.DecodeString(strings.TrimSpace(string(want)))
		if err != nil {
			t.Fatal(err)
		}
		back, err := Decode(b)
		if err != nil || !slices.Equal(back, list) {
			t.Errorf("%s: decoded as %v, %v", name, back, err)
		}
	}
}

// TestDecodeRefuses damages an encoded ACL in many ways, and expects ErrMalformed each time.
func TestDecodeRefuses(t *testing.T) {
	t.Parallel()
	good := lists["every"].Encode()

	// The header has the version, a zero byte, and from byte 2 the number of grants. Each grant has
	// 10 bytes, and begins with its kind and its permission. The first grant is at byte 4. The
	// third one is at byte 24, and is for user 0.
	for name, change := range map[string]func(b []byte) []byte{
		"nothing": func([]byte) []byte { return nil },
		"version 2": func(b []byte) []byte {
			b[0] = 2
			return b
		},
		"flag": func(b []byte) []byte {
			b[1] = 1
			return b
		},
		"short": func(b []byte) []byte { return b[:len(b)-1] },
		"long":  func(b []byte) []byte { return append(b, 0) },
		"more than there": func(b []byte) []byte {
			b[2]++
			return b
		},
		"kind 0": func(b []byte) []byte {
			b[4] = 0
			return b
		},
		"kind 5": func(b []byte) []byte {
			b[4] = 5
			return b
		},
		"kind 0, user 0": func(b []byte) []byte {
			b[24] = 0
			return b
		},
		"kind 5, user 0": func(b []byte) []byte {
			b[24] = 5
			return b
		},
		"permission 0": func(b []byte) []byte {
			b[5] = 0
			return b
		},
		"permission 6": func(b []byte) []byte {
			b[5] = 6
			return b
		},
		"group with user": func(b []byte) []byte {
			b[4] = byte(AllUsers)
			return b
		},
		"101 grants": func([]byte) []byte {
			b := append([]byte{1, 0, 101, 0}, bytes.Repeat(good[4:14], 101)...)
			return b
		},
	} {
		if a, err := Decode(change(bytes.Clone(good))); !errors.Is(err, ErrMalformed) {
			t.Errorf("%s: got %v, %v", name, a, err)
		}
	}
}

// TestMostGrants checks that Encode keeps at most MaxGrants grants, because Decode would refuse a
// longer ACL.
func TestMostGrants(t *testing.T) {
	t.Parallel()
	most := slices.Repeat(Private(owner), MaxGrants)
	for _, list := range []ACL{most, append(slices.Clone(most), most[0])} {
		if got, err := Decode(list.Encode()); err != nil || !slices.Equal(got, most) {
			t.Errorf("of %d grants %d are left, %v", len(list), len(got), err)
		}
	}
}

// FuzzDecode checks that whatever Decode accepts is encoded as the same bytes again.
func FuzzDecode(f *testing.F) {
	for _, list := range lists {
		f.Add(list.Encode())
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		a, err := Decode(b)
		if err != nil {
			return
		}
		if !bytes.Equal(a.Encode(), b) {
			t.Errorf("%x is encoded as %x", b, a.Encode())
		}
	})
}

// FuzzParseHeader checks that each parsed grantee has exactly one of its fields set.
func FuzzParseHeader(f *testing.F) {
	f.Add(`id="0000000000000b0b", emailAddress="a@b.c",uri=http://acs.amazonaws.com/groups/global/AllUsers`)
	f.Add(`id=""`)
	f.Add(`id=x,`)
	f.Fuzz(func(t *testing.T, v string) {
		named, err := ParseHeader(v)
		// The result is either an error, or 1 to MaxGrants grantees.
		if (err == nil) == (len(named) == 0) || len(named) > MaxGrants {
			t.Fatalf("%q: %d grantees, error %v", v, len(named), err)
		}
		for _, n := range named {
			fields := slices.DeleteFunc([]string{n.ID, n.Email, n.URI}, func(s string) bool { return s == "" })
			if len(fields) != 1 {
				t.Fatalf("%q: %+v", v, n)
			}
		}
	})
}

// TestAllows checks every permission of four callers under each kind of grant.
func TestAllows(t *testing.T) {
	t.Parallel()
	callers := map[string]Caller{"owner": {User: owner, Authenticated: true},
		"other": {User: other, Authenticated: true}, "anonymous": {}, "logs": {LogDelivery: true}}
	list := func(k Kind, user uint64, p Permission) ACL { return ACL{{Grantee{k, user}, p}} }
	for _, tc := range []struct {
		name string
		list ACL
		want map[string][]Permission // the permissions of each caller; all others are refused
	}{
		{"nobody", nil, nil},
		{"private", Private(owner), map[string][]Permission{"owner": {Read, Write, ReadACP, WriteACP}}},
		{"read of other", list(User, other, Read), map[string][]Permission{"other": {Read}}},
		{"write of other", list(User, other, Write), map[string][]Permission{"other": {Write}}},
		{"acp of other", list(User, other, ReadACP), map[string][]Permission{"other": {ReadACP}}},
		{"all read", list(AllUsers, 0, Read),
			map[string][]Permission{"owner": {Read}, "other": {Read}, "anonymous": {Read}, "logs": {Read}}},
		{"all full", list(AllUsers, 0, FullControl),
			map[string][]Permission{"owner": {Read, Write, ReadACP, WriteACP},
				"other": {Read, Write, ReadACP, WriteACP}, "anonymous": {Read, Write, ReadACP, WriteACP},
				"logs": {Read, Write, ReadACP, WriteACP}}},
		{"users write acp", list(AuthenticatedUsers, 0, WriteACP),
			map[string][]Permission{"owner": {WriteACP}, "other": {WriteACP}}},
		{"logs", list(LogDelivery, 0, Write), map[string][]Permission{"logs": {Write}}},
		{"user zero is not anonymous", list(User, 0, FullControl), nil},
	} {
		for who, c := range callers {
			for _, p := range []Permission{Read, Write, ReadACP, WriteACP} {
				if got, want := tc.list.Allows(c, p), slices.Contains(tc.want[who], p); got != want {
					t.Errorf("%s: %s has %s: got %v, want %v", tc.name, who, p, got, want)
				}
				// In this table, a public ACL has no other grants. So it allows nothing if public
				// grants are ignored.
				c.PublicIgnored = true
				if tc.list.Public() && tc.list.Allows(c, p) {
					t.Errorf("%s: %s has %s though public grants are ignored", tc.name, who, p)
				}
				c.PublicIgnored = false
			}
		}
	}
}

// TestCanned checks the grants that each canned ACL stands for, in a bucket and in an object.
func TestCanned(t *testing.T) {
	t.Parallel()
	own := Grant{Grantee{User, owner}, FullControl}
	for _, tc := range []struct {
		name           string
		bucket, object ACL // nil if the name must be refused
		public         bool
	}{
		{"", ACL{own}, ACL{own}, false},
		{"private", ACL{own}, ACL{own}, false},
		{"public-read", ACL{own, {Grantee{Kind: AllUsers}, Read}}, ACL{own, {Grantee{Kind: AllUsers}, Read}}, true},
		{"public-read-write", ACL{own, {Grantee{Kind: AllUsers}, Read}, {Grantee{Kind: AllUsers}, Write}},
			ACL{own, {Grantee{Kind: AllUsers}, Read}, {Grantee{Kind: AllUsers}, Write}}, true},
		{"authenticated-read", ACL{own, {Grantee{Kind: AuthenticatedUsers}, Read}},
			ACL{own, {Grantee{Kind: AuthenticatedUsers}, Read}}, true},
		{"bucket-owner-read", ACL{own}, ACL{own, {Grantee{User, bucketOwner}, Read}}, false},
		{"bucket-owner-full-control", ACL{own}, ACL{own, {Grantee{User, bucketOwner}, FullControl}}, false},
		{"log-delivery-write", ACL{own, {Grantee{Kind: LogDelivery}, Write}, {Grantee{Kind: LogDelivery}, ReadACP}},
			nil, false},
		{"aws-exec-read", nil, nil, false},
		{"Private", nil, nil, false},
	} {
		bucket, err := CannedBucket(tc.name, owner)
		if !slices.Equal(bucket, tc.bucket) || (err != nil) != (tc.bucket == nil) {
			t.Errorf("bucket %q: got %v, %v", tc.name, bucket, err)
		}
		object, err := CannedObject(tc.name, owner, bucketOwner)
		if !slices.Equal(object, tc.object) || (err != nil) != (tc.object == nil) {
			t.Errorf("object %q: got %v, %v", tc.name, object, err)
		}
		if bucket.Public() != tc.public {
			t.Errorf("%q: public %v", tc.name, bucket.Public())
		}
		hasOnlyOwner := len(bucket) == 1
		if len(bucket) > 0 && bucket.Only(owner) != hasOnlyOwner {
			t.Errorf("%q: Only is %v", tc.name, bucket.Only(owner))
		}
		if bucket.IsPrivate(owner) != hasOnlyOwner {
			t.Errorf("%q: IsPrivate is %v", tc.name, bucket.IsPrivate(owner))
		}
	}

	// If the bucket's owner also owns the object, these two canned ACLs add no grant.
	for _, name := range []string{"bucket-owner-read", "bucket-owner-full-control"} {
		if same, err := CannedObject(name, owner, owner); err != nil || !same.IsPrivate(owner) {
			t.Errorf("%s of an owner's own object: %v, %v", name, same, err)
		}
	}
	if Private(owner).IsPrivate(other) || (ACL{{Grantee{User, owner}, Read}}).IsPrivate(owner) {
		t.Error("a grant to another user, or another grant, is private")
	}
}

func TestParseHeader(t *testing.T) {
	t.Parallel()
	for in, want := range map[string][]Named{
		`id="1"`:                                {{ID: "1"}},
		`id=1`:                                  {{ID: "1"}},
		`ID = "1" `:                             {{ID: "1"}},
		`id=1, id=2`:                            {{ID: "1"}, {ID: "2"}},
		`id="a,b"`:                              {{ID: "a,b"}},
		`uri="http:/"`:                          {{URI: "http:/"}},
		`emailAddress="a@b.c", uri="u" ,id="7"`: {{Email: "a@b.c"}, {URI: "u"}, {ID: "7"}},
	} {
		if got, err := ParseHeader(in); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: got %v, %v", in, got, err)
		}
	}
	for _, in := range []string{"", "id", "id=", `id=""`, `id="1`, `id="1" id="2"`, `id=1,`, `,id=1`, `name="x"`,
		`id="1"x`, `id=,uri=u`} {
		if got, err := ParseHeader(in); !errors.Is(err, ErrMalformed) {
			t.Errorf("%s: got %v, %v", in, got, err)
		}
	}
	if got, err := ParseHeader(strings.Repeat("id=1,", MaxGrants-1) + "id=1"); err != nil || len(got) != MaxGrants {
		t.Errorf("100 grants: got %d, %v", len(got), err)
	}
	if _, err := ParseHeader(strings.Repeat("id=1,", MaxGrants) + "id=1"); !errors.Is(err, ErrTooMany) {
		t.Errorf("101 grants: %v", err)
	}
}

// TestNames checks that permissions and groups are parsed back from their names, and that invalid
// values and names are refused.
func TestNames(t *testing.T) {
	t.Parallel()
	for p := Read; p <= FullControl; p++ {
		if back, err := ParsePermission(p.String()); err != nil || back != p {
			t.Errorf("%s is %d, %v", p, back, err)
		}
	}
	for k := AllUsers; k <= LogDelivery; k++ {
		if back, err := ParseGroup(k.URI()); err != nil || back != k {
			t.Errorf("%s is %d, %v", k.URI(), back, err)
		}
	}
	// A user has no URI, and values out of range have no name.
	if User.URI() != "" || Kind(0).URI() != "" || Kind(len(groupNames)).URI() != "" || Permission(9).String() != "" {
		t.Error("something has a name that it should not have")
	}
	if _, err := ParsePermission(""); err == nil {
		t.Error("no permission is one")
	}
	if uri := AllUsers.URI(); uri != "http://acs.amazonaws.com/groups/global/AllUsers" {
		t.Errorf("everybody is %q", uri)
	}
	for _, uri := range []string{"", "http://acs.amazonaws.com/groups/global/"} {
		if k, err := ParseGroup(uri); err == nil {
			t.Errorf("%q is group %d", uri, k)
		}
	}
}
