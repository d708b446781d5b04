package s3admin

import (
	"bytes"
	"context"
	"encoding/json"
	"encoding/xml"
	"errors"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"ostor/cmd/internal/localadmin"
	"ostor/gateway"
	"ostor/gateway/account"
	"ostor/gateway/admin"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// volume is a fake volume in memory, with only the records of users and buckets. It has no lock, so
// run one command at a time.
type volume struct {
	cluster.NameServer
	cluster.Topology
	records map[string]cluster.Record
	buckets []cluster.Bucket
	closed  int // how many clients the commands have closed
}

func (v *volume) NameServerOfRecord(string) (cluster.NameServer, error) { return v, nil }
func (v *volume) RecordServers() ([]cluster.NameServer, error) {
	return []cluster.NameServer{v}, nil
}

func (v *volume) ListBuckets(context.Context, cluster.ListBucketsRequest) (cluster.BucketPage, error) {
	return cluster.BucketPage{Buckets: v.buckets}, nil
}

func (v *volume) ListOwned(context.Context, cluster.ListBucketsRequest) (page cluster.OwnedPage, err error) {
	for i := range v.buckets {
		page.Buckets = append(page.Buckets, v.buckets[i].Owned())
	}
	return page, nil
}

func (v *volume) GetRecord(_ context.Context, name string) (cluster.Record, error) {
	r, ok := v.records[name]
	if !ok {
		return r, fault.New(fault.NotFound, "no record %s", name)
	}
	return r, nil
}

func (v *volume) ListRecords(_ context.Context, prefix, after string, _ int) (page []cluster.Record, more bool,
	err error) {
	for _, name := range slices.Sorted(maps.Keys(v.records)) {
		if strings.HasPrefix(name, prefix) && name > after {
			page = append(page, v.records[name])
		}
	}
	return page, false, nil
}

// ApplyRecords makes all changes, or none if a record does not have the expected epoch. A nil value
// deletes a record.
func (v *volume) ApplyRecords(_ context.Context, changes []cluster.RecordChange) error {
	for _, c := range changes {
		if c.Expect != cluster.AnyEpoch && v.records[c.Name].Epoch != c.Expect {
			return fault.Precondition
		}
	}
	for _, c := range changes {
		if c.Value == nil {
			delete(v.records, c.Name)
		} else {
			v.records[c.Name] = cluster.Record{Name: c.Name, Value: c.Value, Epoch: v.records[c.Name].Epoch + 1}
		}
	}
	return nil
}

// run runs a command of ostor admin on the fake volume, and returns its output.
func (v *volume) run(t *testing.T, args ...string) (string, error) {
	t.Helper()
	open := func(_ context.Context, to target) (*client, error) {
		if to.config.Volume != "0100000000000002" || to.mount != "/mnt" {
			t.Errorf("opened volume %q of %q", to.config.Volume, to.mount)
		}
		a, err := account.New(account.Options{Topology: v, Keys: account.OneKey(make([]byte, account.KeyBytes))})
		if err != nil {
			return nil, err
		}
		send, err := localadmin.Sender(gateway.Options{Topology: v, Accounts: a, Manage: &admin.Options{Accounts: a}},
			to.mount)
		return &client{do: send, mount: to.mount, close: func() error {
			v.closed++
			return nil
		}}, err
	}
	root := rootCommand(open)
	root.SilenceErrors = true
	root.SilenceUsage = true
	var out bytes.Buffer
	root.SetOut(&out)
	root.SetArgs(append(args, "-V", "0100000000000002", "--mount", "/mnt"))
	err := root.ExecuteContext(t.Context())
	return out.String(), err
}

func newVolume() *volume { return &volume{records: map[string]cluster.Record{}} }

// expect stops the test unless a command has succeeded, and all its output matches the regular
// expression form. It returns the submatches.
func expect(t *testing.T, what, got string, err error, form string) []string {
	t.Helper()
	m := regexp.MustCompile("^" + form + "$").FindStringSubmatch(got)
	if err != nil || m == nil {
		t.Fatalf("%s printed %q, %v; want the form %q", what, got, err, form)
	}
	return m
}

// TestCommands takes a user through the commands of ostor admin, and checks the exact output that
// scripts rely on.
func TestCommands(t *testing.T) {
	t.Parallel()
	v := newVolume()
	out, err := v.run(t, "create-user", "-e", "user@email.com")
	m := expect(t, "create-user", out, err,
		`UserEmail:user@email\.com\nUserId:([0-9a-f]{16})\nKeyPair\[0\]:S3AccessKeyId:([0-9a-f]{16}[A-Z0-9]{4})\n`+
			`KeyPair\[0\]:S3SecretAccessKey:([A-Za-z0-9]{40})\nFlags:none\n`)
	id := m[1]
	key := m[2]
	secret := m[3]

	// An id is accepted without its leading zeros.
	out, err = v.run(t, "gen-access-key", "-i", strings.TrimLeft(id, "0"))
	m = expect(t, "gen-access-key", out, err,
		`Generate access key: user id=`+id+`, access key id=(`+id+`[A-Z0-9]{4}),\n`+
			`secret access key=([A-Za-z0-9]{40})\n`)
	key2 := m[1]
	secret2 := m[2]

	out, err = v.run(t, "query-user-info", "-e", "user@email.com")
	expect(t, "query-user-info", out, err,
		`Query user: user id=`+id+`, user email=user@email\.com\n`+
			`Key pair\[0\]: access key id=`+key+`,\nsecret access key=`+secret+
			`\nKey pair\[1\]: access key id=`+key2+`,\nsecret access key=`+secret2+`\n`)

	out, err = v.run(t, "query-users")
	expect(t, "query-users", out, err, id+`  `+key+` {31}\*\*\*  user@email\.com\n {18}`+key2+` {31}\*\*\*\n`)
	out, err = v.run(t, "query-users", "-a")
	expect(t, "query-users -a", out, err, id+`  `+key+`  `+secret+`  user@email\.com\n {18}`+key2+`  `+secret2+`\n`)

	if _, err := v.run(t, "gen-access-key", "-i", id); !errors.Is(err, fault.TooLarge) {
		t.Errorf("a third pair: %v", err)
	}
	out, err = v.run(t, "revoke-access-key", "-e", "user@email.com", "-k", key)
	expect(t, "revoke-access-key", out, err, `Revoke access key: user id=`+id+`, access key id=`+key+`\n`)
	for _, name := range []string{"disable-user", "enable-user"} {
		out, err = v.run(t, name, "-e", "user@email.com")
		expect(t, name, out, err, ``)
	}

	// With --json, the commands print the field names of the older management API.
	out, err = v.run(t, "disable-user", "-i", id, "--json")
	expect(t, "disable-user --json", out, err, `\{"UserId":"`+id+`","State":"disabled"\}\n`)
	out, err = v.run(t, "gen-access-key", "-i", id, "--json")
	expect(t, "gen-access-key --json", out, err,
		`\{"UserId":"`+id+`","AWSAccessKeyId":"`+id+`[A-Z0-9]{4}","AWSSecretAccessKey":"[A-Za-z0-9]{40}"\}\n`)
	out, err = v.run(t, "revoke-access-key", "-i", id, "-k", key2, "--json")
	expect(t, "revoke-access-key --json", out, err,
		`\{"UserId":"`+id+`","AWSAccessKeyId":"`+key2+`","State":"revoked"\}\n`)
	out, err = v.run(t, "query-users", "--json")
	expect(t, "query-users --json", out, err,
		`\{"Users":\[\{"UserEmail":"user@email.com","UserId":"`+id+`","State":"disabled",`+
			`"OwnerId":"0{16}","Flags":\[\],"AWSAccessKeys":\[\{"AWSAccessKeyId":"[0-9A-Za-z]{20}"\}\]\}\]\}\n`)
	out, err = v.run(t, "create-user", "-e", "root", "-S", "--json")
	if err != nil || !json.Valid([]byte(out)) || !strings.Contains(out, `"Flags":["system"]`) ||
		!strings.Contains(out, "AWSSecretAccessKey") {
		t.Errorf("create-user -S --json printed %q, %v", out, err)
	}
	if v.closed == 0 {
		t.Error("connections were not closed")
	}
}

// TestDeleteUser checks that delete-user refuses an account that owns a bucket, and deletes it once
// the bucket is gone. synctest skips the seconds for which the command waits.
func TestDeleteUser(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		v := newVolume()
		out, err := v.run(t, "create-user", "-e", "user@email.com")
		if err != nil {
			t.Fatal(err)
		}
		// An id has 16 hex digits.
		id := out[strings.Index(out, "UserId:")+len("UserId:"):][:16]
		v.buckets = []cluster.Bucket{{Name: "b"}}
		if out, err := v.run(t, "delete-user", "-i", id); !errors.Is(err, fault.NotEmpty) || out != "" {
			t.Errorf("an owner of a bucket: %q, %v", out, err)
		}
		v.buckets = nil
		out, err = v.run(t, "delete-user", "-i", id)
		expect(t, "delete-user", out, err, `Deleted user: user id=`+id+`\n`)
		if out, err := v.run(t, "query-users"); err != nil || out != "" {
			t.Errorf("query-users printed %q, %v", out, err)
		}
		if out, err := v.run(t, "query-users", "-X"); err != nil ||
			out != `<?xml version="1.0" encoding="UTF-8"?><QueryUsersResult><Users></Users></QueryUsersResult>`+"\n" {
			t.Errorf("query-users -X printed %q, %v", out, err)
		}
	})
}

