package compat

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/releases"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

// cliScripts are the sequences of command lines that TestScripts and TestPipes run. A release runs
// a script only if it has the command in the field needs. Each new command with --json needs a line
// in one of the scripts.
//
// A release skips the lines whose commands or flags it lacks. So a line that some releases skip
// must not change what the later lines of its script print.
var cliScripts = []struct {
	name, needs string
	run         func(*cliSession)
}{
	{"users", "ostor serve", cliUsers},
	{"repair", "ostor serve", cliRepair},
	{"services", "ostor init", cliServices},
	{"management", "ostor-s3-admin create-account", cliManagement},
	{"cluster", "ostor-ctl create", cliCluster},
	{"hosts", "ostor cluster create", cliHosts},
	{"declared", "ostor-s3-admin apply", cliDeclared},
	// The script "contents" really needs backup --contents. The command apply stands in for that
	// flag, because both came in the same release.
	{"contents", "ostor-s3-admin apply", cliContents},
	{"everyday", "ostor backup", cliEveryday},
	{"nouns", "ostor trace", cliNouns},
	{"operations", "ostor config set", cliOperations},
}

// cliScriptsMeant lists the intended differences from releases that TestScripts accepts. It maps a
// regular expression for a difference to the reason.
var cliScriptsMeant = map[string]string{
	`^0.1.0: ostor-ctl fsck --repair .*: the value summary.objects`: "0.2.0 counts the objects after the repair, " +
		"0.1.0 before it, and both cannot hold",
	`^0.2.0: ostor-ctl restore .*: the line before you start a service`: "restore does that step itself",
	`^0.1.0: ostor-ctl fsck: the line .* were freed`:                    "0.2.0 prints the trash there",
}

// cliTranscripts has the results of all scripts, by the name of the script and then by the command
// line.
type cliTranscripts map[string]map[string]cliResult

var scriptsTopic = topic[cliTranscripts]{"scripts", "0.1.0", func(t *testing.T, v *version) cliTranscripts {
	transcripts, complete := cliRunScripts(t, v)
	if !complete {
		t.Fatal("a record needs all scripts")
	}
	return transcripts
}}

// TestScripts runs command lines on real stores, and compares their results with the record of each
// release. It compares exit codes, text, and the fields of --json with their types and values.
func TestScripts(t *testing.T) {
	longtest.Only(t, "runs all commands")
	t.Parallel()
	now, complete := cliRunScripts(t, today(t))
	commands := maps.Collect(commandsTopic.records(t))
	differences := newCLIDifferences(t, cliScriptsMeant)
	for release, old := range scriptsTopic.records(t) {
		for _, script := range cliScripts {
			results := now[script.name]
			if results == nil || commands[release][script.needs] == nil {
				continue
			}
			// If the release could run a line of today's script, its record must have that line.
			for line := range results {
				if _, ok := old[script.name][line]; !ok && commands[release].commandOf(strings.Fields(line)) != "" {
					t.Errorf("%s has no record of %q: run %s", release, line, recordCommand(release))
				}
			}
			cliCompareResults(differences, release, old[script.name], results)
		}
	}

	// Only a run of all scripts can show that an intended difference does not occur.
	if complete {
		differences.checkRows()
	}
}

// cliCompareResults reports each command line of a release whose exit code has changed, or whose
// output has lost something.
func cliCompareResults(d *cliDifferences, release string, old, now map[string]cliResult) {
	for _, line := range slices.Sorted(maps.Keys(old)) {
		was := old[line]
		is, ran := now[line]
		if !ran {
			d.t.Errorf("no script runs %q any more: bring it back, or run %s", line, recordCommand(release))
			continue
		}
		if is.Code != was.Code {
			d.add(release, fmt.Sprintf("%s: the exit code is %d, not %d", line, is.Code, was.Code))
		}
		// d.add reports whether a difference is intended. If one is not, log today's output to help
		// with the failure.
		excused := true
		for _, fact := range is.lacks(was) {
			if !d.add(release, fmt.Sprintf("%s: %s is gone", line, fact)) {
				excused = false
			}
		}
		if !excused {
			d.t.Logf("today it prints:\n%.1500s", is.output)
		}
	}
}

