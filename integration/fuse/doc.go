// Package fuse tests agents, servers and commands as real processes, on plain directories and on
// mounts of the simulator ostor-fuse. The faults of a whole cluster are in integration/faults.
//
// TestRestartOfAnAgent is the shortest test of a cluster under load. In TestTakeoverByHand there
// are no agents, and the test itself starts a lost server on another host.
//
// In the tests of frozen processes and in TestOneNameServerAway, nobody takes over the lost
// service. So their gateways run with --hold-for 0, and answer 503 instead of waiting.
//
// TestMountComesBack kills the client of the file system and mounts it again. TestThreeCopies loses
// the disks of two hosts. Further tests let the mounts of backups, keys and logs hang.
package fuse
