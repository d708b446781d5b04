// Package ops groups the changes and repairs of a cluster that an operator asks for, or that ostor
// starts by itself. Their flags and output are in cmd/internal/ctl, and backups in internal/backup.
//
//   - maintain moves slots, adds and removes servers and volumes, and replaces the cluster key.
//   - repair runs fsck, and empties or restores the trash.
//   - clusterkey has the files of the cluster key.
//   - keyservice opens and watches the key management service.
//   - damage records what scrubs and repairs find.
//   - relocate moves the bytes of an object to another object server.
//   - move copies a store to another directory while clients work.
//   - restart restarts the agents, one host after the other.
//   - trade decides when two hosts exchange object servers.
//   - loss records which contents are lost.
//   - contact finds lost hosts over the network, and fence cuts them off.
package ops
