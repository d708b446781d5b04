package health

// Checks is the table of all checks. Its order matters: only the first check that blames a host
// reports that host, and symptoms must follow their possible causes. `make docs` copies the table
// to docs/reference/status.md.
var Checks = []Check{
	// Checks that report why the facts about the store can't be gathered.
	mountMissing, mountHangs, storeUnreadable, statusLate, endpointFails,

	// Checks of the storage and its files.
	storageFull, storageLow, newerVersion, configurationUnreadable, restoreUnfinished, filesLost,

	// Checks of hosts.
	moveUnfinished, hostAddressGone, hostRestarts, hostStopped, hostSilent, hostUnable, hostCutOff, hostApart,
	hostLocalOnly, hostNeverReached, linkBroken, hostNoAnswer, clockWrong,

	// Checks of services.
	serversMove, serversNew, serversUnavailable, gatewayStarts, gatewayMissing, gatewayUnavailable, serviceNoAnswer,
	replicaNoAnswer, quorumLost,

	// Checks of what is recorded on the mount.
	kmsFails, kmsTokenEnds, eventTargetFails, startFileDamaged, recordUnreadable,
	contentsLost, contentsDamaged, volumeCopied, namesRestored, namesUnconfirmed,
	backupFails, backupOnlyNames, backupOverdue, backupDamaged, settingsDiffer, settingsWait,

	// Checks of what the processes report about themselves.
	storeDamaged, storeFailed, certificateEnds, clusterKeyMissing, mountUnsafe, mountLateNames, mountHidesOverwrites,

	// Checks for symptoms, which an earlier check may have explained.
	gatewayCutOff, requestsHeld, replicationFails, eventsFail, accessLogFails, auditWebhookFails, downloadsUnprotected,
	startFileUnusable, jobFails,

	hostMaintenance,
}
