// Package fuse runs real processes on three simulated hosts (ostor-fuse) and loses one host: it is
// killed, frozen, cut off, or without power.
//
// In TestAgents each host has an agent, which must take services over. In TestLossOfAHost the test
// itself starts the lost service on another host with --takeover. In both, the clients of package
// workload must get no error from a gateway on another host, and their history must be
// linearizable, also after late writes of the lost host have arrived. The old owner must end by
// itself. TestThreeCopies loses the disks of two hosts.
//
// The tests of frozen processes and TestOneNameServerAway need no mount. Nobody takes their
// services over, so their gateways hold no requests, and answer 503.
//
// TestMountComesBack kills the client of the file system and mounts it again. In
// TestHostThatCannotStart the services of one host refuse their configuration.
package fuse
