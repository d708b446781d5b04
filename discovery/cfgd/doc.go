// Package cfgd is the configuration service of a cluster. Its replicas keep the configuration
// (package configuration) with Raft (hashicorp/raft). Each replica has its copy on a disk of its
// host.
//
// The service is only needed to change the configuration. Everything that other services need is
// published on the mount.
//
// # The files of a replica
//
//	replica.json    the replica's host and address, and how often the service was rebuilt
//	replica.pem     the replica's certificate and private key
//	ca.crt          the certificate authority of the cluster
//	password        the password of the cluster, unless a person has chosen it
//	data-N/log/     log and votes (package raftlog). N: how often the service was rebuilt
//	data-N/snapshots/
//
// The log and the snapshots contain the secrets of the cluster. The published configuration
// contains no readable secret: there, the key of the certificate authority is encrypted with the
// password.
//
// # Connections
//
// A replica has one port, which only speaks TLS 1.3. ALPN distinguishes replicas ("ostor-raft/1.N")
// from clients ("ostor-configuration/1"). Replicas and hosts of the cluster have certificates.
//
// A new host has no certificate, and does not know the cluster's authority either. It logs in with
// the password (SCRAM-SHA-256-PLUS): both sides prove that they know the password or its hash, and
// that they are the two ends of one TLS connection. So a man in the middle cannot use the login,
// and the login never sends the password itself. A host that mounts the store finds the authority
// there, and can log in by creating a file instead (proof.go).
//
// # Goroutines
//
// [Run] starts one goroutine that accepts connections, one for each connection, one that publishes
// the configuration, and one that takes care of the other replicas. It waits for all of them. Raft
// has its own goroutines, which end before Run returns.
package cfgd
