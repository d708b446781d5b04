//go:build linux

// Command clusterfs runs ostor on two hosts over a real cluster file system, breaks things under
// load, and checks that nothing acknowledged is lost. `make clusterfs FS=ceph` starts it. It needs
// root and the packages of contrib/install-clusterfs-deps.sh.
//
// # The run
//
// It starts CephFS, GlusterFS or MooseFS with all its servers on this machine, and mounts it twice.
// Each mount is a host: an agent runs there, with servers and a gateway. Clients write, overwrite,
// delete, read and list objects of 5 bytes to 6 MiB through both gateways. They repeat a request
// that fails at the other gateway. Meanwhile one fault after the other happens, in this order:
//
//	kill     Kill all processes of a host with kill -9. The other host takes over. Then kill
//	         these processes too, and start them again.
//	reader   Each host reads all files of all services until the end of the run. Then
//	         continue as kill.
//	freeze   Stop a host for 60 s, with the client of its mount. When it is back, stop the
//	         processes of the other host until they have lost their servers, while their mount
//	         goes on.
//	mount    Kill the client of a host's mount. Mount the file system again after the takeover.
//	storage  Kill a storage server of the file system, and start it again after 20 s.
//	quota    Fill the quota of ostor's directory, then delete objects. After that set the limit to
//	         1 byte for 30 s: some file systems then refuse every write. Reads must go on.
//
// The clients remember every result that was acknowledged. After each fault they read every key and
// list the bucket through the gateway of each host. A read must show the last acknowledged write,
// or a later one that had no answer.
//
// # NFS
//
// FS=nfs mounts with version 4.2, and FS=nfs3 with version 3. Both need
// `contrib/install-clusterfs-deps.sh nfs`. The server is NFS-Ganesha. Each host is a virtual
// machine with the NFS client of Linux, and the hosts call each other over TLS. The fault mount
// cuts the power of a machine, storage kills the NFS server, and quota fills its disk. The
// reader reads the files only once.
//
// NFS_OPTIONS replaces the mount options hard,lookupcache=none,actimeo=0. The processors are
// emulated, which is slow; NFS_ACCEL=kvm uses this machine's processors.
//
// # The table
//
// The run ends with a line for each fault:
//
//	lost                acknowledged objects that are missing, unreadable, or too old
//	resurrected         deleted objects that are back
//	wrong bytes         objects with bytes that were never written to them
//	s without writes    longest time until a write was acknowledged, with all repetitions
//	s without reads     the same for reads and listings
//	writes              acknowledged writes
//
// The exit code is 1 if something was lost, resurrected or wrong, or if a host did not serve
// everything within 3 minutes after the fault. If a daemon of the file system ends by itself, or a
// plain write outside of ostor's directory hangs, the result does not count: the run says so and
// starts again. If that happens twice, it says NOT TESTED and exits with 0.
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
//
//	up                      start all servers
//	mount_host DIR          mount the file system
//	lose_storage            kill a storage server
//	return_storage          start it again
//	used DIR                print the lowest quota that would not be full now
//	quota DIR BYTES         limit a directory; 0 for no limit
package main