// cliRunScripts runs all scripts with --json, and returns their results. complete is false if a
// script was skipped or has stopped early. After a complete run, it fails the test for each command
// with --json that no script has covered.
func cliRunScripts(t *testing.T, v *version) (all cliTranscripts, complete bool) {
	const asText = false
	sessions, complete := cliSessions(t, v, asText)
	all = cliTranscripts{}
	covered := map[string]bool{}
	for name, s := range sessions {
		all[name] = s.results
		maps.Copy(covered, s.printedJSON)
	}
	if !complete {
		return all, false
	}
	for name, c := range cliHelpOf(t, v).commands {
		if _, has := c.Flags["json"]; has && !covered[name] {
			t.Errorf("%s: no script sees what %s --json prints. Add a line to one of cliScripts", v.name, name)
		}
	}
	return all, true
}

// cliSessions runs, in parallel, all scripts that a version can run. With asText, the scripts leave
// out --json. complete is false if a script has stopped early, or was skipped because it needs
// root.
func cliSessions(t *testing.T, v *version, asText bool) (all map[string]*cliSession, complete bool) {
	commands := cliHelpOf(t, v).commands
	all = map[string]*cliSession{}
	started := 0
	var mu sync.Mutex
	var running sync.WaitGroup
	for _, script := range cliScripts {
		if v.name != todayName && commands[script.needs] == nil {
			continue
		}
		started++
		running.Go(func() {
			t.Run(script.name, func(t *testing.T) {
				s := newCLISession(t, v)
				if asText {
					s.pipes = map[string][]string{}
				}
				script.run(s)
				// A script that is skipped, or fails fatally, does not get here.
				mu.Lock()
				defer mu.Unlock()
				all[script.name] = s
			})
		})
	}
	running.Wait()
	return all, len(all) == started
}

// cliUsers is the script that manages the users and the settings of a store that runs in one
// process.
func cliUsers(s *cliSession) {
	stop := s.serve()
	const admin, user = "ostor-s3-admin ", " -e user@example.com"
	s.text(admin + "query-users -a -X")
	s.vars["ID"] = s.read(admin + "create-user" + user + " --mount $DIR -V $VOLUME").field("UserId")
	s.vars["KEY"] = s.read(admin + "gen-access-key -i $ID").field("AWSAccessKeyId")
	s.exact(admin + "query-user-info" + user)
	s.text(admin + "query-user-info" + user)
	s.exact(admin + "revoke-access-key -k $KEY" + user)
	s.text(admin + "gen-access-key" + user)
	s.text(admin + "create-user -S -e system@example.com")
	s.exact(admin + "disable-user" + user)
	s.exact(admin + "query-users -a")
	s.text(admin + "query-users")
	s.exact(admin + "enable-user" + user)
	s.fails(admin + "create-user" + user)
	s.fails(admin + "query-user-info -e nobody@example.com")
	s.fails(admin + "query-user-info -i x")
	s.fails(admin + "query-users --no-such-flag")
	s.exact(admin + "delete-user" + user)
	s.exact("ostor-ctl get-settings")
	s.text("ostor-ctl get-settings $DIR")
	s.exact("ostor-ctl put-settings $DIR ostor.default_cors.enabled=0")
	s.fails("ostor-ctl put-settings ostor.nothing=1")
	s.fails("ostor-ctl put-settings ostor.sigv2.enabled=maybe")
	s.fails("ostor-ctl get-settings $TMP/nothing")
	// A repair is refused while the store runs.
	s.fails("ostor-ctl fsck --repair")
	s.fails("ostor serve --config $TMP/nothing.yaml")
	s.shape("ostor config")

	// Record what the server prints when it starts on an existing store.
	stop()
	s.serve()
}

