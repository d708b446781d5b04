package discovery

import (
	"errors"
	"io/fs"
	"testing"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/control"
	"ostor/internal/fault"
	"ostor/internal/testkit/must"
)

// staleListing lists a name that does not exist any more, as a mount with a cache does.
type staleListing struct {
	fsbackend.FS
	removed string
}

func (s staleListing) List(dir string) ([]string, error) {
	names, err := s.FS.List(dir)
	return append(names, s.removed), err
}

// heartbeatFiles returns a file system in which host 1 has the given heartbeat files. files maps
// the number of a heartbeat to the content of its file.
func heartbeatFiles(t *testing.T, files map[uint64][]byte) fsbackend.FS {
	t.Helper()
	fsys := memfs.New()
	dir := heartbeatDir(1)
	for seq, content := range files {
		must.Succeed(t, createWithDir(fsys, dir, dir+"/"+fsbackend.GenerationName(seq), content))
	}
	return fsys
}

// TestUnreadableHeartbeats checks what LastCompleteHeartbeat and ReadMember return if the newest of
// a host's two heartbeats cannot be read.
func TestUnreadableHeartbeats(t *testing.T) {
	t.Parallel()
	beat := Heartbeat{Host: 1, Boot: 1, Seq: 1, Hostname: "one", Addresses: []string{"tcp:10.0.0.1:2530"}}
	complete := beat.Append(nil)
	newerKind := control.Kind{Name: heartbeatKind.Name, Version: heartbeatKind.Version + 1}
	newer := control.Append(nil, newerKind, &beat)
	second := fsbackend.GenerationName(2)

	for _, tc := range []struct {
		name    string
		fsys    fsbackend.FS
		seq     uint64           // the number of the last complete heartbeat
		isError func(error) bool // accepts the expected error; nil if none is expected
		address string           // the address that ReadMember must return
	}{
		{
			name: "the newest is empty",
			fsys: heartbeatFiles(t, map[uint64][]byte{1: complete, 2: nil}),
			seq:  1, address: "10.0.0.1",
		},
		{
			name: "the newest has vanished",
			fsys: staleListing{heartbeatFiles(t, map[uint64][]byte{1: complete}), second},
			seq:  1, address: "10.0.0.1",
		},
		{
			name:    "the newest has a newer format",
			fsys:    heartbeatFiles(t, map[uint64][]byte{1: complete, 2: newer}),
			isError: fault.IsNewer, address: "10.0.0.1",
		},
		{
			name: "none was ever complete",
			fsys: heartbeatFiles(t, map[uint64][]byte{1: nil, 2: make([]byte, 200)}),
		},
		{
			name:    "the only one that may be complete has vanished",
			fsys:    staleListing{heartbeatFiles(t, map[uint64][]byte{1: nil}), second},
			isError: func(err error) bool { return errors.Is(err, fs.ErrNotExist) },
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			last, begun, err := LastCompleteHeartbeat(tc.fsys, 1)
			if tc.isError == nil {
				must.Succeed(t, err)
			} else if !tc.isError(err) {
				t.Errorf("wrong error: %v", err)
			}
			if last.Seq != tc.seq || begun != 2 {
				t.Errorf("heartbeat %d is complete and %d is begun, want %d and 2", last.Seq, begun, tc.seq)
			}

			member, err := ReadMember(tc.fsys, 1)
			must.Succeed(t, err)
			if member.Address != tc.address {
				t.Errorf("the member has the address %q, want %q", member.Address, tc.address)
			}
		})
	}
}
