// Package rig runs the real programs of ostor for tests and benchmarks. It builds on package
// harness, which has single processes, waits, ports and requests.
//
// A test of a store on one host looks like this:
//
//	func TestMain(m *testing.M) { rig.Main(m, 0) }
//
//	func TestObjectSurvivesAKill(t *testing.T) {
//		s := rig.NewSmallStore(t).Serve()
//		s.Put("/photos", "")
//		s.Put("/photos/cat", "meow")
//		s.Kill()
//		s.Run("ostor-ctl", "fsck")
//		if got := s.Serve().Get("/photos/cat"); got != "meow" {
//			t.Errorf("got %q, want meow", got)
//		}
//	}
//
// A test of a cluster under load, which is fuse.TestRestartOfAnAgent, looks like this:
//
//	c := rig.PlainCluster(t, rig.SharedDirectory(t, 3))
//	c.Start(1, 3) // one name server, three object servers
//	load := c.Load(testseed.New(t))
//	victim := c.Busiest()
//	load.Under("an agent restarts", victim, func() {
//		victim.StopAgent()
//		c.AwaitTakeover(victim)
//		victim.StartAgent()
//		c.AwaitServing()
//	})
//	load.Verify()
//
// # Parts
//
// Choose the simplest part that can show the behaviour. A test that needs no process is quicker
// with internal/testkit/testcluster.
//
//   - [Programs] is the set of programs of the working tree, or of a release.
//   - A [Store] runs on one host, as `ostor serve` or as separate servers and gateways. Each
//     process is a [Service], which a test can stop, kill, freeze and start again. A [Supervisor]
//     starts processes again by itself.
//   - A [Cluster] has an agent on each [Host]. A [PlainHost] has only directories of its own. An
//     [IsolatedHost] also has Linux namespaces of its own, and a [Network] connects it to the
//     others.
//   - The hosts share a [FileSystem]: a directory, a real cluster file system, or the [Simulator],
//     whose FUSE mounts can hang, fail and lose power.
//   - A [Machine] is a Debian with systemd, for tests of the packages. A [Rack] connects several.
//   - A [Client] sends single S3 requests. A [Load] keeps a cluster busy and checks each reply.
//
// The methods of a host cause faults. Package faults has the table of what must happen then.
//
// # Guarantees
//
// Everything that the rig starts belongs to a [T]. When the T ends, the rig removes its processes,
// mounts and directories, and shows their logs if it has failed. A program that is no test gets a T
// from [Run].
//
// The commands of a store do not see the user's settings of ostor or keys for S3. Each store has
// its own directories and ports, so tests and packages can run at the same time.
//
// The rig waits for conditions, and [Timeout] is long enough for a very busy machine.
//
// # Goroutines
//
// A function that returns no error ends the test when it fails. Only the goroutine of the test may
// call it, unless its comment says otherwise. Loads and supervisors have goroutines of their own,
// which end with the test.
package rig