// cliDeclared starts a store with MinIO's command line, and runs apply with a file that declares
// buckets and users.
func cliDeclared(s *cliSession) {
	s.start("ostor server $DIR --address 127.0.0.1:0 --console-address 127.0.0.1:0 --json")
	s.write("web.secret", "secret-of-web\n")
	s.write("store.yaml", "buckets: [photos]\n"+
		"users: [{name: web, read: [photos], keys: [{accessKey: web, secretFile: web.secret}]}]\n")
	const apply = "ostor-s3-admin apply -f store.yaml"
	s.text(apply + " --dry-run")
	// The second run records what apply prints when nothing is left to change.
	s.exact(apply)
	s.exact(apply)
	s.fails("ostor-s3-admin apply -f nothing.yaml")
}

// cliContents makes an encrypted backup that includes the contents of objects. It restores one
// bucket from it, and then the whole store.
func cliContents(s *cliSession) {
	stop := s.serve()
	s.put("/bucket", "")
	s.put("/bucket/large", strings.Repeat("contents", 40_000))
	s.write("key", "a passphrase\n")
	must.Succeed(s.t, os.Mkdir(s.expand("$TMP/backups"), 0o700))
	const repo = " --backup-dir $TMP/backups --backup-key-file key"
	s.shape("ostor-ctl backup --all --contents --backup-rate unlimited --backup-keep 30d"+repo,
		"contents", "encrypted", "lost")
	s.shape("ostor-ctl backup --list"+repo, "complete", "contents")
	s.shape("ostor-ctl backup --verify --sample 50%"+repo, "backups", "intact", "sample")
	s.fails("ostor-ctl backup --verify --backup-dir $TMP/backups")

	// Restore the bucket while the store runs, and then the whole store to a new directory.
	s.put("/bucket/large", "overwritten")
	s.shape("ostor-ctl restore --bucket bucket --dry-run"+repo, "action", "bucket", "key", "size", "dry_run")
	s.shape("ostor-ctl restore --bucket bucket --as copy --keep-newer"+repo, "buckets", "bytes", "dry_run")
	stop()
	s.shape("ostor-ctl restore $TMP/new --all --ns 2 --skip-damaged"+repo, "buckets", "bytes", "contents")
}

// cliEveryday runs the short commands for everyday use: ostor apply, backup, restore and status.
func cliEveryday(s *cliSession) {
	stop := s.serve()
	s.write("store.yaml", "buckets: [photos]\n")
	s.write("key", "a passphrase\n")
	s.exact("ostor apply $DIR store.yaml")
	s.put("/photos/large", strings.Repeat("contents", 40_000))
	s.shape("ostor backup $DIR backup --key-file key --rate unlimited --keep 30d", "contents", "encrypted")
	s.shape("ostor backup --list backup --key-file key", "complete", "contents")
	s.shape("ostor restore backup $DIR --key-file key --bucket photos --as copy", "buckets", "bytes")
	// The source and the destination are swapped, so this command must fail.
	s.fails("ostor restore $DIR backup")
	s.shape("ostor restore backup new --key-file key", "buckets", "bytes", "contents")
	s.shape("ostor status --mount $DIR")
	stop()
}

// cliNouns runs the commands ostor account, user, key, bucket and trace.
func cliNouns(s *cliSession) {
	stop := s.serve()
	for line := range strings.SplitSeq(`account create a@example.com --quota 1GB
		account quota a@example.com --objects 7
		account limits a@example.com --get 100
		bucket create photos --account a@example.com
		bucket quota photos --size 1MB
		bucket limits photos --upload 5MB
		user create web --account a@example.com --read photos
		key create web
		account list
		account show a@example.com
		account usage a@example.com
		bucket list
		bucket show photos
		bucket usage photos
		user list
		user show web
		user explain web ListObjectsV2 s3://photos
		key list
		key show $KEY
		key delete $KEY
		user disable web
		user enable web
		user delete web
		bucket delete photos
		account disable a@example.com
		account enable a@example.com
		account delete a@example.com`, "\n") {
		line = "ostor " + strings.TrimSpace(line)
		if line == "ostor key create web" {
			// Later lines need the new key, so this one runs with --json in every session.
			s.vars["KEY"] = s.withJSON().shape(line).field("accessKey")
		} else {
			s.shape(line)
		}
	}

	// Older releases lack the commands for leaked keys.
	if s.has("ostor key disable") {
		made := cliOutput{stdout: s.output("ostor account create leak@example.com --json")}
		s.vars["KEY"] = made.field("accessKey")
		for _, verb := range []string{"disable", "enable", "leftovers", "replace"} {
			s.shape("ostor key " + verb + " $KEY")
		}
		s.shape("ostor account role leak@example.com read-only")
		s.shape("ostor account purge leak@example.com --dry-run")
	}

	// Send a request that fails, and wait until ostor trace shows it.
	s.send("GET", "/missing/key", "")
	s.await("ostor trace --since 1h --bucket missing", "NoSuchBucket", 1)
	s.shape("ostor trace --since 1h --bucket missing", "status", "code", "operation", "bucket", "key")
	stop()
}

