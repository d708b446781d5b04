package faults

import (
	"syscall"
	"time"

	"ostor/integration/internal/promise"
)

// table has all faults. The rows with the field Final come last, because they add or remove a host.
var table = []Row{
	// Faults of single processes.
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

	// Faults of the configuration service.
	{
		Name: "replica", Fault: "a replica of the configuration ends", Only: Simulated, EachHost: true,
		NoTransfers: true,
		Status: degraded("replica-no-answer", "the replica of the configuration on host3", 30*time.Second,
			"OstorDegraded"),
		Cause: func(x *Trial) { x.victim.Run("systemctl stop ostor-cfgd") },
		Repair: func(x *Trial) {
			// The configuration must still accept changes without one replica.
			x.observer.Run("ostor ctl drain-host host1; ostor ctl undrain-host host1")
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

	// Faults of a part of the network.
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

	// The two power cuts must come before the row "reader", which starts readers that keep running.
	// If a host is lost while it reads the files of all servers, it blocks all these servers. The
	// rows with the power cuts would then have no requests to measure that are independent of the
	// victim.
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
		// This row leaves fencing on, so the later rows also show that no host is fenced after a
		// stall or after ostor's processes have died.
		Name: "fence", Fault: "a host is silent, and is fenced", Only: Real, Effect: HostLost, Balanced: true,
		Bystander: true,
		Prepare:   (*Site).allowFencing,
		Cause:     (*Trial).cutPower,
		Repair:    (*Trial).returnAfterFence,
	},

	// To each host, a stall of the file system looks like the loss of all other hosts.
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
		// Only the gateway counts as lost here, because a real file system may block a takeover for
		// as long as the frozen client holds its locks.
		Name: "freeze", Fault: "a host is frozen for a minute", Only: Real, Effect: GatewayLost,
		Cause: func(x *Trial) {
			x.victim.Freeze()
			time.Sleep(time.Minute)
		},
		Repair: func(x *Trial) { x.victim.Thaw() },
		Then: &Row{
			// The mount keeps working, so the late writes of the thawed processes reach the file
			// system.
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

	// Faults of the storage itself.
	{
		Name: "storage", Fault: "a storage server is away for 20 s", Only: Real, MayFail: true,
		Cause: (*Trial).loseStorageServer,
	},
	{
		Name: "quota", Fault: "the quota is full", Only: Real, Balanced: true, MayFail: true,
		Cause: (*Trial).fillQuota,
	},

	// Faults that add or remove a host.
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

// successorRestarts is the second fault after a takeover. It kills the host that has taken the
// servers over. These servers must then recover from the files that they have written since the
// takeover.
var successorRestarts = Row{
	Fault: "the successor is killed, and starts at once", Effect: GatewayLost,
	Cause:  func(x *Trial) { x.victim.Kill() },
	Repair: func(x *Trial) { x.victim.Start() },
}

// cutOff is the status that is expected when the victim has lost its network.
var cutOff = degraded("host-cut-off", "host host3 is cut off from the network", 90*time.Second, "OstorHostCutOff")

// silent returns the status that is expected when the victim sends no heartbeats.
func silent(alert string) promise.Row {
	return degraded("host-silent", "host host3 sends no heartbeats", 90*time.Second, alert)
}

// degraded returns the expectation that ostor status reports DEGRADED within the given time, and
// that the alert fires. The parameter "check" is the id of the problem, and "says" is a part of the
// problem's text.
func degraded(check, says string, within time.Duration, alert string) promise.Row {
	return promise.Row{State: promise.Degraded, Check: check, Says: says, Within: within, Alert: alert}
}

// mended returns the status that is expected for a fault that ostor repairs by itself. alert is the
// alert that must fire meanwhile, or "" for none.
func mended(alert string) promise.Row {
	const fault = "" // Row.statusFor fills in the description of the fault
	return promise.Mended(fault, alert)
}
