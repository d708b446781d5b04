package attributes

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ostor/internal/fault"
)

// TestParse checks that valid attributes are printed in their canonical form, which parses to the
// same value again, and that invalid ones are refused.
func TestParse(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"failure-domain=host,tier=0,replicas=3": "failure-domain=host,tier=0,replicas=3",
		"replicas=2:1 tier=1":                   "tier=1,replicas=2:1",
		"encoding=5+2/1, failure-domain=2":      "failure-domain=rack,encoding=5+2/1",
		"encoding=5+2/0":                        "encoding=5+2/0",
		"encoding=1+2":                          "encoding=1+2",
		"policy=fast":                           "policy=fast",
	} {
		a, err := Parse(text)
		if err != nil || a.String() != want {
			t.Errorf("%q: %q, %v; want %q", text, a, err, want)
		}
		if again, err := Parse(a.String()); err != nil || again != a {
			t.Errorf("%q changes to %+v, %v", a, again, err)
		}
	}
	for _, text := range []string{
		"", " ,", "replicas", "replicas=0", "replicas=16", "replicas=3:4", "replicas=3:", "replicas=03", "replicas=-1",
		"replicas=3,replicas=3",
		"replicas=3,encoding=5+2", "encoding=5", "encoding=0+2", "encoding=5+2/3",
		"encoding=5+2/", "failure-domain=city", "failure-domain=5", "failure-domain=", "tier=4", "tier=",
		"colour=red", "policy=", "policy=-r", "policy=x,tier=1", "Replicas=3",
	} {
		if a, err := Parse(text); !errors.Is(err, fault.Invalid) {
			t.Errorf("%q is accepted: %+v, %v", text, a, err)
		}
	}
}

// TestWith checks that a change of some attributes keeps the others.
func TestWith(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ before, change, want string }{
		{"failure-domain=host,tier=0,replicas=3", "replicas=2", "failure-domain=host,tier=0,replicas=2"},
		{"tier=0,replicas=3:2", "replicas=2", "tier=0,replicas=2"},
		{"replicas=3:2", "tier=0,failure-domain=rack", "failure-domain=rack,tier=0,replicas=3:2"},
		{"replicas=3", "policy=fast", "policy=fast"},
		{"policy=fast", "replicas=3", "replicas=3"},
	} {
		before, err := Parse(c.before)
		if err != nil {
			t.Fatal(err)
		}
		change, err := Parse(c.change)
		if got := before.With(change).String(); err != nil || got != c.want {
			t.Errorf("%s with %s: %s, %v; want %s", c.before, c.change, got, err, c.want)
		}
	}
}

// tool installs a shell script as the command name, in a new directory at the front of $PATH. It
// returns that directory.
func tool(t *testing.T, name, script string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+script), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	return dir
}

