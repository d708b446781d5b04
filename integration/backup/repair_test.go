//go:build linux

package backup

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"ostor/discovery"
	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
	"ostor/pools"
)

// serveWith starts the store with repo as its backup repository.
func (h *host) serveWith(repo repository, flags ...string) *host {
	h.Helper()
	// Start the server from a copy of the store's settings, so that later commands do not inherit
	// the variables of repo. Then point h at the new server.
	server := h.For(h.T)
	server.Env = append(server.Env, repo.env...)
	server.Serve(slices.Concat([]string{"--backup-dir", repo.name}, repo.flags, flags)...)
	h.Server = server.Server
	h.Client = server.Client
	return h
}

// poolFiles returns the paths of the pool files of all object servers.
func (h *host) poolFiles() []string {
	names, err := filepath.Glob(h.Dir + "/services/*/gen/*/pool-*")
	must.Succeed(h.T, err)
	return names
}

// rotAll damages all stored objects: it flips a bit in each 4 KiB page of the pool files, unless
// the page starts with eight zeros. This hits the headers of blocks too, but not the system block
// at the start of each file.
func (h *host) rotAll() {
	for _, name := range h.poolFiles() {
		b, err := os.ReadFile(name)
		must.Succeed(h.T, err)
		for page := range slices.Chunk(b[pools.SystemBytes:], 4096) {
			// Flip one bit if any of the first eight bytes is not zero.
			if len(bytes.Trim(page[:min(8, len(page))], "\x00")) > 0 {
				page[0] ^= 4
			}
		}
		harness.WriteFile(h.T, name, string(b))
	}
}

// rot damages a stored object: it finds the first 32 bytes of data in the pool files, and flips a
// bit there. It returns the name of the damaged pool file, relative to the store.
func (h *host) rot(data string) (file string) {
	h.Helper()
	for _, name := range h.poolFiles() {
		b, err := os.ReadFile(name)
		must.Succeed(h.T, err)
		if at := bytes.Index(b, []byte(data[:32])); at >= 0 {
			b[at] ^= 1
			harness.WriteFile(h.T, name, string(b))
			file = strings.TrimPrefix(name, h.Dir+"/")
		}
	}
	if file == "" {
		h.Fatal("no pool file has the bytes")
	}
	return file
}

// awaitOutput repeats a command of ostor-ctl until its output matches pattern, and returns that
// output. It ignores the exit code.
func (h *host) awaitOutput(pattern string, args ...string) (out string) {
	h.Helper()
	rig.Wait.Every(time.Second).For(h.T, pattern, func() error {
		b, _ := h.Command("ostor-ctl", append(args, h.Dir)...).CombinedOutput()
		out = string(b)
		if !regexp.MustCompile(pattern).Match(b) {
			return fmt.Errorf("ostor-ctl %s prints:\n%s", args, b)
		}
		return nil
	})
	return out
}

// awaitSnapshot waits until repo has a snapshot that is newer than after, and returns its time.
func (h *host) awaitSnapshot(repo repository, after string) (newest string) {
	h.Helper()
	rig.Wait.Every(time.Second).Until(h.T, "a new snapshot", func() bool {
		// The times sort as texts. The empty text keeps slices.Max from failing on an empty list.
		newest = slices.Max(append(h.snapshots(repo), ""))
		return newest > after
	})
	return newest
}

