package compat

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"os"
	"regexp"
	"runtime"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"ostor/internal/testkit/must"
)

// cliCluster creates a cluster of one host with ostor-ctl and the configuration service, changes
// it, and dismantles it.
func cliCluster(s *cliSession) {
	s.isolate()
	// A command that asks for a new password reads it twice from standard input.
	s.stdin = "a-long-password\na-long-password\n"
	s.vars["DIR"] = s.expand("$TMP/mount/ostor")
	// Clear OSTOR_MOUNT, so that the commands must find the storage themselves.
	s.store.Env = append(s.store.Env, "OSTOR_MOUNT=")
	const ctl, replica = "ostor-ctl ", " -r $TMP/replica"

	// Create the cluster, and wait until its name server, object server and gateway are active.
	s.shape(ctl + "create -n 127.0.0.1" + replica)
	_, stopReplica := s.start("ostor-cfgd $TMP/replica")
	s.exact(ctl + "init-storage -n 127.0.0.1 -s $TMP/mount" + replica)
	s.vars["HOST"] = s.read(ctl + "add-host --hostname one --roles OBJ -H 127.0.0.1" + replica).field("host")
	s.exact(ctl + "add-vol --type OBJ -s $TMP/mount --os-count 1 --ns-count 1" + replica)
	s.exact(ctl + "add-acc -V $VOLUME -s $TMP/mount" + replica)
	s.vars["GATEWAY"] = s.read(ctl + "add-s3gw -a 127.0.0.1:9000 -V $VOLUME" + replica).field("gateway")
	s.exact(ctl + "bind -H $HOST -S $NS" + replica)
	_, stopAgent := s.start("ostor-agentd")
	s.await(ctl+"agent-status", "ACTIVE", 3)
	s.shape(ctl + "status")

	// Add a second object server, whose id is the one in the output that begins with 10. Then
	// remove it and the gateway.
	added := s.read(ctl + "add-services -V $VOLUME --os-count 1 --no-balance" + replica)
	s.vars["ADDED"] = regexp.MustCompile(`\b10[0-9a-f]{14}\b`).FindString(added.stdout)
	// The added object server is the fourth active service.
	s.await(ctl+"agent-status", "ACTIVE", 4)
	s.shape(ctl + "balance-objects -V $VOLUME")
	s.exact(ctl + "remove-service $ADDED" + replica)
	s.exact(ctl + "remove-s3gw $GATEWAY" + replica)
	stopAgent()

	// Change the configuration while no agent runs.
	s.exact(ctl + "set-storage-class -s $TMP/mount -V $VOLUME -C 1 -O 1 --vstorage-attr=" + replica)
	s.exact(ctl + "cfg-storage -V $VOLUME" + replica)
	s.shape(ctl + "get-config" + replica)
	s.shape(ctl + "get-config -V" + replica)
	s.exact(ctl + "drain-host one" + replica)
	s.exact(ctl + "undrain-host one" + replica)
	// Add a second volume, and remove the first. The new gateway is for the second volume, whose id
	// is 0100000000000002.
	s.text(ctl + "add-vol --type OBJ -s $TMP/mount --os-count 1 --ns-count 1" + replica)
	s.shape(ctl + "remove-vol $VOLUME --delete-everything-in $VOLUME" + replica)
	s.text(ctl + "add-s3gw -a 127.0.0.1:9001 -V 0100000000000002" + replica)

	// A second replica of the configuration service joins and leaves. Then the host is removed.
	s.shape(ctl + "join -n 127.0.0.1 -a 127.0.0.2 -r $TMP/second --local-dir $TMP/local2")
	s.exact(ctl + "leave 127.0.0.2" + replica)
	s.exact(ctl + "remove-host one" + replica)
	stopReplica()

	// These commands run while the configuration service is stopped.
	s.shape(ctl + "rebuild-config" + replica)
	s.writeAuthority()
	s.shape(ctl + "make-certificate --authority $TMP -a 127.0.0.1 $TMP/tls")
}

// cliHosts runs each subcommand of ostor cluster as a dry run, because a real run needs systemd.
// packages.TestThreeHosts checks the JSON fields that only a real run prints.
func cliHosts(s *cliSession) {
	s.asPackagedHost()
	s.shape("ostor cluster create $DIR --address 127.0.0.1 --dry-run", "dry_run")

	// The other subcommands need a cluster. Create it with ostor ctl, which needs no systemd.
	const replica = " -r $TMP/replica"
	s.output("ostor ctl create -n 127.0.0.2" + replica)
	s.start("ostor-cfgd $TMP/replica")
	s.output("ostor ctl init-storage -n 127.0.0.2 -s $TMP/mount" + replica)
	s.output("ostor ctl add-host --hostname one --roles OBJ -H 127.0.0.1" + replica)
	s.output("ostor ctl add-vol -s $TMP/mount" + replica)
	s.shape("ostor cluster join $DIR --address 127.0.0.1 --dry-run")
	s.shape("ostor cluster hosts $DIR")
	s.shape("ostor cluster remove $DIR one --local-dir $TMP/local2 --dry-run")
	s.shape("ostor cluster leave --lost --dry-run")
}

