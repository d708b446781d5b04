package s3admin

import (
	"cmp"
	"strings"
	"testing"

	"ostor"
	"ostor/daemon"
	"ostor/gateway/account"
	"ostor/internal/cluster"
	"ostor/internal/iam/entity"
	"ostor/internal/testkit/must"
)

// TestRunningAndStopped asks a real server for a user, and asks again after the server has stopped.
func TestRunningAndStopped(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	query := func() (string, error) {
		return s.run("query-user-info", "-e", ostor.FirstUser, "--mount", s.dir, "--run-dir", s.runDir)
	}
	if out, err := query(); err != nil || !strings.Contains(out, s.SecretKey) {
		t.Errorf("the server runs: %v\n%s", err, out)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if out, err := query(); err == nil || !strings.Contains(err.Error(), "is ostor running?") {
		t.Errorf("the server has stopped: %v\n%s", err, out)
	}
}

// TestDescribeRunning describes a server without agents as another process would, through its
// directory. It checks that the description has the details of each service.
func TestDescribeRunning(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	c := daemon.Defaults()
	c.Run = s.runDir
	c.Log = "error"
	running, err := daemon.FindRunning(c, s.dir)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = running.Close() }()
	e := &daemon.Env{Config: c, Path: s.dir, FS: running.Store.FS, Log: running.Log}
	got, err := daemon.NewDescriber(e, running.Topology).Describe(t.Context())
	if err != nil || len(got.Hosts) != 1 || len(got.Services) < 2 || got.Work.SlotMoves == nil {
		t.Fatalf("%+v, %v", got, err)
	}
	for _, x := range got.Services {
		hasSize := x.Names != nil || x.UsedBytes != nil
		if x.State != "manual" || x.Host != got.Hosts[0].ID || x.Address == "" || !hasSize {
			t.Errorf("%+v", x)
		}
	}
}

// inAccount calls change in a transaction on the account whose id is given, and commits it. This
// bypasses the checks of the IAM API.
func (s *server) inAccount(t *testing.T, id string, change func(*account.Tx)) {
	t.Helper()
	c := daemon.Defaults()
	c.Run = s.runDir
	c.Log = "error"
	running, err := daemon.FindRunning(c, s.dir)
	must.Succeed(t, err)
	defer func() { must.Succeed(t, running.Close()) }()
	accounts, err := running.Accounts()
	must.Succeed(t, err)
	owner, err := cluster.ParseID(id)
	must.Succeed(t, err)
	tx, err := accounts.Begin(t.Context(), cluster.UserID(owner))
	must.Succeed(t, err)
	change(tx)
	must.Succeed(t, tx.Commit(t.Context()))
}

// addEntity gives an account a user, a role, a group or a policy.
func (s *server) addEntity(t *testing.T, owner string, d entity.Details) (id entity.ID) {
	t.Helper()
	d.Path = cmp.Or(d.Path, "/")
	s.inAccount(t, owner, func(tx *account.Tx) { id = tx.Add(d).ID })
	return id
}
