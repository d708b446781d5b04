package discovery

import (
	"errors"
	"slices"
	"testing"

	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// added0 is the id of the first object server that is added to volume 1 after its creation: see
// firstAdded.
const added0 = os0 + 1<<32

// TestAddClass adds storage classes to a volume, and places objects in them.
func TestAddClass(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	v := mustCreate(t, fsys, 1, 2) // one name server and two object servers
	var dirs []string
	cheap := Attributes{Text: "replicas=2", Set: func(dir string) error {
		if files, err := fsys.List(dir); err != nil || len(files) > 0 {
			t.Errorf("%s has files before its attributes: %q, %v", dir, files, err)
		}
		dirs = append(dirs, dir)
		return nil
	}}

	// Add two classes. Their servers get the next free ids, and the directories of the servers get
	// the attributes.
	const serversPerClass = 2
	for _, class := range []uint8{3, 1} {
		if _, err := AddClass(fsys, v.ID, class, serversPerClass, cheap); err != nil {
			t.Fatal(err)
		}
	}
	v, err := LoadVolume(fsys, v.ID)
	if err != nil {
		t.Fatal(err)
	}
	class3OK := slices.Equal(v.Class(3), []cluster.ServiceID{added0, added0 + 1})
	class1OK := slices.Equal(v.Class(1), []cluster.ServiceID{added0 + 2, added0 + 3})
	if !class3OK || !class1OK || len(dirs) != 4 {
		t.Fatalf("%+v; directories %q", v.Classes, dirs)
	}
	for id, want := range map[cluster.ServiceID]string{os0: "", added0: "replicas=2"} {
		if got, err := AttributesOf(fsys, id); err != nil || got != want {
			t.Errorf("attributes of %s: %q, %v; want %q", id, got, err, want)
		}
	}

	// Class 1 exists already, class 0 is the standard class, and class 4 is too high.
	if _, err := AddClass(fsys, v.ID, 1, 1, cheap); !errors.Is(err, fault.Exists) || len(dirs) != 4 {
		t.Errorf("a class that exists: %v, %d directories", err, len(dirs))
	}
	for _, class := range []uint8{0, 4} {
		if _, err := AddClass(fsys, v.ID, class, 1, cheap); !errors.Is(err, fault.Invalid) {
			t.Errorf("class %d: %v", class, err)
		}
	}

	// A gateway places each object on a server of its class. Class 2 does not exist.
	tp, err := New((&network{}).options(fsys))
	if err != nil {
		t.Fatal(err)
	}
	defer tp.Close()
	for class := range uint8(4) {
		for seed := range uint64(20) {
			id, err := tp.PlaceObject(class, seed)
			exists := class != 2
			if tp.HasClass(class) != exists || (err == nil) != exists {
				t.Fatalf("class %d: HasClass is %t; placed on %s, %v", class, tp.HasClass(class), id, err)
			}
			if exists && !slices.Contains(v.Class(class), id) {
				t.Fatalf("class %d: placed on %s, which is in another class", class, id)
			}
			// The error must not be fault.NotFound, which gateways would take for lost data.
			if err != nil && !errors.Is(err, fault.Unavailable) {
				t.Fatalf("a class that is not known yet: %v", err)
			}
		}
	}
}

// TestAddClassFails checks that a failed AddClass leaves no services behind. Agents would start
// such services.
func TestAddClassFails(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	v := mustCreate(t, fsys, 1, 1) // one name server and one object server
	before, err := Services(fsys)
	if err != nil {
		t.Fatal(err)
	}

	// Setting the attributes fails once, at the directory of the third server.
	const (
		class   = 1
		servers = 3
	)
	calls := 0
	refused := errors.New("refused")
	a := Attributes{Text: "replicas=2", Set: func(string) error {
		for _, id := range []cluster.ServiceID{added0, added0 + 1, added0 + 2} {
			if of, err := VolumeOf(fsys, id); !errors.Is(err, fault.NotFound) {
				t.Errorf("service %s belongs to volume %s before all have their attributes: %v", id, of, err)
			}
		}
		calls++
		if calls == servers {
			return refused
		}
		return nil
	}}
	if _, err := AddClass(fsys, v.ID, class, servers, a); !errors.Is(err, refused) {
		t.Fatal(err)
	}
	if after, err := Services(fsys); err != nil || !slices.Equal(after, before) {
		t.Errorf("services %v, %v; want %v", after, err, before)
	}

	// The next attempt succeeds, and gets the same ids.
	v, err = AddClass(fsys, v.ID, class, servers, a)
	if err != nil || v.Class(class)[0] != added0 {
		t.Errorf("the next attempt: %v, %v", v.Classes, err)
	}
}

// TestAddClassTogether adds two classes at the same time. Each directory must get the attributes of
// its own class only.
func TestAddClassTogether(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	v := mustCreate(t, fsys, 1, 1) // one name server and one object server
	given := map[string]string{}   // the attributes that each directory has got
	// set returns attributes with a text. Each time a directory gets these attributes, the function
	// "then" is called.
	set := func(text string, then func()) Attributes {
		return Attributes{Text: text, Set: func(dir string) error {
			if given[dir] != "" {
				t.Errorf("%s gets %s after %s", dir, text, given[dir])
			}
			given[dir] = text
			then()
			return nil
		}}
	}

	// Class 2 is added in the middle of the addition of class 1, after its first directory.
	const serversPerClass = 2
	once := false
	_, err := AddClass(fsys, v.ID, 1, serversPerClass, set("replicas=2", func() {
		if once {
			return
		}
		once = true
		if _, err := AddClass(fsys, v.ID, 2, serversPerClass, set("replicas=3", func() {})); err != nil {
			t.Error(err)
		}
	}))
	if err != nil || len(given) != 4 {
		t.Errorf("%v, %v", given, err)
	}
	v, err = LoadVolume(fsys, v.ID)
	if err != nil {
		t.Fatal(err)
	}
	for class, want := range map[uint8]string{1: "replicas=2", 2: "replicas=3"} {
		for _, id := range v.Class(class) {
			if got, err := AttributesOf(fsys, id); err != nil || got != want || given[ServiceDir(id)] != want {
				t.Errorf("service %s of class %d: %q, %v", id, class, got, err)
			}
		}
	}
}

// TestAddClassKeepsForeignService checks that a failed AddClass does not remove a service that an
// older ostor, which does not reserve ids, creates at the same time.
func TestAddClassKeepsForeignService(t *testing.T) {
	t.Parallel()
	fsys := memfs.New()
	v := mustCreate(t, fsys, 1, 1) // one name server and one object server
	// The older ostor creates the second service while AddClass sets that directory's attributes.
	foreign := ServiceDir(added0+1) + "/" + volumeName
	a := Attributes{Text: "replicas=2", Set: func(dir string) error {
		if dir != ServiceDir(added0+1) {
			return nil
		}
		return createFile(fsys, foreign, []byte(v.ID.String()+"\n"))
	}}
	const (
		class   = 1
		servers = 2
	)
	if _, err := AddClass(fsys, v.ID, class, servers, a); err == nil {
		t.Error("two programs have made the same service")
	}
	if of, err := VolumeOf(fsys, added0+1); err != nil || of != v.ID {
		t.Errorf("the other service: volume %s, %v", of, err)
	}
	if _, err := VolumeOf(fsys, added0); !errors.Is(err, fault.NotFound) {
		t.Errorf("the service of the failed attempt: %v", err)
	}
}