// TestEachKindIsRepaired damages all objects, and checks that both reads and fsck repair them from
// the backup. Clients must notice nothing.
func TestEachKindIsRepaired(t *testing.T) {
	begin(t)
	for name, newRepository := range map[string]func(t *testing.T) repository{
		"directory": func(t *testing.T) repository { return newDirectory(t).withPassphrase(passphrase) },
		"bucket": func(t *testing.T) repository {
			vault := newHost(t).serve()
			vault.put("vault", "")
			return vault.byProfile("s3://vault/ostor")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			repo := newRepository(t)
			h := newHost(t).serveWith(repo, "--ns", "2", "--os", "2")
			h.fill()
			complete := h.upload("photos/unfinished", content("part", 300_000))
			h.backUp(repo)
			want := h.view()
			h.Stop()

			// Damage the stopped store twice, and repair it in a different way each time.
			for _, repair := range []func(){
				func() { // Let reads repair the objects: a range, the source of a copy, and whole objects.
					h.serveWith(repo)
					large := content("large", 1500_000)
					// The range crosses the end of the first MiB.
					got := h.do(206, "GET", "photos/copy", "", "Range: bytes=1048570-1048580")
					if got.Body != large[1048570:1048581] {
						t.Error("the range has other bytes")
					}
					h.put("photos/encrypted", "", "X-Amz-Copy-Source: photos/holiday/large", sse+": AES256")
					h.wantContent("photos/encrypted", large)
					h.delete("photos/encrypted")
					h.shows(want)
					h.Stop()

					// The reads have reached neither the unfinished upload, nor the block that the
					// clone photos/copy has of its own. So fsck repairs these two.
					h.run(h.at(repo, "fsck", h.Dir, "--payloads", "--repair"))
				},
				func() { // Let fsck repair everything.
					h.exits(0, "repaired.*ledger/year .version", h.at(repo, "fsck", h.Dir, "--payloads", "--repair"))
				},
			} {
				h.rotAll()
				h.exits(1, "problems remain", h.Command("ostor-ctl", "fsck", h.Dir, "--payloads"))
				repair()
				h.ctl("fsck", "--payloads")
			}
			h.serve().shows(want)
			// A repair changes no name. The backup may count two changes, because this test has
			// written and deleted photos/encrypted.
			if made := h.backUp(repo); made.Changed > 2 {
				t.Errorf("the repairs have changed names: %+v", made)
			}
			complete(h.client)
		})
	}
}

