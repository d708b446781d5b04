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
	packagedStore = "/var/lib/ostor/data"
	clusterStore  = "/mnt/cluster/ostor"
	photos        = "photos"

	backupReference = "reference/backups.md"
	repairReference = "reference/repair.md"
)

// drill is a store on which root follows the manual after an accident.
type drill struct {
	*testing.T
	fleet   *fleet
	hosts   []*machine // the hosts that serve the store; root works on the first
	dir     string
	keys    keys
	objects []string // in the bucket photos
	// own has pairs of an example value on the page and the real value that replaces it.
	own []string
}

// newDrill sets up ostor.service on one host, or a cluster on more, with objects.
func newDrill(t *testing.T, hosts int) *drill {
	t.Helper()
	s := newFleet(t, hosts)
	d := &drill{T: t, fleet: s, hosts: slices.Clone(s.hosts), dir: clusterStore}
	if hosts == 1 {
		d.dir = packagedStore
		d.hosts[0].Append(settings, "ns: 2", "os: 2") // The page's examples name the second servers.
		d.keys = parseKeys(t, d.hosts[0].Run(installDeb(t)[1:]...))
	} else {
		d.keys = parseKeys(t, d.hosts[0].Run("ostor cluster create "+d.dir))
		for _, h := range d.hosts[1:] {
			h.Run("ostor cluster join " + d.dir)
		}
	}
	d.user(d.hosts[0]).makeBucket(photos)
	for _, dir := range "abcdefghijklmnopqrstuvwx" { // Many directories spread the objects over all servers.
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
	daily := blocks(d.T, backupReference, "Daily backups")
	d.hosts[0].Append(settings, append(daily[0], "backup-key-file: /etc/ostor/backup.key")...)
	d.hosts[0].Run(daily[1]...)
}

func (d *drill) user(h *machine) user {
	address := localS3
	if d.dir == clusterStore {
		address = h.Link.Address + ":9000"
	}
	return user{d.T, rig.TransportOf(h.Pid), address, d.keys}
}

func (d *drill) put(key string) {
	d.Helper()
	d.user(d.hosts[0]).put(photos, key)
	d.objects = append(d.objects, key)
}

// sh runs lines in a new shell that has the variables of the repair reference, and checks its exit
// code.
func (d *drill) sh(want int, lines ...string) string {
	d.Helper()
	variables := strings.Join(commands(d.T, repairReference, "Repair reference"), "\n")
	variables = strings.ReplaceAll(variables, clusterStore, d.dir)
	script := strings.NewReplacer(d.own...).Replace(strings.Join(lines, "\n"))
	out, err := d.hosts[0].Try(variables + "\n" + script)
	if harness.ExitCode(err) != want {
		d.Fatalf("%s: %v, want exit code %d\n%s", script, err, want, out)
	}
	return out
}

func (d *drill) block(title string, n int) []string {
	d.Helper()
	return blocks(d.T, repairReference, title)[n]
}

// follow runs blocks of a section, and checks after each that the services can use all files.
func (d *drill) follow(title string, numbers ...int) (out string) {
	d.Helper()
	for _, n := range numbers {
		out += d.sh(0, d.block(title, n)...)
		d.checkOwners()
	}
	return out
}

func (d *drill) checkOwners() {
	d.Helper()
	// Ignore the errors of find, which are about files that a running store has removed meanwhile.
	found := d.hosts[0].Run("test -d " + d.dir + "; find " + d.dir + " /backup/ostor " +
		"$(find /var/lib/ostor -maxdepth 0 -user ostor 2>/dev/null) ! -user ostor 2>/dev/null || true")
	if found != "" {
		d.Fatalf("these files do not belong to ostor:\n%s", found)
	}
}

// switchAll runs one of the manual's commands on one host after the other: line 0 stops ostor, and
// line 1 starts it.
func (d *drill) switchAll(line int) {
	d.Helper()
	for _, h := range d.hosts {
		h.Run(d.block("Stop and start ostor", min(len(d.hosts)-1, 1))[line])
	}
}

func (d *drill) stop() {
	d.Helper()
	d.switchAll(0)
}

// start starts ostor, and checks it.
func (d *drill) start() {
	d.Helper()
	d.switchAll(1)
	d.check()
}

// check waits until the store is healthy. Then each host must read all objects, and write.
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

// find returns the submatches of a pattern that a command must have printed.
func (d *drill) find(out, pattern string) []string {
	d.Helper()
	found := regexp.MustCompile(pattern).FindStringSubmatch(out)
	if found == nil {
		d.Fatalf("nothing matches %s in:\n%s", pattern, out)
	}
	return found
}

// replaceHost cuts the power of a host, and puts a new one in its place.
func (d *drill) replaceHost(i int) {
	d.Helper()
	d.hosts[i].CutPower()
	d.hosts[i] = d.fleet.addHost()
}
