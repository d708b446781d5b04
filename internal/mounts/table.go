package mounts

// FileSystems are the file systems that ostor knows. `make docs` copies the table to
// docs/reference/file-systems.md.
var FileSystems = []FileSystem{
	// Local file systems.
	{Name: "ext4, XFS, btrfs", Types: []string{"ext4", "xfs", "btrfs"}, Basis: Tested, FreshListings: true,
		Hazards: []Hazard{noBarrier}},
	{Name: "ext2, ext3, F2FS", Types: []string{"ext2", "ext3", "f2fs"}, Basis: Untested, FreshListings: true,
		Hazards: []Hazard{noBarrier}},
	{Name: "ZFS", Types: []string{"zfs"}, Basis: Read, FreshListings: true,
		Unseen: "the dataset must not have sync=disabled"},
	{Name: "tmpfs, ramfs", Types: []string{"tmpfs", "ramfs"}, Basis: Tested, FreshListings: true,
		Hazards: []Hazard{{ID: "memory", Risk: LostAtReboot,
			Cause:  "the file system is in memory",
			Remedy: "put the store on a disk"}}},
	{Name: "a container's own files", Types: []string{"overlay"}, Basis: Tested, FreshListings: true,
		Hazards: []Hazard{{ID: "overlay-volatile", Risk: LostAtReboot, applies: has("volatile", "fsync=volatile"),
			Cause:  "the overlay has the option volatile",
			Remedy: "put the store on a volume"}}},
	{Name: "virtiofs (Docker Desktop, Colima)", Types: []string{"virtiofs"}, Basis: Untested},

	// The file systems for which the manual has a guide.
	{Name: "CephFS", Types: []string{"fuse.ceph-fuse"}, Basis: Tested, Scheme: "cephfs",
		FreshListings: true, BlocksFiles: true},
	{Name: "CephFS", Types: []string{"ceph"}, Basis: Untested, Scheme: "cephfs",
		FreshListings: true, BlocksFiles: true},
	{Name: "GlusterFS", Types: []string{"fuse.glusterfs"}, Basis: Tested, Scheme: "glusterfs",
		FreshListings: true, BlocksFiles: true,
		Unseen: "the disks of the bricks must be mounted with dirsync"},
	{Name: "MooseFS", Types: []string{"fuse.mfs", "fuse.moosefs"}, Basis: Tested, Scheme: "moosefs",
		FreshListings: true, BlocksFiles: true,
		Hazards: []Hazard{{ID: "moosefs-sync", Risk: LostInPowerCut,
			Cause:  "MooseFS acknowledges a sync before the data is on its disks",
			Remedy: "no option mends that. Give its servers a UPS and keep backups, or move to CephFS or GlusterFS"}}},
	{Name: "NFS", Types: []string{"nfs", "nfs4"}, Basis: Tested, Scheme: "nfs", FreshListings: true,
		Unseen: "the server must export it with sync, and NFS-Ganesha's disk must be mounted with dirsync",
		Hazards: []Hazard{
			{ID: "nfs-nocto", Risk: StaleListings, applies: nfsCachesListings,
				Cause:  "NFS caches listings with the option nocto",
				Remedy: "mount it without nocto"},
			{ID: "nfs-cache", Risk: StaleLookups, applies: nfsCachesNames,
				Cause:  "NFS caches names or attributes",
				Remedy: "mount it with hard,lookupcache=none,actimeo=0"},
			{ID: "nfs-soft", Risk: FailsInOutage, applies: lacks("hard"),
				Cause:  "the NFS mount is soft",
				Remedy: "mount it with hard"}}},

	// Other shared file systems.
	{Name: "Virtuozzo Storage", Types: []string{"fuse.vstorage"}, Basis: Untested, Scheme: "vstorage"},
	{Name: "Lustre", Types: []string{"lustre"}, Basis: Read, FreshListings: true},
	{Name: "GPFS (IBM Storage Scale)", Types: []string{"gpfs"}, Basis: Read, FreshListings: true},
	{Name: "BeeGFS", Types: []string{"beegfs"}, Basis: Read,
		Unseen: "the client must keep tuneRemoteFSync=true",
		Hazards: []Hazard{{ID: "beegfs-sync", Risk: LostInPowerCut,
			Cause:  "BeeGFS ignores the sync of a directory",
			Remedy: "no option of the mount mends that. Give its metadata servers a UPS, and keep backups"}}},
	{Name: "SMB (Azure Files)", Types: []string{"cifs", "smb3"}, Basis: Read,
		Unseen: "a Samba server must keep strict sync = yes",
		Hazards: []Hazard{
			{ID: "smb-sync", Risk: LostInPowerCut, applies: has("nostrictsync"),
				Cause:  "SMB sends no syncs with the option nostrictsync",
				Remedy: "mount it without nostrictsync"},
			{ID: "smb-cache", Risk: StaleLookups, applies: smbCachesNames,
				Cause:  "SMB caches names or attributes",
				Remedy: "mount it with hard,cache=strict,actimeo=0"},
			{ID: "smb-soft", Risk: FailsInOutage, applies: lacks("hard"),
				Cause:  "the SMB mount is soft",
				Remedy: "mount it with hard"}}},
	{Name: "JuiceFS", Types: []string{"fuse.juicefs"}, Basis: Read,
		Unseen: "a service or a container can't see the options of juicefs, so check them yourself",
		Hazards: []Hazard{
			{ID: "juicefs-writeback", Risk: LostInPowerCut, applies: switchedOn("juicefs", "writeback"),
				Cause:  "JuiceFS uploads synced data later with --writeback",
				Remedy: "mount it without --writeback"},
			{ID: "juicefs-listings", Risk: StaleListings, applies: switchedOn("juicefs", "readdir-cache"),
				Cause:  "JuiceFS caches listings with --readdir-cache",
				Remedy: "mount it without --readdir-cache"},
			{ID: "juicefs-names", Risk: StaleLookups, applies: switchedOn("juicefs", "negative-entry-cache"),
				Cause:  "JuiceFS caches absent names with --negative-entry-cache",
				Remedy: "mount it without --negative-entry-cache"}}},
	{Name: "sshfs", Types: []string{"fuse.sshfs"}, Basis: Tested,
		Hazards: []Hazard{
			{ID: "sshfs-listings", Risk: StaleListings, applies: sshfsCaches,
				Cause:  "sshfs caches listings",
				Remedy: "mount it with dir_cache=no"},
			{ID: "sshfs-sync", Risk: LostInPowerCut,
				Cause:  "sshfs ignores the sync of a directory",
				Remedy: "no option mends that. Use NFS instead"}}},
	{Name: "a bucket as a mount (rclone, s3fs, GeeseFS, goofys, gcsfuse)", Basis: Untested,
		Types: []string{"fuse.rclone", "fuse.s3fs", "fuse.geesefs", "fuse.goofys", "fuse.gcsfuse"},
		Hazards: []Hazard{{ID: "bucket", Risk: StaleListings,
			Cause:  "a mounted bucket caches names, and does not let hosts share files safely",
			Remedy: "no option mends that. Use a disk or a cluster file system"}}},

	{Name: "the simulator ostor-fuse", Types: []string{"fuse.ostor"}, Basis: Tested, FreshListings: true},
}