// TestRepairIsNoChange checks that a repair does not count as a write: it sends no event and starts
// no replication. It also checks that replication repairs a damaged source object.
func TestRepairIsNoChange(t *testing.T) {
	begin(t)
	events := make(chan string, 100)
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if b, _ := io.ReadAll(r.Body); bytes.Contains(b, []byte("eventName")) {
			events <- string(b)
		}
	}))
	t.Cleanup(hook.Close)

	// Set up events and replication for the bucket "source" only after its two objects were
	// written, so that these have caused neither. Then damage both.
	h := newHost(t).serve()
	repo := newDirectory(t)
	for _, bucket := range []string{"source", "copy"} {
		h.put(bucket, "")
		h.put(bucket+"?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	}
	h.put("source/read", content("read", 300_000))
	h.put("source/unread", content("unread", 3_000_000))
	h.put("-/admin/v1/targets/hook", `{"url":"`+hook.URL+`"}`, "Content-Type: application/json")
	h.put("source?notification", "<NotificationConfiguration><QueueConfiguration><Queue>arn:ostor:sqs:::hook</Queue>"+
		"<Event>s3:ObjectCreated:*</Event><Event>s3:ObjectRemoved:*</Event>"+
		"</QueueConfiguration></NotificationConfiguration>")
	h.put("source?replication", "<ReplicationConfiguration><Role>role</Role><Rule><Status>Enabled</Status><Prefix/>"+
		"<Destination><Bucket>arn:aws:s3:::copy</Bucket></Destination></Rule></ReplicationConfiguration>")
	h.backUp(repo)
	h.Stop()
	h.rotAll()

	// The scrub is turned off, so only the object that is read gets repaired. A later write serves
	// as a marker: if the repair had caused a replica or an event, these would have arrived before
	// the replica and the event of that write.
	h.serveWith(repo, "--scrub-rate", "0").wantContent("source/read", content("read", 300_000))
	h.awaitOutput("Repaired: 1 ", "status")
	h.put("source/later", "text")
	h.await(200, "HEAD", "copy/later")
	h.do(404, "HEAD", "copy/read", "")
	rig.Wait.Until(t, "an event", func() bool { return len(events) > 0 })
	if first := <-events; !strings.Contains(first, `"later"`) || len(events) > 0 {
		t.Errorf("the target has got %s, and %d more events", first, len(events))
	}

	// Replicating the existing objects reads the other damaged object, and so repairs it.
	h.Run("ostor", "admin", "replicate-bucket", h.Dir, "-b", "source")
	h.await(200, "HEAD", "copy/unread")
	h.wantContent("copy/unread", content("unread", 3_000_000))
	h.awaitOutput("Repaired: 2 ", "status")
}

// TestPeopleLearnOfRepairs checks that the status, the metrics and the audit log report a repaired
// object, and an object that cannot be repaired.
func TestPeopleLearnOfRepairs(t *testing.T) {
	begin(t)
	repo := newDirectory(t)
	h := newHost(t).serveWith(repo)

	// Damage one object that is in the backup, and one that is newer. The key of the newer one has
	// an escape sequence, which must not reach a terminal.
	h.put("photos", "")
	h.put("photos/saved", content("saved", 300_000))
	h.backUp(repo)
	h.put("photos/new%1B%5B31m", content("new", 900_000))
	h.Stop()
	saved := h.rot(content("saved", 32))
	unsaved := h.rot(content("new", 32))
	hostname, err := os.Hostname()
	must.Succeed(t, err)

	// A read repairs the saved object, and the status still exits with 0.
	h.serveWith(repo).wantContent("photos/saved", content("saved", 300_000))
	h.awaitOutput("(?s)All is well.*Repaired: 1 damaged object.*"+saved+" on host "+hostname, "status")
	h.ctl("status")

	// A read of the object that is not in the backup fails, and makes the status DOWN.
	h.do(500, "GET", "photos/new%1B%5B31m", "")
	out := h.awaitOutput("(?s)DOWN.*Unrepairable:.*photos/new.*"+unsaved+" on host "+hostname+".*does not have it",
		"status")
	if strings.Contains(out, "\x1b") {
		t.Errorf("the key has reached the terminal: %q", out)
	}
	status := harness.Decode[struct{ Repairs discovery.Repairs }](t, h.statusJSON())
	if r := status.Repairs; r.Repaired != 1 || r.Files[0].Last != "photos/saved" || len(r.Unrepaired) != 1 {
		t.Errorf("the status has %+v", r)
	}
	rig.Wait.For(t, "the metrics", func() error {
		text, err := harness.Metrics(h.Server.MetricsSocket)
		// Each counter must be 1. The time of the repair is in Unix seconds, which print as
		// 1.…e+09.
		for _, want := range []string{`ostor_repaired_objects{file="` + saved + `",host="` + hostname + `".* 1\n`,
			`ostor_unrepairable_objects{file="` + unsaved + `".* 1\n`, `ostor_os_repaired_objects_total.* 1\n`,
			`ostor_repair_time_seconds{file="` + saved + `".* 1\.\d+e\+09\n`} {
			if err == nil && !regexp.MustCompile(want).MatchString(text) {
				return fmt.Errorf("they lack %s", want)
			}
		}
		return err
	})
	h.awaitOutput("repair-object photos/saved  by ostor@"+hostname+"  in "+saved+"\n.*failed +repair-object "+
		"photos/new", "audit")

	// Deleting the object that cannot be repaired ends the problem.
	h.delete("photos/new%1B%5B31m")
	if out := h.awaitOutput("All is well", "status"); strings.Contains(out, "Unrepairable") {
		t.Errorf("a deleted object counts: %s", out)
	}
}

// statusJSON returns what `status --json` prints, whatever its exit code is.
func (h *host) statusJSON() string {
	out, _ := h.Command("ostor-ctl", "status", h.Dir, "--json").Output()
	return string(out)
}

// TestKnownDamageIsRepairedAtTheStart checks that a server repairs known damage as soon as it
// starts with a repository. Here the operator sets --backup-dir only after the status has reported
// the damage.
func TestKnownDamageIsRepairedAtTheStart(t *testing.T) {
	begin(t)
	h := newHost(t).serve()
	repo := newDirectory(t)
	h.put("photos", "")
	h.put("photos/a", content("a", 300_000))
	h.backUp(repo)
	h.Stop()
	// rot finds the object's first 32 bytes in a pool file, and flips a bit there.
	file := h.rot(content("a", 32))
	h.serve().do(500, "GET", "photos/a", "")
	h.awaitOutput("(?s)DOWN.*"+file+".*backup-dir", "status")
	h.Stop()
	h.serveWith(repo).awaitOutput("(?s)All is well.*Repaired: 1", "status")
}

// TestFsckFetchesLostObjects checks that fsck --repair fetches lost objects from the backup. First
// all pool files are lost. They include a deleted object whose bytes are not freed yet, which fsck
// must remove and not fetch. Then the whole object server is lost.
func TestFsckFetchesLostObjects(t *testing.T) {
	begin(t)
	repo := newDirectory(t)
	h := newHost(t).serveWith(repo, "--garbage-delay", "1h")
	h.fill()
	h.put("photos/deleted", content("deleted", 300_000))
	h.backUp(repo)
	h.delete("photos/deleted")
	want := h.view()
	h.Stop()
	for _, name := range h.poolFiles() {
		must.Succeed(t, os.Remove(name))
	}
	h.exits(0, "is removed: a client has deleted it", h.at(repo, "fsck", h.Dir, "--repair"))
	h.ctl("fsck", "--payloads")

	// After the loss of the server, fsck can repair the objects only if it is given the repository.
	must.Succeed(t, os.RemoveAll(h.Dir+"/services/1000000000000000"))
	h.ctl("accept-loss", "--service", "1000000000000000")
	h.exits(1, "its bytes are lost", h.Command("ostor-ctl", "fsck", h.Dir, "--repair"))
	h.exits(0, "repaired.*photos/holiday/large", h.at(repo, "fsck", h.Dir, "--repair"))
	h.ctl("fsck", "--payloads")
	h.serve().shows(want)
	h.ctl("status")
}

// startAgent starts an agent for the store. Agents with different names act as different hosts.
func (h *host) startAgent(name string, repo repository, flags ...string) *harness.Process {
	args := []string{h.Dir, "--local-dir", h.Path(name), "--backup-dir", repo.name}
	cmd := h.Command("ostor-agentd", slices.Concat(args, repo.flags, flags)...)
	cmd.Env = append(cmd.Env, repo.env...)
	return harness.Start(h.T, cmd, syscall.SIGTERM)
}

// TestSlowRepositoryDelaysOnlyDamagedReads checks that reads of damaged objects wait for a
// repository that does not answer, while other requests go on. An agent runs the servers as
// separate processes, so that the test covers the short timeouts of calls between processes. A
// repair may send the repository only GET requests.
func TestSlowRepositoryDelaysOnlyDamagedReads(t *testing.T) {
	begin(t)
	// The host "vault" is the S3 server that holds the repository.
	vault := newHost(t).serve()
	h := newHost(t).serve()
	vault.put("vault", "")
	h.put("photos", "")
	const damaged = 40
	h.putMany("photos/damaged", damaged, 100_000)
	h.backUp(vault.byVariables("s3://vault").withPassphrase(passphrase))
	h.Stop()
	// Flip bits in all stored objects.
	h.rotAll()

	// The store reaches the repository through a proxy that answers nothing until answer is closed.
	answer := make(chan struct{})
	vaultURL, err := url.Parse(vault.Endpoint)
	must.Succeed(t, err)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			t.Errorf("a repair sends %s %s", r.Method, r.URL)
		}
		select {
		case <-answer:
			httputil.NewSingleHostReverseProxy(vaultURL).ServeHTTP(w, r)
		case <-r.Context().Done():
		}
	}))
	t.Cleanup(proxy.Close)
	slow := client{T: t, s3: new(rig.NewClient(t, proxy.URL, vault.Keys))}
	address := harness.FreeAddress(t)
	h.startAgent("local", slow.byVariables("s3://vault").withPassphrase(passphrase), "--gateway", address,
		"--hold-for", "5m")
	h.Endpoint = "http://" + address
	h.await(200, "HEAD", "photos")

	// Read all damaged objects at once. Each read must wait, and succeed in the end.
	var readers sync.WaitGroup
	for i := range damaged {
		readers.Go(func() {
			name := fmt.Sprint("photos/damaged", i)
			if r, err := h.try(200, "GET", name, ""); err != nil || r.Body != content(name, 100_000) {
				t.Errorf("%s has %d other bytes: %v", name, len(r.Body), err)
			}
		})
	}
	h.awaitOutput("held requests.* for OS", "status")

	// For 8 s, new objects can be written and read. That is longer than the timeout of a call
	// between processes, but shorter than the time for which the gateway holds a request.
	for end := time.Now().Add(8 * time.Second); time.Now().Before(end); {
		h.putMany("photos/intact", 20, 100_000)
		h.wantContent("photos/intact7", content("photos/intact7", 100_000))
		time.Sleep(time.Second)
	}
	close(answer)
	readers.Wait()
	h.awaitOutput(fmt.Sprint("Repaired: ", damaged, " "), "status")
}