// TestUsage checks that commands with missing, conflicting or malformed arguments fail, and print
// nothing.
func TestUsage(t *testing.T) {
	t.Parallel()
	for _, args := range [][]string{
		{"create-user"}, {"query-user-info"}, {"query-user-info", "-e", "a", "-i", "1"}, {"delete-user"},
		{"revoke-access-key", "-e", "a"}, {"query-users", "-X", "--json"}, {"query-users", "extra"},
		{"disable-user", "-i", "xyz"}, {"disable-user", "-i", "0"}, {"disable-user", "-i", "12345678123456781"},
		{"disable-user", "-e", "nobody@example.com"}, {"create-user", "-e", "a b"}, {"no-such-command"},
	} {
		if out, err := newVolume().run(t, args...); err == nil || out != "" {
			t.Errorf("%q printed %q and did not fail", args, out)
		}
	}
}

// TestPublishedSamples checks that query-users prints exactly the published sample output, which
// scripts rely on.
func TestPublishedSamples(t *testing.T) {
	t.Parallel()
	// user returns a user with keys. pairs alternates between an access key and its secret key.
	user := func(id cluster.UserID, email string, pairs ...string) admin.User {
		u := admin.User{ID: id.String(), Email: email}
		for i := 0; i < len(pairs); i += 2 {
			u.Keys = append(u.Keys, admin.Key{AccessKey: pairs[i], SecretKey: pairs[i+1]})
		}
		return u
	}
	// all supplies the users to writeUsersXML as a single page.
	all := func(users ...admin.User) func(func([]admin.User) error) error {
		return func(f func([]admin.User) error) error { return f(users) }
	}

	const showSecrets, hideSecrets = true, false
	var b bytes.Buffer
	if err := writeUsers(&b, []admin.User{user(0xbf0b3b15eb7c9019, "user2@abc.com", "bf0b3b15eb7c9019I36Y", "x"),
		user(0xd866d9d114cc3d20, "user1@abc.com", "d866d9d114cc3d20G456", "x", "d866d9d114cc3d20D8EW", "x"),
		user(0xe86d1c19e616455a, "user3@abc.com")}, hideSecrets); err != nil {
		t.Fatal(err)
	}
	want := `bf0b3b15eb7c9019  bf0b3b15eb7c9019I36Y                               ***  user2@abc.com
d866d9d114cc3d20  d866d9d114cc3d20G456                               ***  user1@abc.com
                  d866d9d114cc3d20D8EW                               ***
e86d1c19e616455a                     -                                 -  user3@abc.com
`
	if b.String() != want {
		t.Errorf("got\n%swant\n%s", b.String(), want)
	}
	b.Reset()
	users := all(user(0xa49e12a226bd760f, "user@email.com", "a49e12a226bd760fGHQ7",
		"HSDu2DA00JNGjnRcAhLKfhrvlymzOVdLPsCK2dcq"),
		user(0xd7c53fc1f931661f, "user@email.com", "d7c53fc1f931661fZLIV", "JL7gt1OH873zR0Fzv8Oh9ZuA6JtCVnkgV7lET6ET"))
	if err := writeUsersXML(&b, showSecrets, users); err != nil {
		t.Fatal(err)
	}
	want = `<?xml version="1.0" encoding="UTF-8"?><QueryUsersResult><Users><User><Id>a49e12a226bd760f</Id><Email>user@email.com</Email><Keys><OwnerId>0000000000000000</OwnerId><KeyPair><S3AccessKeyId>a49e12a226bd760fGHQ7</S3AccessKeyId><S3SecretAccessKey>HSDu2DA00JNGjnRcAhLKfhrvlymzOVdLPsCK2dcq</S3SecretAccessKey></KeyPair></Keys></User><User><Id>d7c53fc1f931661f</Id><Email>user@email.com</Email><Keys><OwnerId>0000000000000000</OwnerId><KeyPair><S3AccessKeyId>d7c53fc1f931661fZLIV</S3AccessKeyId><S3SecretAccessKey>JL7gt1OH873zR0Fzv8Oh9ZuA6JtCVnkgV7lET6ET</S3SecretAccessKey></KeyPair></Keys></User></Users></QueryUsersResult>
`
	if b.String() != want {
		t.Errorf("got\n%swant\n%s", b.String(), want)
	}

	// The XML stays well-formed with special characters, and hides the secret key.
	b.Reset()
	if err := writeUsersXML(&b, hideSecrets, all(user(1, `<&">@example.com`, "k", "secret"))); err != nil {
		t.Fatal(err)
	}
	if strings.Contains(b.String(), "secret<") || xml.Unmarshal(b.Bytes(), new(struct{})) != nil {
		t.Errorf("got %s", b.String())
	}
}
