//go:build linux

// Command clusterfs runs ostor on three hosts over a real cluster file system, breaks things under
// load, and checks that nothing acknowledged is lost and that no request fails. `make clusterfs
// FS=ceph` starts it. It needs root and the packages of contrib/install-clusterfs-deps.sh.
// `make power` runs its second test, which cuts the power of the storage itself.
//
// # The run
//
// The program starts CephFS, GlusterFS or MooseFS with all its servers on this machine, and mounts
// it three times. Each mount is a host: an agent runs there, with servers and a gateway. The
// clients of package workload use all gateways, and retry no request. The hosts have the profile
// auto, unless PROFILE names another. These rows of the table in integration/internal/faults run,
// in this order:
//
//	service  Kill the name servers and object servers of a host.
//	upgrade  Stop and start the agent of one host after the other.
//	power    A host is lost: its processes and the client of its mount fall silent for good.
//	fence    The same, after the hosts have got a key for fencing. Only on CephFS.
//	stall    Stop the metadata server of CephFS or MooseFS for 60 s.
//	kill     Kill ostor on a host, which keeps its mount. Start it again after the takeover.
//	         Then kill ostor on a host that has taken over the first host's servers.
//	reader   As kill, while each host reads all files of all services until the end of the run.
//	freeze   Stop a host for 60 s, with the client of its mount. Then stop only the processes of a
//	         host, until they have lost their servers.
//	mount    Kill the client of a host's mount. Mount the file system again after the takeover.
//	storage  Kill a storage server of the file system, and start it again after 20 s.
//	quota    Fill the quota of ostor's directory. Deletes and reads must go on.
//
// Package faults says what each row checks. The program must run at the top of the repository,
// where it finds the rules of the alerts.
//
// # NFS
//
// FS=nfs mounts with version 4.2, and FS=nfs3 with version 3. Both need
// `contrib/install-clusterfs-deps.sh nfs`. The server is NFS-Ganesha. Each host is a virtual
// machine with the NFS client of Linux, and the hosts call each other over TLS. On NFS, the row
// "mount" cuts the power of a machine, "storage" kills the NFS server, "quota" fills the server's
// disk, and "reader" reads the files only once.
//
// NFS_OPTIONS replaces the mount options hard,lookupcache=none,actimeo=0. The machines run
// User-Mode Linux, in which each system call is slow.
//
// # The table
//
// The run ends with a line for each step of a fault, such as the fault itself or its repair. The
// line has the number of requests, how many of them failed, and the longest time until a reply. If
// a step takes a host's gateway down, the requests to that gateway are not counted. The rows
// "power" and "fence" have a further line, for the requests that do not depend on the lost host.
//
// The first row that fails ends the run with exit code 1. Requests may fail only in the rows
// "storage" and "quota". On NFS, the status and the alerts are not checked.
//
// If a daemon of the file system ends by itself, or a plain write outside of ostor's directory
// hangs, the result does not count: the run says so and starts again. If that happens twice, it
// says NOT TESTED and exits with 0.
//
// # Power cuts
//
// With -cuts, which `make power FS=gluster` gives, the faults above do not happen. Instead all
// disks lose power at one moment, again and again. So do the servers of the file system, the
// clients of its mounts, and ostor. FS may also be ext4, xfs or btrfs, on which one host runs ostor
// serve. NFS has only one such host too. The file systems have the settings of the manual.
// Each server and each host has disks of its own, and disks.go says how they lose all that was not
// synced, even their write caches.
//
// Clients write, overwrite and delete objects of all sizes, also in parts and in versioned buckets.
// Each power cut follows an acknowledgement at once. Afterwards the store must start, every
// acknowledged change must be there, and fsck --payloads must find no problem. Control files on
// each disk prove that the power cut has really lost what was not synced; if it has not, the power
// cut is repeated. One more cut comes after ostor has stopped, and shows whether the sync of a
// directory makes its names durable.
//
// The run ends with a line that has the acknowledged and the lost objects. MooseFS may lose objects
// or the whole store, as the manual says. There the test requires only that ostor has warned, and
// that no reply has wrong bytes. A failure of the file system itself fails this test.
//
// DISKS replaces the file system and the mount options of the storage's disks. The test must fail
// with FS=ext4 DISKS="ext4 barrier=0", which never flushes the write cache, and with FS=gluster
// DISKS=xfs or FS=nfs DISKS=ext4, which lack dirsync.
//
// # How it cleans up
//
// Everything runs in its own namespaces for processes, mounts and the network. The kernel ends all
// of it together with the program, also after ^C. The files are in the directory for temporary
// files, and are removed at the end.
//
// # The scripts
//
// ceph.sh, gluster.sh, moosefs.sh and nfs.sh start the file systems. They work in the directory
// BASE, and servers listen on the address IP. FS names the file system, and BIN has the programs.
// local.sh is for power cuts, and has only the first four functions.
//
//	disks                   print the directories that are disks during power cuts, each with
//	                        its file system and its mount options
//	up                      make the file system, and start all servers
//	boot                    start all servers after a power cut
//	mount_host DIR          mount the file system
//	drop_caches DIR         mount it again, and empty the caches of the storage servers (not NFS)
//	signal_metadata SIGNAL  send a signal to the metadata server, if there is one
//	lose_storage            kill a storage server
//	return_storage          start it again
//	used DIR                print the lowest quota that would not be full now
//	stored                  print the bytes of all files without their holes (only CephFS)
//	silence_client PID      drop the packets of a client until end_silence (only GlusterFS)
//	add_key COMMAND         run a command that prints a key, and keep that key (only CephFS)
//	quota DIR BYTES         limit a directory; 0 for no limit
package main