// TestServeMakesItsBackups checks that `ostor serve` makes, prunes and verifies backups on a
// schedule, and goes on serving while its repository is missing.
func TestServeMakesItsBackups(t *testing.T) {
	begin(t)
	h := newHost(t)
	repo := newDirectory(t).withPassphrase(passphrase)

	// Wrong settings are refused at the start.
	h.exits(2, "needs --backup-dir", h.ServeCommand("--backup-every", "1m"))
	h.exits(2, "1s or more", h.ServeCommand("--backup-every", "10ms", "--backup-dir", repo.name))
	h.exits(2, "in the ostor directory", h.ServeCommand("--backup-every", "1m", "--backup-dir", h.Dir+"/backup"))

	// Wait until the jobs backup, backup-prune and backup-verify have all done some work, and a
	// snapshot has all objects.
	h.serveWith(repo.withEnv("OSTOR_BACKUP_EVERY=1s"), "--backup-keep", "3s").fill()
	want := h.view()
	h.awaitOutput(`(?s)backup +\w+ +snapshots: [1-9].*backup-prune +\w+ +snapshots removed: [1-9].*`+
		`backup-verify +\w+ +bytes: [1-9]`, "jobs")
	h.awaitSnapshot(repo, now())
	h.ctl("jobs")

	// While the repository is missing, the job reports its failure, and clients notice nothing.
	must.Succeed(t, os.Rename(repo.name, repo.name+".away"))
	h.awaitOutput("backup +failing.*mount", "jobs")
	h.shows(want)
	must.Succeed(t, os.Rename(repo.name+".away", repo.name))
	h.awaitOutput(`backup +(waiting|running)`, "jobs")
	h.lose()
	h.restores(want, repo)
}