// cliOperations runs the commands with which an operator maintains a running cluster.
func cliOperations(s *cliSession) {
	s.asPackagedHost()

	// Create a cluster with one host.
	const replica = " -r $TMP/replica"
	s.output("ostor ctl create -n 127.0.0.1" + replica)
	s.start("ostor-cfgd $TMP/replica")
	s.output("ostor ctl init-storage -n 127.0.0.1 -s $TMP/mount" + replica)
	s.output("ostor ctl add-host --hostname one --roles OBJ -H 127.0.0.1" + replica)
	s.output("ostor ctl add-vol -s $TMP/mount --os-count 1 --ns-count 1" + replica)
	s.output("ostor ctl add-s3gw -a 127.0.0.1:9000 -V $VOLUME" + replica)
	// Clear OSTOR_MOUNT, because ostor cluster move needs agents that take the mount from their
	// host's membership file.
	s.store.Env = append(s.store.Env, "OSTOR_MOUNT=")
	_, stopAgent := s.start("ostor-agentd")
	const services = 3 // a name server, an object server and a gateway
	s.await("ostor ctl agent-status $DIR", "ACTIVE", services)
	s.shape("ostor config set $DIR region=eu")
	s.shape("ostor config list $DIR")
	s.shape("ostor cluster restart $DIR")
	s.shape("ostor config unset $DIR region")
	s.shape("ostor cluster maintenance $DIR one --for 1h")
	s.shape("ostor top $DIR --interval 1s --once")
	s.shape("ostor jobs $DIR")
	s.shape("ostor audit $DIR")
	s.shape("ostor cluster move $TMP/mount/new --dry-run")
	stopAgent()
	s.shape("ostor fsck $DIR")
}

// asPackagedHost gives the session its own mounts and network, and fakes what ostor cluster expects
// of a host on which the package is installed: the user ostor, and systemctl.
func (s *cliSession) asPackagedHost() {
	s.isolate()
	s.write("passwd", "ostor:x:791:791::/:/bin/false\n")
	// This fake systemctl prints nothing, so the commands find no systemd unit that conflicts with
	// them.
	s.write("systemctl", "#!/bin/sh\n")
	if err := errors.Join(unix.Mount(s.expand("$TMP/passwd"), "/etc/passwd", "", unix.MS_BIND, ""),
		os.Chmod(s.expand("$TMP/systemctl"), 0o755), os.Chmod(s.vars["TMP"], 0o755)); err != nil {
		s.t.Fatal(err)
	}
	s.store.Env = append(s.store.Env, s.expand("PATH=$TMP:/usr/bin"))
	// Commands that ask for a new password read it twice from standard input.
	s.stdin = "a-long-password\na-long-password\n"
	s.vars["DIR"] = s.expand("$TMP/mount/ostor")
}

// isolate gives the programs that this goroutine starts their own loopback interface and their own
// mount table, with an empty mount on $TMP/mount. The commands search all mounts for stores, so
// they must not see the mounts of other tests.
func (s *cliSession) isolate() {
	s.unshare()

	// Keep the changes to this mount table from spreading to the rest of the machine.
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		s.t.Fatal(err)
	}

	// The new namespace has copies of the mounts of other tests, which would keep those mounts
	// alive. Detach them, except for a mount that holds the programs.
	mounts, err := os.ReadFile("/proc/thread-self/mounts")
	for line := range strings.Lines(string(mounts)) {
		// The second field of a line is the mount point.
		point := strings.Fields(line)[1]
		isTemporary := strings.HasPrefix(point, os.TempDir()+"/")
		holdsPrograms := strings.HasPrefix(string(s.store.Programs), point)
		if isTemporary && !holdsPrograms {
			unix.Unmount(point, unix.MNT_DETACH)
		}
	}

	// $TMP/mount becomes a mount point by binding it onto itself. A tmpfs would not do, because a
	// file system in memory is not safe for a cluster.
	point := s.expand("$TMP/mount")
	err = errors.Join(err, os.Mkdir(point, 0o755), unix.Mount(point, point, "", unix.MS_BIND, ""))
	s.t.Cleanup(func() { unix.Unmount(point, unix.MNT_DETACH) })

	// Bring up the loopback interface, which is down in a new network namespace.
	socket, serr := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	defer unix.Close(socket)
	loopback, _ := unix.NewIfreq("lo")
	loopback.SetUint16(unix.IFF_UP)
	if err := errors.Join(err, serr, unix.IoctlIfreq(socket, unix.SIOCSIFFLAGS, loopback)); err != nil {
		s.t.Fatal(err)
	}
}

// unshare moves the thread of this goroutine into new mount and network namespaces until the test
// ends. The thread then returns to its old namespaces instead of exiting, because its exit would
// kill the servers that it has started for other tests.
func (s *cliSession) unshare() {
	// Remember the working directory and the namespaces, so that the thread can return to them.
	directory := must.Get(os.Getwd())
	mounts := must.Get(os.Open("/proc/thread-self/ns/mnt"))
	s.t.Cleanup(func() { mounts.Close() })
	network := must.Get(os.Open("/proc/thread-self/ns/net"))
	s.t.Cleanup(func() { network.Close() })

	runtime.LockOSThread()
	if err := unix.Unshare(unix.CLONE_NEWNS | unix.CLONE_NEWNET); err != nil {
		runtime.UnlockOSThread()
		s.t.Skipf("needs root, for namespaces: %v", err)
	}
	s.t.Cleanup(func() {
		must.Succeed(s.t, unix.Setns(int(network.Fd()), unix.CLONE_NEWNET))
		must.Succeed(s.t, unix.Setns(int(mounts.Fd()), unix.CLONE_NEWNS))
		// Go back to the old working directory, because entering a mount namespace resets it to the
		// root.
		must.Succeed(s.t, unix.Chdir(directory))
		runtime.UnlockOSThread()
	})
}

// writeAuthority writes the certificate and the key of a new certificate authority to $TMP.
func (s *cliSession) writeAuthority() {
	key, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	template := &x509.Certificate{IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
		NotAfter: time.Now().AddDate(1, 0, 0)}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	private, kerr := x509.MarshalPKCS8PrivateKey(key)
	if err := errors.Join(err, kerr); err != nil {
		s.t.Fatal(err)
	}
	s.write("tls.crt", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})))
	s.write("tls.key", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})))
}
