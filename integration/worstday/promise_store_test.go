//go:build linux

package worstday

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/promise"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
)

const (
	soon       = 30 * time.Second   // the time within which the status must report most faults
	nameServer = "0800000000000001" // the id of the name server that the faults hit
	objServer  = "1000000000000001" // the id of the object server that the faults hit
)

// exitedRow returns the row for a fault after which `ostor serve` is not running. The parameter
// "check" is the id of the problem, and "says" is a text that the status must contain.
func exitedRow(fault, check, says string) promise.Row {
	return promise.Row{Fault: fault, Check: check, State: promise.Down, Says: says, Within: soon,
		Alert: "OstorHostDown", NoConsole: true}
}

// degradedRow returns the row for a fault that degrades the store, while clients can still use all
// their data.
func degradedRow(fault, check, says, alert string) promise.Row {
	return promise.Row{Fault: fault, Check: check, State: promise.Degraded, Says: says, Within: soon, Alert: alert}
}

// downRow returns the row for a fault that makes requests fail, although `ostor serve` runs.
func downRow(fault, check, says string) promise.Row {
	return promise.Row{Fault: fault, Check: check, State: promise.Down, Says: says, Within: soon, Alert: "OstorDown"}
}

// storeFaults lists the faults of a store on one host that TestPromise causes. The slowest come
// first. The last argument of s.run and s.runAdvice is the exit code that the command must have.
var storeFaults = []fault{
	{
		Row: degradedRow("the destination of a replication fails",
			"replication-fails", "replication fails", "OstorDegraded"),
		prepare: func(s *store) {
			s.upFilled()
			s.run("ostor ctl put-settings "+localTargets+"; echo secret | ostor admin set-replication-target "+
				"-b photos --to copy --access-key key --secret-file - --endpoint "+s.peer.URL, 0)
			s.configure("versioning", versioningEnabled)
			s.configure("replication", `<ReplicationConfiguration><Role>arn:aws:iam::1:role/r</Role><Rule>
				<Status>Enabled</Status><Prefix></Prefix><Destination><Bucket>arn:aws:s3:::copy</Bucket></Destination>
				</Rule></ReplicationConfiguration>`)
		},
		cause: func(s *store) {
			s.peer.fails.Store(true)
			s.put("b", 1)
		},
		follow: func(s *store, a promise.Advice) {
			a.Says("repair the destination")
			s.peer.fails.Store(false)
		},
	},
	{
		Row: degradedRow("an event target fails",
			"event-target-fails", "events", "OstorDegraded"),
		prepare: func(s *store) {
			s.upFilled()
			s.run("ostor admin add-target -n hooks --url "+s.peer.URL, 0)
			s.configure("notification", `<NotificationConfiguration><QueueConfiguration>
				<Event>s3:ObjectCreated:*</Event><Queue>arn:aws:sqs:::hooks</Queue>
				</QueueConfiguration></NotificationConfiguration>`)
		},
		cause: func(s *store) {
			s.peer.fails.Store(true)
			s.put("b", 1)
		},
		follow: func(s *store, a promise.Advice) {
			a.Says("repair the target")
			s.peer.fails.Store(false)
		},
	},
	{
		Row: promise.Row{Fault: "the keys of SSE-KMS can't be read", State: promise.Down, Check: "kms-fails",
			Says: "KMS keys can't be used", Within: 90 * time.Second, Alert: "OstorKMSProblem"},
		prepare: func(s *store) {
			s.run(`umask 077; echo "s3 $(head -c 32 /dev/urandom | base64)" >kms.keys`, 0)
			s.upWith("--kms $PWD/kms.keys")
		},
		cause: func(s *store) { s.run("mv kms.keys kept", 0) },
		follow: func(s *store, a promise.Advice) {
			a.Says("repair the file that the setting kms names")
			s.run("mv kept kms.keys", 0)
		},
	},
	{
		Row: degradedRow("the mount has an option that is not safe",
			"mount-unsafe", "is not safe", "OstorDegraded"),
		prepare: func(s *store) {
			if os.Geteuid() != 0 {
				s.Skip("mounts need root")
			}
			s.run(`truncate -s 2G disk && mkfs.ext4 -q disk && mount -o loop disk "$OSTOR_MOUNT"`, 0)
			s.Cleanup(func() { must.Succeed(s, syscall.Unmount(s.Dir, syscall.MNT_DETACH)) })
			s.upFilled()
		},
		cause: func(s *store) { s.run(`mount -o remount,nobarrier "$OSTOR_MOUNT"`, 0) },
		follow: func(s *store, a promise.Advice) {
			a.Says("mount it without nobarrier")
			s.run(`mount -o remount,barrier "$OSTOR_MOUNT"`, 0)
		},
	},
	{
		Row: exitedRow("`ostor serve` is killed, or its host reboots",
			"servers-unavailable", "unavailable: requests"),
		cause:  func(s *store) { s.kill() },
		follow: func(s *store, a promise.Advice) { s.upAs("unset OSTOR_MOUNT; exec " + a.Command("serve")) },
	},
	{
		Row: promise.Row{Fault: "`ostor serve` hangs", State: promise.Unknown, Says: "no answer from",
			Check: "service-no-answer", Within: soon, Alert: "OstorHostDown", NoConsole: true},
		cause: func(s *store) { s.Server.Freeze() },
		follow: func(s *store, a promise.Advice) {
			a.Says("stop ostor on that host, and start it again")
			s.kill()
			s.up()
		},
	},
	{
		Row: promise.Row{Fault: "the store is not mounted", State: promise.Unknown, Says: "has no volume",
			Check: "mount-missing", Within: soon, Alert: "OstorHostDown", NoConsole: true},
		cause: func(s *store) {
			s.down()
			s.run("mv store away; mkdir store", 0)
		},
		follow: func(s *store, a promise.Advice) {
			a.Says("mount")
			s.run("rmdir store; mv away store", 0)
			s.up()
		},
	},
	{
		Row: degradedRow("the disk is nearly full",
			"storage-low", "of the storage is free", "OstorSpaceLow"),
		prepare: (*store).onOwnDisk,
		cause:   func(s *store) { s.resize(106) },
		follow:  addDisks,
	},
	{
		Row: downRow("the disk is full",
			"storage-full", "the storage is full"),
		prepare: (*store).onOwnDisk,
		cause:   func(s *store) { s.resize(100) },
		follow:  addDisks,
	},
	{
		Row: exitedRow("files of an object server are lost",
			"servers-unavailable", "unavailable: requests"),
		prepare: (*store).upFilled,
		cause: func(s *store) {
			s.down()
			must.Succeed(s, os.Remove(s.files(objServer, "manifest")[0]))
		},
		follow: func(s *store, a promise.Advice) {
			s.refuses(a, "fsck --rebuild")
			s.run("ostor fsck --rebuild", 0)
			s.up()
			s.checkObjects(objects)
		},
	},
	{
		Row: exitedRow("the directory of an object server is gone",
			"files-lost", "the files of service "+objServer+" are lost"),
		prepare: (*store).upFilled,
		cause: func(s *store) {
			s.down()
			must.Succeed(s, os.RemoveAll(s.service(objServer)))
		},
		follow: func(s *store, a promise.Advice) {
			s.runAdvice(a, "accept-loss", 0)
			s.up()
			s.put("a", objects)
		},
	},
	{
		Row: downRow("contents are lost",
			"contents-lost", "reads get 410"),
		prepare: (*store).upFilled,
		cause: func(s *store) {
			s.down()
			must.Succeed(s, os.RemoveAll(s.service(objServer)))
			s.run("ostor ctl accept-loss --service "+objServer, 0)
			s.up()
			s.read("ContentLost")
		},
		follow: func(s *store, a promise.Advice) {
			s.down()
			s.runAdvice(a, "fsck --rebuild", 1)
			s.up()
			a.Says("Upload these objects again")
			s.put("a", objects)
		},
	},
	{
		Row: downRow("an object is damaged, and no backup has it",
			"contents-damaged", "is damaged: reads fail"),
		prepare: (*store).upFilled,
		cause: func(s *store) {
			s.down()
			damage(s, content(key("a", 7)))
			s.up()
			s.read("InternalError")
		},
		follow: func(s *store, a promise.Advice) {
			a.Says("Upload these objects again")
			s.put("a", objects)
		},
	},
	{
		Row: exitedRow("a name server is gone",
			"files-lost", "the files of service "+nameServer+" are lost"),
		prepare: (*store).withNameBackup,
		cause: func(s *store) {
			s.down()
			must.Succeed(s, os.RemoveAll(s.service(nameServer)))
		},
		follow: func(s *store, a promise.Advice) {
			s.run("unset OSTOR_MOUNT; "+strings.Replace(a.Command("restore"), "NAMES", s.names, 1), 0)
			s.runAdvice(a, "fsck --rebuild", 0)
			s.up()
			s.checkObjects(objects)
			s.runAdvice(s.watch().Notice(unconfirmed), "confirm-names", 0)
		},
	},
	{
		Row:     unconfirmed,
		prepare: (*store).withNameBackup,
		cause: func(s *store) {
			s.down()
			s.run(s.block(restore, 0), 0)
			s.up()
		},
		follow: func(s *store, a promise.Advice) { s.runAdvice(a, "confirm-names", 0) },
	},
	{
		Row: exitedRow("a restore of names was interrupted",
			"restore-unfinished", "is not finished"),
		prepare: (*store).withNameBackup,
		cause: func(s *store) {
			s.down()
			s.run(`cd "$OSTOR_MOUNT"/volumes/*; touch restoring.$(date -u +%Y-%m-%dT%H-%M-%SZ -d '1 minute')`, 0)
		},
		follow: func(s *store, a promise.Advice) {
			a.Says("with the same --backup-dir")
			s.run("unset OSTOR_MOUNT; "+a.Command("restore")+` --backup-dir "$NAMES"`, 0)
			s.up()
			s.checkObjects(objects)
			s.runAdvice(s.watch().Notice(unconfirmed), "confirm-names", 0)
		},
	},
	{
		Row: degradedRow("the cluster key is gone",
			"cluster-key-missing", "the cluster key", "OstorDegraded"),
		cause: func(s *store) { s.run(`mv "$OSTOR_MOUNT"/control/cluster.key "$NAMES"`, 0) },
		follow: func(s *store, a promise.Advice) {
			a.Says("put a copy back")
			s.run(s.block("The cluster key is gone", 0), 0)
		},
	},
	{
		Row: degradedRow("a certificate ends within 14 days, and within a third of its lifetime",
			"certificate-ends", "is valid only until", "OstorDegraded"),
		prepare: func(s *store) {
			s.certificate(90)
			s.upWith("--https-cert $PWD/cert.pem --https-key $PWD/key.pem")
		},
		cause: func(s *store) { s.ageCertificate(87) },
		follow: func(s *store, a promise.Advice) {
			a.Says("the setting https-cert")
			s.certificate(90)
		},
	},
	{
		Row: degradedRow("the access log hangs",
			"access-log-fails", "the access log loses lines", "OstorDegraded"),
		prepare: func(s *store) { s.upWith("--access-log $PWD/access.log") },
		cause: func(s *store) {
			// Replace the log by a pipe without a reader. ostor checks once a second whether the
			// file was replaced.
			s.run("rm access.log; mkfifo access.log; sleep 1", 0)
			s.put("a", 1)
		},
		follow: func(s *store, a promise.Advice) {
			a.Says("repair the file that the setting access-log names")

			// Move the pipe out of the way, and open it, which ends the server's wait for a reader.
			s.run("mv access.log pipe", 0)
			reader, err := os.Open(s.Path("pipe"))
			must.Succeed(s, err)
			s.Cleanup(func() { _ = reader.Close() })
		},
	},
	{
		Row: degradedRow("a job fails, such as the audit webhook",
			"audit-webhook-fails", "the audit webhook fails", "OstorDegraded"),
		prepare: func(s *store) { s.upWith("--audit-webhook " + s.peer.URL) },
		cause: func(s *store) {
			s.peer.fails.Store(true)
			s.run(fmt.Sprintf("AWS_ACCESS_KEY_ID=%s AWS_SECRET_ACCESS_KEY=%s ostor admin create-user -e a@example.com "+
				"--endpoint-url %s", s.Keys.AccessKey, s.Keys.SecretKey, s.Endpoint), 0)
		},
		follow: func(s *store, a promise.Advice) {
			a.Says("repair the server")
			s.peer.fails.Store(false)
		},
	},
}

