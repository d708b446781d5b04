package ctl

import (
	"bytes"
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/storetest"
)

func TestMain(m *testing.M) { storetest.Main(m) }

const nsID, osID = storetest.NameServer, storetest.ObjectServer

// inspectOf runs ostor ctl inspect, and returns its output. An error stands for exit code 1.
func inspectOf(t *testing.T, args ...string) (string, error) {
	t.Helper()
	var out bytes.Buffer
	cmd := root()
	cmd.SetOut(&out)
	cmd.SetErr(&out)
	cmd.SilenceUsage = true
	cmd.SilenceErrors = true
	cmd.SetArgs(append([]string{"inspect"}, args...))
	err := cmd.ExecuteContext(t.Context())
	return out.String(), err
}

// TestDumpJSONAndLimit checks that inspect dump --json --limit 5 prints five lines, each with its
// kind, file and offset.
func TestDumpJSONAndLimit(t *testing.T) {
	t.Parallel()
	dir := storetest.Copy(t)
	log := storetest.First(t, dir, "services/"+nsID+"/gen/*/log-*")
	out, err := inspectOf(t, "dump", "--json", "--limit", "5", log)
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(out), "\n")
	if len(lines) != 5 {
		t.Errorf("%d lines, want 5", len(lines))
	}
	for _, l := range lines {
		var v struct {
			Kind, File string
			Offset     *int64
		}
		if err := json.Unmarshal([]byte(l), &v); err != nil || v.Kind == "" || v.File != log || v.Offset == nil {
			t.Errorf("line %s: %v", l, err)
		}
	}
}

// TestCheckFails checks that damage makes the command fail.
func TestCheckFails(t *testing.T) {
	t.Parallel()
	name := storetest.First(t, storetest.Copy(t), "services/"+nsID+"/gen/*/manifest")
	if out, err := inspectOf(t, "check", name); err != nil || !strings.Contains(out, "damages=0") {
		t.Errorf("intact: %v\n%s", err, out)
	}
	const offset = 30 // some byte in the manifest
	storetest.Flip(t, name, offset)
	if out, err := inspectOf(t, "check", name); !errors.Is(err, fault.Corrupt) || !strings.Contains(out, " DAMAGE ") {
		t.Errorf("damaged: %v\n%s", err, out)
	}
}

// TestUsage checks that inspect refuses wrong arguments and flags before it reads anything.
func TestUsage(t *testing.T) {
	t.Parallel()
	for _, args := range [][]string{{"check"}, {"dump", "/no/such/file"}, {"check", "--limit", "3", "."}} {
		if out, err := inspectOf(t, args...); err == nil || strings.Contains(out, "summary") {
			t.Errorf("%v: %v\n%s", args, err, out)
		}
	}
}

// idOf parses the id of a service, and panics if it is malformed.
func idOf(text string) cluster.ServiceID {
	id, err := cluster.ParseID(text)
	must(err)
	return cluster.ServiceID(id)
}