// cliRepair restores a name backup that is older than some objects, which turns them into orphans,
// and repairs the store. Then it damages the store, and runs the commands that detect and accept
// damage.
func cliRepair(s *cliSession) {
	large := strings.Repeat("contents", 40_000)
	stop := s.serve()
	s.put("/bucket", "")
	s.put("/bucket/large", large)
	s.text("ostor-ctl backup $DIR --service $NS --output $TMP/names")
	s.shape("ostor-ctl backup $DIR --service $NS -o $TMP/names2")
	for i := range 3 {
		s.put(fmt.Sprint("/bucket/later", i), strings.ToUpper(large))
	}
	stop()

	// Check the intact store.
	s.shape("ostor-ctl inspect check $DIR", "damages")
	s.shape("ostor-ctl inspect dump --limit 50 $DIR")
	s.fails("ostor-ctl inspect check $TMP/nothing")
	s.exact("ostor-ctl fsck $DIR --payloads")
	s.text("ostor-ctl fsck")
	s.exact("ostor-ctl fsck --service $NS")
	s.shape("ostor-ctl fsck --rebuild --object-server $OS", "objects", "bytes", "lost", "conflicts")

	// The backups lack the three later objects. After the restore, fsck finds them as orphans and
	// moves them to the trash.
	s.shape("ostor-ctl restore $DIR --service $NS -i $TMP/names2")
	s.text("ostor-ctl restore $DIR --service $NS --input $TMP/names")
	s.exact("ostor-ctl confirm-names")
	s.fails("ostor-ctl fsck --orphan-age 1ms --json")
	s.shape("ostor-ctl fsck --repair --believe-orphans --orphan-age 1ms", "orphans_freed", "orphans_trashed", "objects",
		"trash", "links", "problems", "repaired")
	s.onlyInPipe("ostor-ctl trash list")
	s.vars["OBJECT"] = s.withJSON().shape("ostor-ctl trash list", "bytes", "size").field("object")
	s.exact("ostor-ctl trash restore $DIR $OBJECT")
	s.exact("ostor-ctl trash empty $DIR --all")

	// Damage the contents of objects, which both checks must notice.
	pools, _ := filepath.Glob(s.expand("$DIR/services/$OS/gen/*/pool-*"))
	for _, name := range pools {
		cliDamage(s.t, name)
	}
	s.fails("ostor-ctl inspect check $DIR --json")
	s.fails("ostor-ctl fsck --payloads --json")
	if s.has("ostor-ctl restore-files") {
		s.exact("ostor-ctl restore-files")
	}

	// Lose the cluster key and then the object server's files, and accept both losses.
	if s.has("ostor-ctl new-cluster-key") {
		os.Remove(s.expand("$DIR/control/cluster.key"))
		s.exact("ostor-ctl new-cluster-key")
		os.RemoveAll(s.expand("$DIR/services/$OS/gen"))
		s.exact("ostor-ctl accept-loss --service $OS")
	}
}

