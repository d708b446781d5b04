package ctl

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ostor/daemon"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/storetest"
)

// TestAcceptLoss accepts the loss of a name server's directory, and checks that the orphans reach
// the trash, where they can be listed, read, restored and deleted. Then it accepts the loss of an
// object server's files.
func TestAcceptLoss(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "starts a store many times")
	dir := storetest.Copy(t)
	h := host(t)
	repair := []string{"fsck", dir, "--repair", "--orphan-age", "1ms"}

	// Lose the name server. Its 82 objects become orphans, but go to the trash only after the loss
	// is accepted, the names are confirmed, and --believe-orphans is given.
	h.refused(fault.Precondition, "can start as it is", "accept-loss", dir, "--service", nsID)
	if err := emptyDir(filepath.Join(dir, "services", nsID)); err != nil {
		t.Fatal(err)
	}
	h.refused(fault.Corrupt, "accept-loss DIR --service "+nsID, repair...)
	h.must("confirm-names "+dir, "accept-loss", dir, "--service", nsID)
	h.refused(fault.Corrupt, "until an administrator confirms the names", append(repair, "--believe-orphans")...)
	h.must("confirmed", "confirm-names", dir, "--service", nsID)
	h.refused(fault.Corrupt, "too many to be believed", repair...)
	h.must(`"orphans_freed":82,"orphans_trashed":82`, append(repair, "--believe-orphans", "--json")...)
	h.must("0 objects, 82 in the trash", "fsck", dir)

	// Read one object from the trash, and keep it while the others are deleted.
	list := strings.Split(strings.TrimSpace(h.must("believed", "trash", "list", dir)), "\n")
	if len(list) != 82 {
		t.Fatalf("%d objects in the trash:\n%s", len(list), strings.Join(list, "\n"))
	}
	// A line of the list begins with the object's id, its server and its size.
	object := strings.Fields(list[1])
	read := h.must("", "trash", "read", dir, "--service", object[1], object[0])
	// Each object of the test store repeats one byte.
	isOneRepeatedByte := read == strings.Repeat(read[:1], len(read))
	if !isOneRepeatedByte || !strings.Contains(list[1], "  "+object[2]+"  ") || len(read) < 3000 {
		t.Errorf("%q reads as %d bytes", list[1], len(read))
	}
	h.must("restore: 1 objects", "trash", "restore", dir, object[0])
	h.must("kept", "trash", "list", dir, "--json")
	h.must("empty: 81 objects", "trash", "empty", dir, "--all")
	h.refused(fault.NotFound, "1 of the objects", "trash", "empty", dir, cluster.NewObjectID().String())
	h.refused(fault.Invalid, "name the objects", "trash", "empty", dir)

	// Lose the object server's files. A rebuild must refuse the empty directory.
	if err := emptyDir(filepath.Join(dir, "services", osID, "gen")); err != nil {
		t.Fatal(err)
	}
	h.refused(fault.Corrupt, "accept-loss DIR --service "+osID, "fsck", dir)
	h.refused(fault.Precondition, "not the directory that service "+osID+" served from", "fsck", dir, "--rebuild",
		"--object-server", osID)
	h.must("can start", "accept-loss", dir, "--service", osID)
	h.must("0 names with bytes, 0 objects, 0 in the trash: 0 problems", "fsck", dir)
}

// TestRunningServices checks that confirm-names and the trash commands work on running services,
// which they find through the store's directory.
func TestRunningServices(t *testing.T) {
	t.Parallel()
	st := startName(t)
	dir := st.dir
	objects, err := daemon.StartObject(t.Context(), st.env, st.volume.Objects()[0])
	if err != nil {
		t.Fatal(err)
	}
	st.running = append(st.running, objects)
	id := cluster.NewObjectID()
	if _, err := objects.Bytes.CreateObject(t.Context(), id, 5, strings.NewReader("hello")); err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		want string
		args []string
	}{
		{"the names of name server " + nsID + " are confirmed", []string{"confirm-names", dir}},
		{"", []string{"trash", "list", dir}},
		{"hello", []string{"trash", "read", dir, id.String(), "--service", osID}},
		{"restore: 0 objects", []string{"trash", "restore", dir, "--all"}},
		{"empty: 0 objects", []string{"trash", "empty", dir, "--all"}},
	} {
		if out, err := runOn(t, st.tmp, tc.args); err != nil || !strings.Contains(out, tc.want) {
			t.Errorf("%q: %v\n%s", tc.args, err, out)
		}
	}
}

// TestOneObject checks that commands with several results print one JSON object.
func TestOneObject(t *testing.T) {
	t.Parallel()
	dir := storetest.Copy(t)
	h := host(t)
	var names struct {
		IDs []cluster.ServiceID `json:"name_servers"`
	}
	out := h.must("", "confirm-names", dir, "--json")
	if err := json.Unmarshal([]byte(out), &names); err != nil || len(names.IDs) != 1 {
		t.Errorf("confirm-names: %v\n%s", err, out)
	}

	// new-cluster-key works only if the key is lost.
	if err := os.RemoveAll(filepath.Join(dir, daemon.KeyFile)); err != nil {
		t.Fatal(err)
	}
	var keys struct {
		Users []map[string]string `json:"users"`
	}
	out = h.must("", "new-cluster-key", dir, "--json")
	if err := json.Unmarshal([]byte(out), &keys); err != nil || keys.Users == nil {
		t.Errorf("new-cluster-key: %v\n%s", err, out)
	}
}
