package health

// Checks is the table of all checks. Its order matters: only the first check that blames a host
// reports that host, and symptoms must follow their possible causes. `make docs` copies the table
// to docs/reference/status.md.
var Checks = []Check{
	// The store can't be surveyed.
	mountMissing, mountHangs, storeUnreadable, statusLate, endpointFails,

	// The storage and its files.
	storageFull, storageLow, newerVersion, configurationUnreadable, restoreUnfinished, filesLost,

	// Hosts.
	moveUnfinished, hostAddressGone, hostRestarts, hostStopped, hostSilent, hostUnable, hostCutOff, hostApart,
	hostLocalOnly, hostNeverReached, linkBroken, hostNoAnswer, clockWrong,

	// Services.
	serversMove, serversNew, serversUnavailable, gatewayStarts, gatewayMissing, gatewayUnavailable, serviceNoAnswer,
	replicaNoAnswer, quorumLost,

	// What the mount records.
	kmsFails, kmsTokenEnds, eventTargetFails, startFileDamaged, recordUnreadable,
	contentsLost, contentsDamaged, volumeCopied, namesRestored, namesUnconfirmed,
	backupFails, backupOnlyNames, backupOverdue, backupDamaged, settingsDiffer, settingsWait,

	// What processes report.
	storeDamaged, storeFailed, certificateEnds, clusterKeyMissing, mountUnsafe, mountLateNames, mountHidesOverwrites,

	// Symptoms.
	gatewayCutOff, requestsHeld, replicationFails, eventsFail, accessLogFails, auditWebhookFails, downloadsUnprotected,
	startFileUnusable, jobFails,

	hostMaintenance,
}
