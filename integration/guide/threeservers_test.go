//go:build linux

package guide

import (
	"fmt"
	"os"
	"path"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/testseed"
)

// diskImage is the file that stands for the disk of a host. mount(8) puts it on a loop device.
const diskImage = "/srv/disk.img"

// glusterFiles is a script that gives a host its own state and logs of GlusterFS, and an empty
// disk.
const glusterFiles = `
for d in /var/lib/glusterd /var/log/glusterfs; do mkdir -p $d /srv/own$d; mount --bind /srv/own$d $d; done
truncate -s 4G ` + diskImage

// TestThreeServers follows the recipe of docs/glusterfs.md with a real GlusterFS. Then all hosts
// and their disks lose power under load. After that one host loses power and returns, and no
// request to another host fails. Nothing that was acknowledged is lost.
//
// The test is not parallel. On two cores, GlusterFS under load would starve the hosts of other
// tests, so that their leases would lapse.
func TestThreeServers(t *testing.T) {
	if os.Getenv("OSTOR_GLUSTERFS") == "" {
		t.Skip("needs GlusterFS: run `make guide`")
	}
	s := newPlainServers(t, 3)
	for _, h := range s.Hosts {
		h.Run(glusterFiles)
	}
	s.reader.Fill("/dev/disk/by-id/DISK", diskImage)
	s.do(steps(t, "glusterfs.md", "Prepare the servers")...)
	s.do(steps(t, "glusterfs.md", "Create the volume")...)
	s.do(steps(t, "glusterfs.md", "Create the cluster")...)
	one := s.Hosts[0]
	three := s.Hosts[2]
	t.Cleanup(func() { logHealing(t, three) })
	one.Await("ostor status")
	s.Keys = s.CreateUser("user@example.com").Keys
	load := s.Load(testseed.New(t))

	// All hosts lose their power at once. That needs a load whose clients retry.
	l := s.RetryingLoad(bucket)
	l.Work()
	s.cutPower(s.Hosts...)
	s.restorePower(s.Hosts...)
	l.Work()
	l.Verify()

	// Wait until GlusterFS has healed its bricks, which are the copies on the three disks. Before
	// that, some files may be readable only from host3, which is about to lose its power.
	s.reader.Await(steps(t, "glusterfs.md", "When a server fails")...)

	// Wait until each host has servers. When a gateway's mount stalls, the gateway needs servers on
	// other hosts, to ask them whether their mounts stall too.
	s.AwaitBalance()
	load.Under("host3 loses its power", three, func() {
		s.cutPower(three)
		s.AwaitTakeover(three)
	})
	load.Under("host3 is back", three, func() {
		s.restorePower(three)
		s.AwaitServing()
	})
	harness.Within(5*time.Minute).Every(time.Second).For(t, "the healing of host3", func() error {
		return checkHealed(s.Hosts[:2])
	})

	load.Verify()
	one.Await("ostor status")
	one.Run("ostor fsck --running --payloads --share 100")
}

// healEntry matches the path or the id of a file that GlusterFS wants to heal.
var healEntry = regexp.MustCompile(`(?m)^[/<]\S*`)

// entryWithoutPath matches a file that GlusterFS lists by its id. The first two pairs of digits in
// the id name the two directories in which a brick keeps a link to the file.
var entryWithoutPath = regexp.MustCompile(`^<gfid:((\w\w)(\w\w)[\w-]+)>$`)

// checkHealed returns nil if all bricks of GlusterFS are connected, and no file waits to be healed.
// The parameter "stayed" has the hosts that have not lost power. The brick that has returned may go
// on listing, by id only, files that none of these hosts has. checkHealed ignores such files.
func checkHealed(stayed []*rig.Host) error {
	info, err := stayed[0].Try("gluster volume heal gv0 info")
	if err != nil {
		return err
	}
	if strings.Count(info, "Status: Connected") != len(stayed)+1 {
		return fmt.Errorf("a brick is not connected:\n%s", info)
	}
	for _, entry := range healEntry.FindAllString(info, -1) {
		id := entryWithoutPath.FindStringSubmatch(entry)
		if id == nil {
			return fmt.Errorf("%s is not healed", entry)
		}
		// A brick keeps a link to each file under the first two pairs of digits of the file's id,
		// and then the whole id. The command succeeds if the host's brick has no such link.
		isAbsent := "cd /srv/disk/brick/.glusterfs && ! stat " + path.Join(id[2], id[3], id[1])
		for _, h := range stayed {
			if _, err := h.Try(isAbsent); err != nil {
				return fmt.Errorf("%s is not healed: %w", entry, err)
			}
		}
	}
	return nil
}

// logHealing shows what GlusterFS has not healed, if the test has failed.
func logHealing(t *testing.T, h *rig.Host) {
	if t.Failed() {
		out, err := h.Try("gluster volume heal gv0 info; tail -n 30 /var/log/glusterfs/glustershd.log")
		t.Log(out, err)
	}
}

// cutPower simulates a power cut of some hosts: it disconnects them from the network, drops what
// their disks have not written, and kills their processes.
func (s *site) cutPower(hosts ...*rig.Host) {
	s.t.Helper()
	s.Network.Isolate(hosts...)
	for _, h := range hosts {
		h.Signal(syscall.SIGSTOP)

		// xfs_io stops the disk's file system without writing anything more. Check the mount point
		// first, because without a mount on /srv/disk, xfs_io would stop a file system of this
		// machine.
		h.Run("mountpoint -q /srv/disk && xfs_io -x -c shutdown /srv/disk")
	}
	for _, h := range hosts {
		h.Signal(syscall.SIGKILL)
		h.Run("umount -l /mnt/cluster")
		h.Await("umount /srv/disk")
		h.Run("rm -rf /run/gluster /run/glusterd.* /run/ostor/*")
	}
}

// startOstor is a script that starts the units of ostor, as systemd does at a boot. The guide adds
// an ExecStartPre command to the agent's unit. The script repeats that command until it succeeds,
// as systemd would, because the unit has Restart=always.
const startOstor = `
until sed -n 's/^ExecStartPre=+//p' /etc/systemd/system/ostor-agentd.service.d/*.conf | bash -e; do
	[ $SECONDS -lt 180 ]
	sleep 1
done
systemctl start ostor-cfgd
systemctl start ostor-agentd`

// restorePower boots hosts after cutPower.
func (s *site) restorePower(hosts ...*rig.Host) {
	s.t.Helper()
	for _, h := range hosts {
		h.Isolated.Connect()
		h.Run("mount /srv/disk; systemctl start glusterd.service")
	}
	for _, h := range hosts {
		h.Run(startOstor)
	}
}