const localTargets = "ostor.local_replication.enabled=1"

// unconfirmed is the problem that the status reports after each restore of names.
var unconfirmed = degradedRow("names were restored, and are not confirmed",
	"names-unconfirmed", "are not confirmed", "OstorDegraded")

// withNameBackup starts the store, uploads objects, and makes a name backup. The status stays well.
func (s *store) withNameBackup() {
	s.upFilled()
	const firstBlock, exitOK = 0, 0
	s.run(s.block(namesAndKey, firstBlock), exitOK)
	s.declareCopied()
}

// declareCopied tells ostor that the contents are copied elsewhere. Otherwise the status would
// report a store that has only name backups.
func (s *store) declareCopied() { s.run(`touch "$OSTOR_MOUNT"/control/backups/copied-elsewhere`, 0) }

// configure sets a configuration of the bucket, such as "replication". It retries, because the
// gateway may not know a new target yet.
func (s *store) configure(name, document string) {
	s.Helper()
	rig.Wait.Every(time.Second).For(s, "the "+name+" of the bucket", func() error {
		_, err := s.Try(http.StatusOK, harness.Request{Method: http.MethodPut, URL: "/" + bucket + "?" + name,
			Header: []string{harness.ContentMD5(document)}, Body: document})
		return err
	})
}