var noBarrier = Hazard{ID: "nobarrier", Risk: LostInPowerCut,
	applies: has("nobarrier", "barrier=0", "fsync_mode=nobarrier"),
	Cause:   "the option nobarrier leaves synced data in the cache of the disk",
	Remedy:  "mount it without nobarrier"}

// has returns a condition that is true if a mount has at least one of the options.
func has(options ...string) func(mount) bool {
	return func(m mount) bool { return m.Has(options...) }
}

func lacks(option string) func(mount) bool {
	return func(m mount) bool { return !m.Has(option) }
}

// nfsCachesListings reports whether an NFS mount may return stale listings. That needs the option
// nocto. Without it, each open of a directory asks the server whether the directory has changed.
func nfsCachesListings(m mount) bool { return m.Has("nocto") && !m.Has("acdirmax=0") }

// nfsCachesNames reports whether an NFS mount caches names or attributes. The kernel shows
// actimeo=0 and noac as four separate options, so this checks the two that set the maximum times.
func nfsCachesNames(m mount) bool {
	keepsNoAttributes := m.Has("acdirmax=0") && m.Has("acregmax=0")
	return !keepsNoAttributes || !m.Has("lookupcache=none")
}

// smbCachesNames reports whether an SMB mount caches names or attributes. It need not check
// acregmax and acdirmax, because the kernel shows these instead of actimeo only if they differ.
func smbCachesNames(m mount) bool {
	return !m.Has("actimeo=0") || m.Has("cache=loose", "cache=singleclient", "cache=ro")
}
