package discovery

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

func TestPublishInvalidHeartbeat(t *testing.T) {
	t.Parallel()
	for what, change := range map[string]func(*Heartbeat){
		"no host":      func(h *Heartbeat) { h.Host = 0 },
		"no number":    func(h *Heartbeat) { h.Seq = 0 },
		"a space":      func(h *Heartbeat) { h.Hostname = "a b" },
		"two lines":    func(h *Heartbeat) { h.Trouble = "a\nb" },
		"a long text":  func(h *Heartbeat) { h.Trouble = strings.Repeat("a", MaxTroubleBytes+1) },
		"a line break": func(h *Heartbeat) { h.Running[0].Address = "tcp:a\nservice" },
		"order":        func(h *Heartbeat) { h.Running[1].Service = ns0 },
		"condition":    func(h *Heartbeat) { h.Running[0].Condition = "fine" },
	} {
		h := sampleHeartbeat()
		change(h)
		if err := PublishHeartbeat(memfs.New(), *h); !errors.Is(err, fault.Invalid) {
			t.Errorf("%s: published, %v", what, err)
		}
	}
}

// TestPublishHeartbeat publishes nine heartbeats. Only the last three and one sign of life may
// remain, and the newest heartbeat must survive a crash.
func TestPublishHeartbeat(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	h := *sampleHeartbeat()
	dir := heartbeatDir(h.Host)
	if err := makeDir(fsys, dir); err != nil {
		t.Fatal(err)
	}
	// The removal of old heartbeats must leave this file alone.
	if err := createFile(fsys, dir+"/boot-1.abc", nil); err != nil {
		t.Fatal(err)
	}
	for seq := uint64(1); seq <= 9; seq++ {
		h.Seq = seq
		if err := PublishHeartbeat(fsys, h); err != nil {
			t.Fatal(err)
		}
	}
	if err := PublishHeartbeat(fsys, h); !errors.Is(err, fault.Exists) {
		t.Errorf("the same number twice: got %v", err)
	}
	names, err := fsys.List(dir)
	if want := "0000000007 0000000008 0000000009 boot-1.abc"; err != nil || strings.Join(names, " ") != want {
		t.Errorf("there are %v, %v; want %s", names, err, want)
	}
	// The name of a sign of life is <host>.<Seq>.<Since>. Since is not set here, so Seq takes its
	// place.
	sign := aliveDir + "/" + h.Host.String() + ".0000000009.0000000009"
	if names, err := fsys.List(aliveDir); err != nil || len(names) != 1 || aliveDir+"/"+names[0] != sign {
		t.Errorf("signs of life are %q, %v; want %s", names, err, sign)
	}
	after := fsys.CrashClone(memfs.Nothing)
	last, err := LastHeartbeat(after, h.Host)
	if err != nil || last != 9 {
		t.Fatalf("after a crash the last is %d, %v", last, err)
	}
	if got, err := ReadHeartbeat(after, h.Host, last); err != nil || !reflect.DeepEqual(got, h) {
		t.Errorf("got %+v, %v", got, err)
	}
	if _, err := ReadHeartbeat(after, h.Host, 1); !errors.Is(err, fault.NotFound) {
		t.Errorf("a removed one: got %v", err)
	}
	// A heartbeat whose number differs from its file name is refused.
	if err := createFile(fsys, dir+"/"+fsbackend.GenerationName(10), h.Append(nil)); err != nil {
		t.Fatal(err)
	}
	if _, err := ReadHeartbeat(fsys, h.Host, 10); !errors.Is(err, fault.Corrupt) {
		t.Errorf("number 9 under the name 10: got %v", err)
	}
	if hosts, err := Hosts(fsys); err != nil || !reflect.DeepEqual(hosts, []cluster.HostID{h.Host}) {
		t.Errorf("hosts %v, %v", hosts, err)
	}
}

// TestHeartbeatWithoutRoom checks that failed heartbeats on a full storage leave no empty files,
// and that the last good heartbeat stays.
func TestHeartbeatWithoutRoom(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	h := *sampleHeartbeat()
	if err := errors.Join(makeDir(fsys, heartbeatDir(h.Host)), PublishHeartbeat(fsys, h)); err != nil {
		t.Fatal(err)
	}
	fsys.SetCapacity(fsys.Used())
	for range 5 {
		h.Seq++
		if err := PublishHeartbeat(fsys, h); !errors.Is(err, fault.NoSpace) {
			t.Fatalf("got %v, want fault.NoSpace", err)
		}
	}
	if names, err := fsys.List(heartbeatDir(h.Host)); err != nil || len(names) != 1 {
		t.Errorf("the directory holds %q, %v; want the first heartbeat", names, err)
	}
}