// certificate gives the S3 endpoint a new certificate, which is valid for the given days.
func (s *store) certificate(days int) {
	const exitOK = 0
	s.run(fmt.Sprintf(`[ -e key.pem ] || openssl ecparam -genkey -name prime256v1 -noout -out key.pem
		openssl req -x509 -key key.pem -subj /CN=ostor -addext subjectAltName=IP:127.0.0.1 -days %d -out new.pem
		mv new.pem cert.pem`, days), exitOK)
}

// ageCertificate moves the certificate's period of validity into the past by the given number of
// days.
func (s *store) ageCertificate(days int) {
	pair, err := tls.LoadX509KeyPair(s.Path("cert.pem"), s.Path("key.pem"))
	must.Succeed(s, err)
	c := pair.Leaf
	c.NotBefore = c.NotBefore.AddDate(0, 0, -days)
	c.NotAfter = c.NotAfter.AddDate(0, 0, -days)
	der, err := x509.CreateCertificate(rand.Reader, c, c, c.PublicKey, pair.PrivateKey)
	must.Succeed(s, err)
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	must.Succeed(s, os.WriteFile(s.Path("new.pem"), text, 0o600))
	const exitOK = 0
	s.run("mv new.pem cert.pem", exitOK)
}

// onOwnDisk starts the store on a file system that the test can resize.
func (s *store) onOwnDisk() {
	if err := syscall.Mount("none", s.Dir, "tmpfs", 0, "size=4g,mode=700"); err != nil {
		s.Skipf("needs the right to mount: %v", err)
	}
	s.Cleanup(func() { must.Succeed(s, syscall.Unmount(s.Dir, syscall.MNT_DETACH)) })
	s.upFilled()
}

