//go:build linux

package fuse

import (
	"fmt"
	"testing"
	"time"

	"ostor/fsbackend/lease"
	"ostor/integration/internal/rig"
)

// TestHostThatCannotStart checks a cluster of two hosts, on the second of which ostor-ns and
// ostor-os refuse their configuration. The first host must keep all services, and ostor-ctl must
// show the reason. Once the programs work, the second host must get its share without a restart of
// its agent.
func TestHostThatCannotStart(t *testing.T) {
	long(t)
	c := rig.PlainCluster(t, rig.SharedDirectory(t, 2))
	c.Set("profile", "fast")
	able := c.Hosts[0]
	unable := c.Hosts[1]
	able.Plain.Init("--ns", "2", "--os", "2")
	able.StartAgent()
	const services = 5 // four servers and a gateway
	able.AwaitActive(services)

	// An agent starts the programs that lie beside its own binary. So give this agent a directory
	// in which scripts stand in for them.
	own := rig.Programs(t.TempDir())
	unable.Plain.Programs = own
	unable.Run(rig.Quote("cp", c.Programs.Path("ostor-agentd"), string(own)))
	install := func(program, script string) {
		unable.Run(fmt.Sprintf("echo %s >new; chmod +x new; mv new %s", rig.Quote("#!/bin/sh\n"+script),
			rig.Quote(own.Path(program))))
	}

	// repair installs a script that runs the real program.
	repair := func(program string) { install(program, "exec "+rig.Quote(c.Programs.Path(program))+` "$@"`) }
	repair("ostor-s3gw")
	for _, program := range []string{"ostor-ns", "ostor-os"} {
		install(program, "echo '"+program+`: ostor.yaml: unknown key "colour"' >&2; exit 2`)
	}
	unable.StartAgent()

	able.Await(`ostor ctl agent-status | grep -F 'ostor-ns: ostor.yaml: unknown key "colour"'`)
	time.Sleep(25 * lease.Fast.N) // In this time, the cluster would have begun to move servers.
	if all := able.Services(); len(all.Servers().On(able).Active()) != 4 {
		t.Errorf("want all four servers untouched on %s, got:\n%s", able.ID(), all)
	}

	repair("ostor-ns")
	repair("ostor-os")
	c.AwaitBalance()
	unable.StopAgent()
	able.StopAgent()
}