// TestCephPools checks which data pool is chosen for which attributes, with a fake ceph command.
// Its answers come from Ceph 16, without the fields that ostor does not read.
func TestCephPools(t *testing.T) {
	tool(t, "ceph", `case "$*" in
"fs ls --format=json") echo '[{"name":"cfs","data_pools":["data","three","racks","coded","inrack","pairs"]}]';;
"osd crush rule dump --format=json") echo '[
  {"rule_id":0,"steps":[{"op":"take","item":-1},{"op":"choose_firstn","type":"osd"}]},
  {"rule_id":1,"steps":[{"op":"take"},{"op":"chooseleaf_firstn","type":"host"},{"op":"emit"}]},
  {"rule_id":2,"steps":[{"op":"take"},{"op":"chooseleaf_firstn","type":"rack"},{"op":"emit"}]},
  {"rule_id":3,"steps":[{"op":"take"},{"op":"choose_firstn","num":1,"type":"rack"},
    {"op":"chooseleaf_firstn","num":0,"type":"host"},{"op":"emit"}]},
  {"rule_id":4,"steps":[{"op":"take"},{"op":"choose_firstn","num":2,"type":"rack"},
    {"op":"chooseleaf_firstn","num":2,"type":"host"},{"op":"emit"}]}]';;
"osd pool ls detail --format=json") echo '[
  {"pool_name":"meta","size":2,"min_size":1,"crush_rule":1,"erasure_code_profile":""},
  {"pool_name":"data","size":2,"min_size":1,"crush_rule":0,"erasure_code_profile":""},
  {"pool_name":"three","size":3,"min_size":2,"crush_rule":1,"erasure_code_profile":""},
  {"pool_name":"racks","size":3,"min_size":2,"crush_rule":2,"erasure_code_profile":""},
  {"pool_name":"inrack","size":5,"min_size":2,"crush_rule":3,"erasure_code_profile":""},
  {"pool_name":"pairs","size":4,"min_size":2,"crush_rule":4,"erasure_code_profile":""},
  {"pool_name":"coded","size":7,"min_size":6,"crush_rule":1,"erasure_code_profile":"p52"}]';;
"osd erasure-code-profile get p52 --format=json")
  echo '{"crush-failure-domain":"host","k":"5","m":"2","plugin":"jerasure"}';;
*) echo "unexpected: $*" >&2; exit 1;;
esac`)

	// want is the name of the chosen pool, or a part of the error if none can be chosen.
	for text, want := range map[string]string{
		"replicas=2":                            "data",
		"replicas=2,failure-domain=host":        "no data pool",
		"failure-domain=host,tier=0,replicas=3": "several data pools of CephFS have failure-domain=host",
		"failure-domain=rack,replicas=3:2":      "racks",
		"replicas=3:1":                          "no data pool",
		"encoding=5+2":                          "coded",
		"encoding=5+2/1":                        "coded",
		"encoding=5+2/0":                        "coded with encoding=5+2/1,failure-domain=host",
		"encoding=4+2":                          "no data pool",
		"replicas=7":                            "no data pool",
		"replicas=5,failure-domain=rack":        "no data pool",
		"replicas=5,failure-domain=host":        "inrack",
		"replicas=4,failure-domain=rack":        "no data pool",
		"replicas=4,failure-domain=host":        "pairs",
		"tier=1,replicas=2":                     "CephFS has no tiers",
	} {
		a, err := Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		got, err := findPool(t.Context(), a)
		if err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %q, want %q", text, err, want)
		}
		if err == nil && got != want {
			t.Errorf("%s: %q, want %q", text, got, want)
		}
	}

	// Try to change the attributes of files that are in the pool "three". want is a part of the
	// error, or "" if the change is accepted.
	for text, want := range map[string]string{"replicas=3": "", "tier=0,replicas=3,failure-domain=host": "",
		"replicas=2": "ceph osd pool set three size N", "policy=three": "", "policy=data": "can't move files"} {
		a, err := Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		err = checkPool(t.Context(), "three", a)
		if (err == nil) != (want == "") {
			t.Errorf("files in three, change to %s: %v, want %q", text, err, want)
		} else if err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("files in three, change to %s: %v, want %q", text, err, want)
		}
	}
}

// TestVirtuozzoStorage checks how a fake vstorage command is called, and that attributes which it
// does not apply are reported.
func TestVirtuozzoStorage(t *testing.T) {
	// The fake logs its arguments in the file "calls", and always shows the same attributes.
	dir := tool(t, "vstorage", `echo "$@" >> $(dirname $0)/calls
case "$*" in
*/missing*) echo "no such directory"; exit 1;;
get-attr*) printf "connected to MDS#4\nPath: 'vstorage://a/'\nAttributes:\n  directory\n  replicas=3:2\n"
  printf "  failure-domain=host\n  tier=1\n  chunk-size=268435456\n";;
esac`)
	a, err := Parse("replicas=3:2 tier=1")
	if err != nil {
		t.Fatal(err)
	}
	s := &Setter{Attributes: a}
	// The method vstorage sets s up to call the fake. Set and Change must then set one attribute in
	// each call, and Set must read the attributes back. A failure must report what the command has
	// printed.
	if err := errors.Join(s.vstorage(), s.Set(t.Context(), "/mnt/a"), s.Change(t.Context(), "/mnt/b")); err != nil {
		t.Fatal(err)
	}
	if err := s.Set(t.Context(), "/mnt/missing"); err == nil || !strings.Contains(err.Error(), "no such directory") {
		t.Errorf("a failure of the command: %v", err)
	}
	b, err := os.ReadFile(filepath.Join(dir, "calls"))
	want := "set-attr -R /mnt/a tier=1\nset-attr -R /mnt/a replicas=3:2\nget-attr /mnt/a\nset-attr -R /mnt/b tier=1\n"
	if err != nil || !strings.HasPrefix(string(b), want) {
		t.Errorf("called with %s, %v", b, err)
	}

	// These attributes differ from those that the fake shows, so Set must fail.
	for _, text := range []string{"replicas=2", "replicas=3:1", "tier=0", "failure-domain=rack"} {
		s.Attributes, err = Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		if err := s.Set(t.Context(), "/mnt/a"); !errors.Is(err, fault.NotSupported) ||
			!strings.Contains(err.Error(), "then shows failure-domain=host,tier=1,replicas=3") {
			t.Errorf("%s has no effect: %v", text, err)
		}
	}
}

// TestPlainDirectory checks that a file system without attributes is refused and stays unchanged.
func TestPlainDirectory(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	_, err := NewSetter(context.Background(), dir, Attributes{Replicas: 3})
	if !errors.Is(err, fault.NotSupported) || !strings.Contains(err.Error(), "repeat the command without attributes") {
		t.Error(err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("%v, %v", left, err)
	}
}