// TestSnapshotsOfOthersStay checks that a server without --backup-keep prunes only a repository
// that it has created itself. For an existing repository, it must log that all snapshots stay.
func TestSnapshotsOfOthersStay(t *testing.T) {
	begin(t)
	const stay = "all snapshots stay"
	for _, begunByHand := range []bool{true, false} {
		h := newHost(t).serve()
		repo := newDirectory(t)
		if begunByHand {
			h.backUp(repo)
		}
		h.Stop()
		h.serveWith(repo, "--backup-every", "1s")

		// Wait for the log line about encryption. If the server logs that all snapshots stay, it
		// does so just before that line.
		rig.AwaitLog(t, h.Server.Process, "are not encrypted")
		if log := h.Server.Log(); strings.Contains(log, stay) != begunByHand {
			t.Errorf("begun by hand: %v, and the log has:\n%s", begunByHand, log)
		}
	}
}

// TestOneHostMakesTheBackups checks that one of two hosts makes the scheduled backups, and that the
// other host takes over when the first one stops.
func TestOneHostMakesTheBackups(t *testing.T) {
	begin(t)
	h := newHost(t).serve("--ns", "2", "--os", "2")
	repo := newDirectory(t)
	h.put("photos", "")
	h.Stop()
	const leads = "this host makes the backups"
	first := h.startAgent("local", repo, "--backup-every", "1s")
	rig.AwaitLog(t, first, leads)
	second := h.startAgent("other", repo, "--backup-every", "1s")

	// Each host lists its own jobs, so the second host is up once a job shows twice.
	h.awaitOutput(`(?s)backup-verify.*backup-verify`, "jobs")
	must.Succeed(t, first.Stop(syscall.SIGTERM, rig.Timeout))
	rig.AwaitLog(t, second, leads)
	h.awaitSnapshot(repo, now())
	h.run(h.verifyCommand(repo))
}