// cliDamage corrupts the test objects in the first 4 MiB of a pool file. At each multiple of 64
// KiB, it overwrites one byte if the objects' text "contents" begins there.
func cliDamage(t *testing.T, name string) {
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	b := make([]byte, 4<<20)
	// A pool file may be shorter than the buffer, so ignore the error and use the bytes that were
	// read.
	n, _ := f.ReadAt(b, 0)
	for at := 0; at < n; at += 64 << 10 {
		if bytes.HasPrefix(b[at:], []byte("contents")) {
			f.WriteAt([]byte("!"), int64(at))
		}
	}
}

// cliServices runs the services as separate processes. It starts them first one by one, and then
// with an agent.
func cliServices(s *cliSession) {
	s.exact("ostor init $DIR --ns 1 --os 1")
	s.fails("ostor init $DIR")
	s.text("ostor init $TMP/other --ns 2 --os 3")
	// An object server refuses the id of a name server.
	s.fails("ostor-os $DIR --service $NS")
	var stops []func() string
	for _, line := range []string{"ostor-os $DIR --service $OS", "ostor-ns --service $NS",
		"ostor-s3gw --listen 127.0.0.1:0"} {
		_, stop := s.start(line)
		stops = append(stops, stop)
	}
	for _, stop := range slices.Backward(stops) {
		stop()
	}

	// The agent runs all three services: the object server, the name server and the gateway.
	s.vars["FREE"] = harness.FreeAddress(s.t)
	s.start("ostor-agentd --gateway $FREE")
	s.await("ostor-ctl agent-status", "ACTIVE", 3)
	s.shape("ostor-ctl agent-status $DIR", "type", "status", "svc_id")
	header, _, _ := strings.Cut(s.output("ostor-ctl agent-status"), "\n")
	s.recordText("ostor-ctl agent-status", header)
	s.fails("ostor-ctl agent-status $TMP/nothing")

	// Of the output of --version, record only the first two words, because the version itself
	// changes.
	if _, ok := s.commands["ostor"].Flags["version"]; ok || s.version.name == todayName {
		s.recordText("ostor --version", strings.Join(strings.Fields(s.output("ostor --version"))[:2], " "))
		s.output("ostor --write-manual-pages $TMP")
	}
}

