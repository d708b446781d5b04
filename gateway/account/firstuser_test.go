package account

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"os"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"ostor/internal/base/checksum"
	"ostor/internal/cluster"
	"ostor/internal/control/format1"
)

// TestUserOfFormat1 decodes a user record that release 0.1.0 has written.
func TestUserOfFormat1(t *testing.T) {
	t.Parallel()
	b, err := os.ReadFile("../../internal/control/format1/testdata/golden/v1/user")
	if err != nil {
		t.Fatal(err)
	}
	want := goldenUser()
	if got, err := decodeUser(userName(want.ID), b); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}

// createInFormat1 makes users a second apart, and stores them as 0.1.0 did.
func createInFormat1(t *testing.T, f fakeTopology, emails ...string) (users []User) {
	t.Helper()
	le := binary.LittleEndian
	for _, email := range emails {
		time.Sleep(time.Second)
		user := create(t, open(t, f), email)
		r := f.users.records[userName(user.ID)]
		u, err := decodeUser(r.Name, r.Value)
		if err != nil {
			t.Fatal(err)
		}

		// Replace the record by the binary format of 0.1.0. It begins with the magic number, the
		// version, the flags, the user's id and creation time, and the length of the address.
		b := le.AppendUint64([]byte("OUSR\x01\x00\x00\x00"), uint64(u.ID))
		b = le.AppendUint16(le.AppendUint64(b, uint64(u.Created.UnixMilli())), uint16(len(email)))
		// Then come the number of keys (1), a zero byte, the address, and the key: the suffix of
		// its access key, its creation time and its encrypted secret. A checksum ends the record.
		b = append(b, "\x01\x00"+email+u.Keys[0].AccessKey[16:]...)
		b = append(le.AppendUint64(b, uint64(u.Created.UnixMilli())), u.Keys[0].SealedSecret...)
		r.Value = le.AppendUint32(b, checksum.CRC32C(b))
		f.users.records[r.Name] = r
		users = append(users, user)
	}
	return users
}

// checkSystem checks that the keys of all users work on a newly started gateway, and that only the
// user with the id want is a system account. If want is 0, nobody may be one.
func checkSystem(t *testing.T, f fakeTopology, want cluster.UserID) {
	t.Helper()
	users, err := open(t, f).List(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, u := range users {
		c, err := open(t, f).Lookup(t.Context(), u.Keys[0].AccessKey)
		if err != nil || c.Secret != u.Keys[0].Secret || c.System != (u.ID == want) || u.System != c.System {
			t.Errorf("%s: system user in the list: %t, for the gateway: %t (%v); want %t",
				u.Email, u.System, c.System, err, u.ID == want)
		}
	}
}

// TestFirstUserBecomesSystemUser checks that the first user of a volume from release 0.1.0 counts
// as a system account, both before and after their record is rewritten in the current format.
func TestFirstUserBecomesSystemUser(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		first := createInFormat1(t, f, format1.FirstEmail, "b@x", "c@x", "d@x", "e@x")[0]
		before := f.users.records[userName(first.ID)].Value
		checkSystem(t, f, first.ID)
		if !bytes.Equal(before, f.users.records[userName(first.ID)].Value) {
			t.Error("reading the user has changed the record")
		}
		if _, err := open(t, f).Change(t.Context(), first.ID, cluster.AnyEpoch, Change{}); err != nil {
			t.Fatal(err)
		}
		checkSystem(t, f, first.ID)

		// Once the record is in the current format, only its flag System decides whether the user
		// is a system account. It does not matter that the user is the oldest.
		_, err := open(t, f).change(t.Context(), first.ID, cluster.AnyEpoch, func(u *userRecord) error {
			u.System = false
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		const nobody = 0
		checkSystem(t, f, nobody)
	})
}

// TestFirstUserBesideDamagedUser checks that the first user of a volume from release 0.1.0 is a
// system account even if the record of another user is damaged.
func TestFirstUserBesideDamagedUser(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFake()
		users := createInFormat1(t, f, format1.FirstEmail, "b@x")
		f.users.records[userName(users[1].ID)].Value[9]++ // damage one byte
		if c, err := open(t, f).Lookup(t.Context(), users[0].Keys[0].AccessKey); err != nil || !c.System {
			t.Errorf("system user: %t, %v", c.System, err)
		}
	})
}

// TestOtherUsersStayCustomers checks that a user of release 0.1.0 is no system account unless they
// are the oldest user and have exactly the address format1.FirstEmail. Deleting the oldest user
// must not change that.
func TestOtherUsersStayCustomers(t *testing.T) {
	t.Parallel()
	for _, emails := range [][]string{
		{"oldest@x", "b@x"},
		{"Admin@ostor.local"},
		{"oldest@x", format1.FirstEmail, "c@x", "d@x", "e@x", "f@x", "g@x"},
	} {
		t.Run(fmt.Sprint(emails), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFake()
				users := createInFormat1(t, f, emails...)
				const nobody = 0
				checkSystem(t, f, nobody)
				if err := open(t, f).Delete(t.Context(), users[0].ID); err != nil {
					t.Fatal(err)
				}
				checkSystem(t, f, nobody)
			})
		})
	}
}
