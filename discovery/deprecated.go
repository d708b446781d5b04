package discovery

import (
	"ostor/fsbackend"
	"ostor/internal/cluster"
)

// These names are in the API of a release, so other programs may use them. ostor itself uses only
// DamagePlace: released structs embed that type, and the name of their field must not change.

// Outlook is the former name of [Connectivity].
//
// Deprecated: Use [Connectivity].
type Outlook = Connectivity

// LookoutOptions is the former name of [ConnectivityOptions].
//
// Deprecated: Use [ConnectivityOptions].
type LookoutOptions = ConnectivityOptions

// Witness is the former name of [PeerConn].
//
// Deprecated: Use [PeerConn].
type Witness = PeerConn

// Outlook is the former name of [Topology.Connectivity].
//
// Deprecated: Use [Topology.Connectivity].
func (t *Topology) Outlook() Connectivity { return t.Connectivity() }

// KeepLookout is the former name of [Topology.MonitorConnectivity].
//
// Deprecated: Use [Topology.MonitorConnectivity].
func (t *Topology) KeepLookout(opts ConnectivityOptions) { t.MonitorConnectivity(opts) }

// BackupMaker is the former name of [BackupRunner].
//
// Deprecated: Use [BackupRunner].
type BackupMaker = BackupRunner

// DamagePlace is the former name of [DamageLocation].
//
// Deprecated: Use [DamageLocation].
type DamagePlace = DamageLocation

// Origin is the former name of [FileIdentity].
//
// Deprecated: Use [FileIdentity].
type Origin = FileIdentity

// PublishOrigin is the former name of [PublishFileIdentity].
//
// Deprecated: Use [PublishFileIdentity].
func PublishOrigin(fsys fsbackend.FS, id cluster.ServiceID, host cluster.HostID, f FileIdentity) error {
	return PublishFileIdentity(fsys, id, host, f)
}

// ReadOrigin is the former name of [ReadFileIdentity].
//
// Deprecated: Use [ReadFileIdentity].
func ReadOrigin(fsys fsbackend.FS, id cluster.ServiceID) (FileIdentity, error) {
	return ReadFileIdentity(fsys, id)
}

// DecodeOrigin is the former name of [DecodeFileIdentity].
//
// Deprecated: Use [DecodeFileIdentity].
func DecodeOrigin(b []byte) (FileIdentity, error) { return DecodeFileIdentity(b) }

// SettingMaxMembers is the former name of [SettingMaxUsers].
//
// Deprecated: Use [SettingMaxUsers].
const SettingMaxMembers = SettingMaxUsers

// Sign is the former name of [SignOfLife].
//
// Deprecated: Use [SignOfLife].
type Sign = SignOfLife

// Past is the former name of [ServiceHistory].
//
// Deprecated: Use [ServiceHistory].
type Past = ServiceHistory

// TaskLook is the former name of [TaskCheck].
//
// Deprecated: Use [TaskCheck].
const TaskLook = TaskCheck