// cliManagement runs the commands that manage accounts, policies, quotas and buckets. Then it runs
// the commands that maintain a running store.
func cliManagement(s *cliSession) {
	// Prepare a target for notifications, the files that the commands read, and a fake nginx.
	hook := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer hook.Close()
	s.vars["HOOK"] = hook.URL
	s.write("policy", `{"Version": "2012-10-17",
		"Statement": [{"Effect": "Allow", "Action": "s3:*", "Resource": "*"}]}`)
	s.write("nginx", "#!/bin/sh\n")
	s.write("iam.zip", cliMinIOExport(s.t))

	// Start a store with a few buckets. Two of them have versioning, which replication needs.
	s.output("ostor init $DIR --ns 2 --os 2")
	s.output("ostor-ctl put-settings ostor.local_replication.enabled=1")
	stop := s.serve()
	for _, bucket := range []string{"/bucket", "/given", "/deleted"} {
		s.put(bucket, "")
		s.put(bucket+"/key", "value")
	}
	s.put("/copy", "")
	for _, bucket := range []string{"/bucket", "/copy"} {
		s.put(bucket+"?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	}

	// Manage users, groups, policies, quotas, limits, notification targets and buckets.
	const admin, owner, bob = "ostor-s3-admin ", " -e owner@example.com", " -e bob@example.com"
	other := s.read(admin + "create-user" + owner)
	for _, line := range []string{
		"create-user --owner owner@example.com" + bob, "gen-access-key --expires 720h" + bob,
		"create-account -n shop" + owner, "query-account-info -n shop" + owner, "list-user-accounts" + owner,
		"set-policy -g readers -f policy", "join-group -g readers" + bob, "list-groups", "query-policy -g readers",
		"set-policy -f policy" + bob, "add-trust --user owner@example.com" + bob, "query-user-info" + bob,
		"explain --user bob@example.com --action s3:GetObject --resource bucket/key",
		"list-policies", "list-policies --warnings",
		"rm-trusts" + bob, "rm-policy" + bob, "leave-group -g readers" + bob, "delete-group -g readers",
		"delete-account -n shop" + owner,
		"set-quotas -s 1.5 --objects 1000" + owner, "query-quotas" + owner, "rm-quotas" + owner,
		"set-limits -b bucket -t ops -L get=3600", "set-limits -b bucket -t bandwidth -L out=100",
		"query-limits -b bucket", "rm-limits -b bucket",
		"add-target -n hook --url $HOOK", "test-target -n hook", "list-targets", "rm-target -n hook",
		"change-bucket-owner -b given" + owner,
	} {
		s.exact(admin + line)
	}
	s.shape(admin + "import-minio-users -f iam.zip --dry-run" + owner)
	s.shape(admin+"list-all-buckets", "name")
	s.shape(admin+"query-bucket-info -b bucket", "name", "versioning")
	s.shape(admin + "query-usage --from 24h")
	s.shape(admin + "delete-bucket -b deleted")

	// Replicate one bucket to another of the same store.
	s.write("secret", s.vars["SECRET"])
	s.exact(admin + "set-replication-target -b bucket --to copy --endpoint $ENDPOINT --access-key $ACCESS " +
		"--secret-file secret")
	s.put("/bucket?replication", "<ReplicationConfiguration><Role>role</Role><Rule><Status>Enabled</Status>"+
		"<Prefix>none</Prefix><Destination><Bucket>arn:aws:s3:::copy</Bucket></Destination></Rule>"+
		"</ReplicationConfiguration>")
	s.shape(admin + "replicate-bucket -b bucket")
	s.shape(admin + "list-failed-copies -b bucket")
	s.shape(admin + "retry-failed-copies -b bucket")

	// Plan a migration from the store to another account of the same store.
	s.store.Env = append(s.store.Env, s.expand("SOURCE_ACCESS_KEY_ID=$ACCESS"),
		s.expand("SOURCE_SECRET_ACCESS_KEY=$SECRET"),
		"AWS_ACCESS_KEY_ID="+other.field("AWSAccessKeyId"), "AWS_SECRET_ACCESS_KEY="+other.field("AWSSecretAccessKey"))
	s.shape("ostor migrate $ENDPOINT --dry-run --bucket bucket")

	// Maintain the running store.
	s.shape("ostor-ctl top --interval 1s")
	s.shape("ostor-ctl jobs")
	s.shape("ostor-ctl slots move --service $NS --to $NS1 --count 1")
	s.shape("ostor-ctl slots list")
	s.shape("ostor-ctl slots balance")
	s.shape("ostor-ctl rotate-cluster-key")
	s.shape("ostor-ctl audit")
	os.Mkdir(s.expand("$TMP/backups"), 0o700)
	s.text("ostor-ctl backup --all --running --backup-dir $TMP/backups --backup-keep 30d")
	s.shape("ostor-ctl backup --all --backup-dir $TMP/backups")
	s.shape("ostor-ctl backup --list --backup-dir $TMP/backups", "everything")
	const nginx = " --file $TMP/site.conf --gateway 127.0.0.1:9000"
	s.exact("ostor-configure-nginx create -D s3.example.com -p 80" + nginx)
	s.exact("ostor-configure-nginx update" + nginx)
	s.exact("ostor-configure-nginx remove --file $TMP/site.conf")
	stop()

	// These commands run on the stopped store.
	s.fails("ostor-ctl status --json")
	s.shape("ostor-ctl inspect dump --limit 100 $DIR")
	s.shape("ostor-ctl restore --all --backup-dir $TMP/backups", "services")
}

// cliMinIOExport returns a zip archive of users and policies, as MinIO exports it.
func cliMinIOExport(t *testing.T) string {
	var b strings.Builder
	z := zip.NewWriter(&b)
	if err := errors.Join(z.AddFS(os.DirFS(releases.Root(t)+"/migrate/iam/testdata/2025")), z.Close()); err != nil {
		t.Fatal(err)
	}
	return b.String()
}
