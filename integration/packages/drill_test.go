//go:build linux

package packages

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
)

const (
	packagedStore = "/var/lib/ostor/data" // the directory of a store on a single host
	clusterStore  = "/mnt/cluster/ostor"  // the directory of a cluster's store
	photos        = "photos"              // the bucket in which a drill stores its objects

	backupReference = "reference/backups.md"
	repairReference = "reference/repair.md"
)

// drill is a store for rehearsing accidents. After each accident, root follows the manual to repair
// the store.
type drill struct {
	*testing.T
	fleet *fleet
	dir   string
	keys  keys

	// hosts are the machines that serve the store. Root works on the first one.
	hosts []*machine

	// objects has the keys of the objects in the bucket photos.
	objects []string

	// replacements has pairs of a placeholder in the manual and the value that replaces it in
	// commands.
	replacements []string
}

// newDrill sets up a store with some objects. With one host it uses ostor.service, and with more
// hosts a cluster.
func newDrill(t *testing.T, hosts int) *drill {
	t.Helper()
	s := newFleet(t, hosts)
	d := &drill{T: t, fleet: s, hosts: slices.Clone(s.hosts), dir: clusterStore}
	if hosts == 1 {
		d.dir = packagedStore
		// The manual's examples name the second name server and the second object server.
		d.hosts[0].Append(settings, "ns: 2", "os: 2")
		d.keys = parseKeys(t, d.hosts[0].Run(installDeb(t)[1:]...))
	} else {
		d.keys = parseKeys(t, d.hosts[0].Run("ostor cluster create "+d.dir))
		for _, h := range d.hosts[1:] {
			h.Run("ostor cluster join " + d.dir)
		}
	}
	d.user(d.hosts[0]).makeBucket(photos)
	// Use many directories, so that every server gets some objects.
	for _, dir := range "abcdefghijklmnopqrstuvwx" {
		d.put(string(dir) + "/1")
	}
	return d
}

// backUpDaily makes a backup by hand, and lets the timer continue in the same repository.
func (d *drill) backUpDaily() {
	d.Helper()
	for _, block := range blocks(d.T, backupReference, "Back up by hand or from cron") {
		d.sh(0, block...)
		d.checkOwners()
	}

	// The section's first block has settings, and the second has the commands that enable the
	// timer.
	daily := blocks(d.T, backupReference, "Daily backups")
	d.hosts[0].Append(settings, append(daily[0], "backup-key-file: /etc/ostor/backup.key")...)
	d.hosts[0].Run(daily[1]...)
}

// user returns an S3 client that runs on the machine h, and uses that machine's gateway.
func (d *drill) user(h *machine) user {
	address := localS3
	if d.dir == clusterStore {
		address = h.Link.Address + ":9000"
	}
	return user{d.T, rig.TransportOf(h.Pid), address, d.keys}
}

// put stores an object in the bucket photos, and adds its key to those that check reads.
func (d *drill) put(key string) {
	d.Helper()
	d.user(d.hosts[0]).put(photos, key)
	d.objects = append(d.objects, key)
}

// sh runs lines in a new shell on the first host, with the variables that docs/reference/repair.md
// defines. The exit code must be want.
func (d *drill) sh(want int, lines ...string) string {
	d.Helper()
	variables := strings.Join(commands(d.T, repairReference, "Repair reference"), "\n")
	variables = strings.ReplaceAll(variables, clusterStore, d.dir)
	script := strings.NewReplacer(d.replacements...).Replace(strings.Join(lines, "\n"))
	out, err := d.hosts[0].Try(variables + "\n" + script)
	if harness.ExitCode(err) != want {
		d.Fatalf("%s: %v, want exit code %d\n%s", script, err, want, out)
	}
	return out
}

// block returns the lines of the code block number n, counted from 0, in a section of
// docs/reference/repair.md.
func (d *drill) block(title string, n int) []string {
	d.Helper()
	return blocks(d.T, repairReference, title)[n]
}

// follow runs the code blocks with the given numbers from a section of docs/reference/repair.md.
// After each block, it checks that all files still belong to the user ostor.
func (d *drill) follow(title string, numbers ...int) (out string) {
	d.Helper()
	for _, n := range numbers {
		// Each block must end with the exit code 0.
		out += d.sh(0, d.block(title, n)...)
		d.checkOwners()
	}
	return out
}

// checkOwners checks that all files of the store and its backups belong to the user ostor, so that
// the services can use them.
func (d *drill) checkOwners() {
	d.Helper()
	// The inner find adds /var/lib/ostor to the search if that directory belongs to ostor. Errors
	// are ignored, because they are about files that the running store has removed meanwhile.
	found := d.hosts[0].Run("test -d " + d.dir + "; find " + d.dir + " /backup/ostor " +
		"$(find /var/lib/ostor -maxdepth 0 -user ostor 2>/dev/null) ! -user ostor 2>/dev/null || true")
	if found != "" {
		d.Fatalf("these files do not belong to ostor:\n%s", found)
	}
}

// These are the indexes of the two lines in each code block of the section "Stop and start ostor"
// of docs/reference/repair.md.
const (
	stopLine  = 0
	startLine = 1
)

// switchAll stops or starts ostor on one host after the other, with the manual's command. line is
// stopLine or startLine.
func (d *drill) switchAll(line int) {
	d.Helper()
	block := 0 // The section's first block is for a single host.
	if len(d.hosts) > 1 {
		block = 1 // The section's second block is for a cluster.
	}
	for _, h := range d.hosts {
		h.Run(d.block("Stop and start ostor", block)[line])
	}
}

// stop stops ostor on all hosts.
func (d *drill) stop() {
	d.Helper()
	d.switchAll(stopLine)
}

// start starts ostor on all hosts, and checks that the store works.
func (d *drill) start() {
	d.Helper()
	d.switchAll(startLine)
	d.check()
}

// check waits until the store is healthy. Then it reads all objects and writes one through each
// host.
func (d *drill) check() {
	d.Helper()
	for _, h := range d.hosts {
		u := d.user(h)
		h.awaitCluster(u)
		for _, key := range d.objects {
			u.check(photos, key)
		}
		u.put(photos, "x")
	}
	d.checkOwners()
}

// find returns the match of a regular expression in the output of a command, with its groups. It
// fails the test if nothing matches.
func (d *drill) find(out, pattern string) []string {
	d.Helper()
	found := regexp.MustCompile(pattern).FindStringSubmatch(out)
	if found == nil {
		d.Fatalf("nothing matches %s in:\n%s", pattern, out)
	}
	return found
}

// replaceHost cuts the power of the host with index i, and puts a new machine in its place. That
// machine has the package, but has not joined.
func (d *drill) replaceHost(i int) {
	d.Helper()
	d.hosts[i].CutPower()
	d.hosts[i] = d.fleet.addHost()
}
