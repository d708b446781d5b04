package faults

import (
	"syscall"
	"time"

	"ostor/integration/internal/promise"
)

// table has all faults. Final ones come last.
var table = []Row{
	// Single processes.
	{
		Name: "service", Fault: "a server crashes",
		Status: mended(""),
		Cause:  func(x *Trial) { x.killServices(x.victim.ServerPids()) },
	},
	{
		Name: "stuck-server", Fault: "a server is frozen", Only: Simulated, Balanced: true, NoTransfers: true,
		Status: mended("OstorServiceHangs"),
		Cause:  func(x *Trial) { x.freezeService(x.victim.ServerPids()) },
	},
	{
		Name: "stuck-gateway", Fault: "a gateway is frozen", Only: Simulated, Effect: GatewayLost, NoTransfers: true,
		Status: mended("OstorServiceHangs"),
		Cause:  func(x *Trial) { x.freezeService(x.victim.Pids("ostor-s3gw")) },
	},
	{
		Name: "sync", Fault: "a sync fails once", Only: Simulated, Balanced: true, NoTransfers: true,
		Status: mended(""),
		Cause:  (*Trial).failSync,
	},
	{
		Name: "gateway", Fault: "a gateway can't start", Only: Simulated, Effect: GatewayLost, NoTransfers: true,
		Status: degraded("gateway-unavailable", "can't serve on host host3", time.Minute, "OstorGatewayDown"),
		Cause: func(x *Trial) {
			x.victim.Run("chmod 0 " + accessLogs)
			x.killServices(x.victim.Pids("ostor-s3gw"))
		},
		Repair: func(x *Trial) {
			x.advised("journalctl -u ostor-agentd")
			x.victim.Run("chmod 777 " + accessLogs)
		},
	},

	// The configuration service.
	{
		Name: "replica", Fault: "a replica of the configuration ends", Only: Simulated, EachHost: true,
		NoTransfers: true,
		Status: degraded("replica-no-answer", "the replica of the configuration on host3", 30*time.Second,
			"OstorDegraded"),
		Cause: func(x *Trial) { x.victim.Run("systemctl stop ostor-cfgd") },
		Repair: func(x *Trial) {
			x.observer.Run("ostor ctl drain-host host1; ostor ctl undrain-host host1") // changes still work
			x.runAdvisedSystemctl()
		},
	},
	{
		Name: "quorum", Fault: "the configuration loses its quorum", Only: Simulated, NoTransfers: true,
		Status: degraded("quorum-lost", "the configuration can't be changed", 30*time.Second, "OstorDegraded"),
		Cause: func(x *Trial) {
			x.victim.Run("systemctl stop ostor-cfgd")
			x.third.Run("systemctl stop ostor-cfgd")
		},
		Repair: func(x *Trial) {
			x.advised("start ostor-cfgd again")
			x.victim.Client().Put("/without-quorum", "")
			x.victim.Client().Put("/without-quorum/key", string(make([]byte, 8<<10)))
			x.victim.Run("systemctl start ostor-cfgd")
			x.third.Run("systemctl start ostor-cfgd")
		},
	},

	// Parts of the network.
	{
		Name: "link", Fault: "the link between two hosts breaks", Only: Simulated, Idle: true,
		Status: degraded("link-broken", "can't reach host", 90*time.Second, "OstorDegraded"),
		Cause:  (*Trial).breakLink,
		Repair: func(x *Trial) {
			x.advised("check the network and the firewall between them")
			x.undo()
		},
		Then: &Row{
			Fault: "the link breaks under load", NoTransfers: true,
			Status: degraded("link-broken", "can't reach host", 90*time.Second, "OstorDegraded"),
			Cause:  (*Trial).breakLink,
			Repair: func(x *Trial) {
				x.advised("send clients to the other hosts")
				x.undo()
			},
		},
	},
	{
		Name: "firewall", Fault: "a gateway can't report its downloads", Only: Simulated, Idle: true,
		Status: degraded("downloads-unprotected", "not protected from deletion on host host3", 30*time.Second,
			"OstorDegraded"),
		Cause: (*Trial).blockReports,
		Repair: func(x *Trial) {
			x.advised("all TCP ports must be open")
			x.undo()
		},
	},

	// Planned stops.
	{
		Name: "agent", Fault: "an agent is stopped", Only: Simulated, Effect: GatewayLost, Planned: true,
		Status: stoppedTooLong,
		Cause:  (*Trial).stopForGood,
		Repair: (*Trial).runAdvisedSystemctl,
	},
	{
		Name: "upgrade", Fault: "a host restarts ostor", Effect: GatewayLost, EachHost: true, Planned: true,
		Cause: func(x *Trial) {
			if x.victim.Isolated != nil {
				x.victim.Run("systemctl restart ostor-cfgd")
			}
			x.victim.StopAgent()
			x.victim.StartAgent()
		},
	},

	// Power cuts come before the row reader. A lost host that was reading the files of all servers
	// blocks these servers too, so no request would need nothing of it.
	{
		Name: "power", Fault: "a host loses power, and boots again", Effect: HostLost, Balanced: true, Bystander: true,
		Status: silent("OstorHostDown"),
		Cause:  (*Trial).cutPower,
		Repair: func(x *Trial) {
			x.advised("check that the host runs")
			x.victim.Boot()
		},
	},
	{
		// Fencing stays on, so the later rows show that a stall or the end of ostor fences nobody.
		Name: "fence", Fault: "a host is silent, and is fenced", Only: Real, Effect: HostLost, Balanced: true,
		Bystander: true,
		Prepare:   (*Site).allowFencing,
		Cause:     (*Trial).cutPower,
		Repair:    (*Trial).returnAfterFence,
	},

	// A stall looks like the loss of all other hosts.
	{
		Name: "stall", Fault: "the file system stalls on all hosts", Balanced: true,
		Status: promise.Row{State: promise.Unknown, Says: "does the mount hang?", Within: 30 * time.Second,
			Check: "mount-hangs", Alert: "OstorMountHangs", NoConsole: true},
		Cause: (*Trial).stall,
		Repair: func(x *Trial) {
			x.advised("mount")
			x.undo()
		},
	},

	// Other ways to lose a host.
	{
		Name: "kill", Fault: "all processes of a host are killed", Effect: HostLost,
		Status: silent("OstorHostDown"),
		Cause:  func(x *Trial) { x.victim.Kill() },
		Repair: func(x *Trial) {
			x.advised("check that the host runs")
			x.victim.Start()
		},
		Then: &successorRestarts,
	},
	{
		Name: "maintenance", Fault: "a host is still away when its maintenance ends", Only: Simulated,
		Effect: HostLost, NoTransfers: true,
		Status: silent("OstorHostDown"),
		Cause:  (*Trial).killInMaintenance,
		Repair: func(x *Trial) { x.victim.Start() },
	},
	{
		Name: "reader", Fault: "ostor is killed while all hosts read all files", Only: Real, Effect: HostLost,
		Cause: func(x *Trial) {
			x.startReaders()
			x.victim.Kill()
		},
		Repair: func(x *Trial) { x.victim.Start() },
		Then:   &successorRestarts,
	},
	{
		Name: "freeze", Fault: "a host is frozen", Only: Simulated, Effect: HostLost,
		Status: silent("OstorHostDown"),
		Cause: func(x *Trial) {
			x.victim.Freeze()
			x.checkNotWell()
		},
		Repair: func(x *Trial) {
			x.advised("check that the host runs")
			x.victim.Thaw()
			x.awaitReturn()
			x.runAdvisedSystemctl()
		},
	},
	{
		// A real file system may block a takeover for as long as the frozen client has its locks.
		Name: "freeze", Fault: "a host is frozen for a minute", Only: Real, Effect: GatewayLost,
		Cause: func(x *Trial) {
			x.victim.Freeze()
			time.Sleep(time.Minute)
		},
		Repair: func(x *Trial) { x.victim.Thaw() },
		Then: &Row{
			// The mount goes on, so the late writes of the processes reach the file system.
			Fault: "only the processes of a host are frozen", Effect: HostLost,
			Cause:  func(x *Trial) { x.victim.Signal(syscall.SIGSTOP) },
			Repair: func(x *Trial) { x.victim.Signal(syscall.SIGCONT) },
		},
	},
	{
		Name: "mount", Fault: "a host loses its mount", Effect: HostLost,
		Status: silent("OstorDegraded"),
		Cause:  func(x *Trial) { x.victim.BreakMount() },
		Repair: func(x *Trial) {
			x.advised("mounts the storage")
			x.victim.MendMount()
		},
	},
	{
		Name: "hang", Fault: "a host's mount hangs", Only: Simulated, Effect: HostLost,
		Status: silent("OstorMountHangs"),
		Cause: func(x *Trial) {
			x.victim.HangMount()
			x.checkCutOff()
		},
		Repair: func(x *Trial) {
			x.advised("mounts the storage")
			x.victim.MendMount()
			x.awaitReturn()
			x.runAdvisedSystemctl()
		},
	},
	{
		Name: "network", Fault: "a host loses its network", Only: Simulated, Effect: HostLost,
		Status: cutOff,
		Cause: func(x *Trial) {
			x.victim.Isolated.Disconnect()
			x.checkNotWell()
			x.checkCutOff()
		},
		Repair: (*Trial).repairNetwork,
	},
	{
		Name: "switch", Fault: "a host has a link, but reaches nobody", Only: Simulated, Effect: HostLost,
		Status: cutOff,
		Cause: func(x *Trial) {
			x.victim.Isolated.Isolate()
			x.checkCutOff()
		},
		Repair: (*Trial).repairNetwork,
	},

	// The storage itself.
	{
		Name: "storage", Fault: "a storage server is away for 20 s", Only: Real, MayFail: true,
		Cause: (*Trial).loseStorageServer,
	},
	{
		Name: "quota", Fault: "the quota is full", Only: Real, Balanced: true, MayFail: true,
		Cause: (*Trial).fillQuota,
	},

	// Hosts come and go.
	{
		Name: "add", Fault: "a host is added", Only: Simulated, Final: true, Planned: true,
		Cause: (*Trial).addHost,
		Then:  &Row{Fault: "a host is drained", Planned: true, Cause: (*Trial).drain},
	},
	{
		Name: "remove", Fault: "a host is lost for good", Only: Simulated, Effect: HostLost, NoTransfers: true,
		Final:  true,
		Status: silent("OstorHostDown"),
		Cause:  (*Trial).cutPowerInHeartbeat,
		Repair: func(x *Trial) {
			x.observer.Run(x.advice.Command("cluster remove"))
			x.forgetVictim()
		},
	},
}

// successorRestarts makes the host that has taken servers over recover from its own new files.
var successorRestarts = Row{
	Fault: "the successor is killed, and starts at once", Effect: GatewayLost,
	Cause:  func(x *Trial) { x.victim.Kill() },
	Repair: func(x *Trial) { x.victim.Start() },
}

var cutOff = degraded("host-cut-off", "host host3 is cut off from the network", 90*time.Second, "OstorHostCutOff")

func silent(alert string) promise.Row {
	return degraded("host-silent", "host host3 sends no heartbeats", 90*time.Second, alert)
}

func degraded(check, says string, within time.Duration, alert string) promise.Row {
	return promise.Row{State: promise.Degraded, Check: check, Says: says, Within: within, Alert: alert}
}

func mended(alert string) promise.Row { return promise.Mended("", alert) }
