package mountinfo

import (
	"reflect"
	"testing"
)

const table = `22 1 8:1 / / rw,relatime shared:1 - ext4 /dev/sda1 rw
128 22 0:51 / /mnt/gv0 rw,relatime - fuse.glusterfs server:gv0 rw,user_id=0
12 22 0:52 / /mnt/mfs rw shared:7 master:1 - fuse.mfs mfsmaster:9421 rw
70 22 0:42 / /mnt/m1 rw,nosuid - fuse mfs\04310.99.0.1:9421 rw,user_id=0
71 22 0:43 /a\011b /mnt/a\040b rw - tmpfs  rw,size=4k
no line of a table
`

// TestTypeOfDescriptor finds the type of a file system from the mount id in a file's fdinfo. An
// unknown or missing id must give an empty type.
func TestTypeOfDescriptor(t *testing.T) {
	t.Parallel()
	for info, want := range map[string]string{
		"pos:\t0\nflags:\t0100000\nmnt_id:\t128\nino:\t1\n": "fuse.glusterfs",
		"pos:\t0\nmnt_id:\t12\n":                            "fuse.mfs",
		"pos:\t0\nmnt_id:\t70\n":                            "fuse.mfs",
		"pos:\t0\nmnt_id:\t22\n":                            "ext4",
		"pos:\t0\nmnt_id:\t2\n":                             "",
		"pos:\t0\n":                                         "",
	} {
		if got := find(table, idIn(info)).Type; got != want {
			t.Errorf("%q: %q, want %q", info, got, want)
		}
	}
}

func TestEscapesAndEmptySource(t *testing.T) {
	t.Parallel()
	want := Mount{ID: "71", Parent: "22", Device: "0:43", Root: "/a\tb", Point: "/mnt/a b", Type: "tmpfs",
		Options: []string{"rw", "size=4k"}}
	all := Parse(table)
	if got := all[len(all)-1]; !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