// resize sets the size of the disk to a percentage of its used space. 100 makes it full.
func (s *store) resize(percent uint64) {
	// Retry, because the remount fails if the store has meanwhile outgrown the new size.
	rig.Wait.For(s, "the new size", func() error {
		var st syscall.Statfs_t
		must.Succeed(s, syscall.Statfs(s.Dir, &st))
		return syscall.Mount("none", s.Dir, "tmpfs", syscall.MS_REMOUNT,
			fmt.Sprint("nr_blocks=", (st.Blocks-st.Bfree)*percent/100))
	})
}

// addDisks follows the advice to add disks, by making the disk ten times as large as its used
// space.
func addDisks(s *store, a promise.Advice) {
	a.Says("add disks")
	s.resize(1000)
}

// peer is a fake server for replication, events and webhooks. It accepts every request, or answers
// 503 while fails is set.
type peer struct {
	*httptest.Server
	fails atomic.Bool
}

// startPeer starts the fake server. It claims that its buckets have versioning, which replication
// demands.
func startPeer(t *testing.T) *peer {
	p := new(peer)
	p.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if p.fails.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		} else if r.URL.Query().Has("versioning") {
			fmt.Fprint(w, versioningEnabled)
		}
	}))
	t.Cleanup(p.Close)
	return p
}

const versioningEnabled = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"

// TestCustomerCannotDegrade checks that the status stays well when a bucket refuses the delivery of
// its own access logs. Only the customer can fix that, so it must not alarm the operator.
func TestCustomerCannotDegrade(t *testing.T) {
	t.Parallel()
	s := newStore(t, readPage(t))
	s.upFilled()
	const exitOK = 0
	s.run("ostor ctl put-settings ostor.bucket_logs.seconds=1", exitOK)
	s.down() // Restart, so that even the first delivery uses the new interval.
	s.up()

	// Log to the bucket itself, which has no policy that allows the delivery.
	s.configure("logging", `<BucketLoggingStatus><LoggingEnabled><TargetBucket>`+bucket+
		`</TargetBucket><TargetPrefix>logs/</TargetPrefix></LoggingEnabled></BucketLoggingStatus>`)
	rig.Wait.Every(time.Second).Until(t, "a failing job", func() bool {
		s.put("a", 1)
		return strings.Contains(s.run("ostor jobs --failing || true", exitOK), "bucket-logs")
	})
	s.run("ostor status", exitOK)
}
