//go:build linux

package backup

import (
	"encoding/base64"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/shortdir"
)

func TestMain(m *testing.M) { rig.Main(m, 10) }

// begin marks a test as long and parallel.
func begin(t *testing.T) {
	longtest.Only(t, "runs the programs")
	t.Parallel()
}

// host is a machine with one store. Hosts share nothing but the keys of the KMS.
type host struct {
	*rig.Store
	client
}

// newHost returns a host whose store is not started yet. The store trusts proxy headers from this
// machine, frees garbage at once, and has a KMS that is a file with one key.
func newHost(t *testing.T) *host {
	s := rig.NewSmallStore(t)
	s.Flags = []string{"--trusted-proxy", "127.0.0.0/8", "--garbage-delay", "0s"}
	s.Env = append(s.Env, "OSTOR_KMS="+s.Path("kms"))
	harness.WriteFile(t, s.Path("kms"), "s3 "+base64.StdEncoding.EncodeToString([]byte(content("kms", 32)))+"\n")
	return &host{Store: s, T: t, s3: &s.Client}
}

// serve starts the store with additional flags, and returns h.
func (h *host) serve(flags ...string) *host {
	h.Helper()
	h.Serve(flags...)
	return h
}

// lose simulates the loss of the host: it kills the store, and deletes all files of the host.
func (h *host) lose() {
	h.Kill()
	must.Succeed(h.T, os.RemoveAll(h.Home))
}

// run runs a command that must succeed, and returns its standard output.
func (h *host) run(cmd *exec.Cmd) string {
	h.Helper()
	return harness.Run(h.T, cmd)
}

// ctl runs a command of ostor-ctl on the store.
func (h *host) ctl(verb string, args ...string) string {
	h.Helper()
	return h.Run("ostor-ctl", slices.Concat(strings.Fields(verb), []string{h.Dir}, args)...)
}

// exits runs a command, and returns its output. The command must exit with the given code, and its
// message must match the regular expression cause.
func (h *host) exits(code int, cause string, cmd *exec.Cmd) string {
	h.Helper()
	return rig.Exits(h.T, code, cause, cmd)
}

// repository is a backup repository: its directory or S3 URL, and the flags and environment
// variables that a command needs to use it.
type repository struct {
	name       string
	flags, env []string
}

// newDirectory returns an empty repository in a temporary directory.
func newDirectory(t *testing.T) repository { return repository{name: shortdir.New(t)} }

func (r repository) withEnv(env ...string) repository {
	r.env = slices.Concat(r.env, env)
	return r
}

func (r repository) withFlags(flags ...string) repository {
	r.flags = slices.Concat(r.flags, flags)
	return r
}

func (r repository) withPassphrase(text string) repository {
	return r.withEnv("OSTOR_BACKUP_PASSPHRASE=" + text)
}

// shell returns a command that runs script with the environment variables of repo. Its PATH has
// only ostor's programs, /usr/bin and /bin.
func (h *host) shell(repo repository, script string) *exec.Cmd {
	cmd := h.Shell(script)
	cmd.Env = slices.Concat(cmd.Env, repo.env, []string{"PATH=" + string(h.Programs) + ":/usr/bin:/bin"})
	return cmd
}

// at returns a command of ostor-ctl with the flags and variables of a repository.
func (h *host) at(repo repository, args ...string) *exec.Cmd {
	cmd := h.Command("ostor-ctl", slices.Concat(args, []string{"--backup-dir", repo.name}, repo.flags)...)
	cmd.Env = append(cmd.Env, repo.env...)
	return cmd
}

// backupCommand returns the command that backs up the whole store, with contents, to repo.
func (h *host) backupCommand(repo repository, flags ...string) *exec.Cmd {
	return h.at(repo.withFlags(flags...), "backup", h.Dir, "--all", "--contents", "--json")
}

// restoreCommand returns the command that restores a whole store from repo into the host's
// directory.
func (h *host) restoreCommand(repo repository, flags ...string) *exec.Cmd {
	return h.at(repo.withFlags(flags...), "restore", h.Dir, "--all")
}

// bucketCommand returns the command that restores a bucket, or "bucket/prefix", from repo into the
// running store.
func (h *host) bucketCommand(repo repository, bucket string, flags ...string) *exec.Cmd {
	return h.at(repo.withFlags(flags...), "restore", h.Dir, "--bucket", bucket)
}

// verifyCommand returns the command that checks repo for damage.
func (h *host) verifyCommand(repo repository, flags ...string) *exec.Cmd {
	return h.at(repo.withFlags(flags...), "backup", "--verify")
}

// snapshot is the JSON result that a backup command prints.
type snapshot struct {
	Time                           string
	Changed, Removed, Healed, Lost int
	Read                           int `json:"read_bytes"`
	Written                        int `json:"written_bytes"`
}

// backUp backs up the store to repo, and returns what the command reports.
func (h *host) backUp(repo repository, flags ...string) snapshot {
	h.Helper()
	return harness.Decode[snapshot](h.T, h.run(h.backupCommand(repo, flags...)))
}

// snapshots returns the times of the snapshots that `backup --list` shows for repo.
func (h *host) snapshots(repo repository) (times []string) {
	h.Helper()
	listed := h.run(h.at(repo, "backup", "--list", "--json"))
	for _, b := range harness.Decode[struct{ Backups []snapshot }](h.T, listed).Backups {
		times = append(times, b.Time)
	}
	return times
}

// restores checks that a restore of repo yields a store whose view equals want. It uses a new host,
// which it deletes afterwards.
func (h *host) restores(want facts, repo repository, flags ...string) {
	h.Helper()
	next := h.restored(repo, flags...)
	next.shows(want)
	next.lose()
}

// restored restores repo on a new host, runs fsck there, and starts the store. It returns the new
// host, whose client has the access keys of h.
func (h *host) restored(repo repository, flags ...string) *host {
	h.Helper()
	next := newHost(h.T)
	next.Keys = h.Keys
	next.run(next.restoreCommand(repo, flags...))
	next.ctl("fsck", "--payloads")
	return next.serve()
}

// filesOf returns the contents of the files below a directory, which need not exist.
func filesOf(t *testing.T, dir string) facts {
	t.Helper()
	files := facts{}
	must.Succeed(t, filepath.WalkDir(dir, func(name string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			var b []byte
			b, err = os.ReadFile(name)
			files[name] = string(b)
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	}))
	return files
}
