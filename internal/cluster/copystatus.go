package cluster

// The value of AttrReplica begins with a format byte and a replication status (gateway/FORMAT.md).
// Name servers must recognise these three beginnings.
const (
	copyPending = "\x01\x01"
	copyFailed  = "\x01\x03"
	copyReplica = "\x01\x04"
)

// CopyPending reports whether a version with these attributes has the replication status PENDING.
// A status in the format of a newer ostor counts as PENDING too, so that lifecycle rules keep the
// version.
func CopyPending(attrs []Attribute) bool {
	v := GetAttribute(attrs, AttrReplica)
	newerFormat := len(v) > 0 && v[0] > copyPending[0] // the first byte is the format
	return newerFormat || hasCopyStatus(attrs, copyPending)
}

// CopyFailed reports whether a version with these attributes has the replication status FAILED.
func CopyFailed(attrs []Attribute) bool { return hasCopyStatus(attrs, copyFailed) }

// IsReplica reports whether a version with these attributes has the replication status REPLICA.
func IsReplica(attrs []Attribute) bool { return hasCopyStatus(attrs, copyReplica) }

// hasCopyStatus reports whether the attribute AttrReplica begins with the bytes of status.
func hasCopyStatus(attrs []Attribute, status string) bool {
	v := GetAttribute(attrs, AttrReplica)
	return len(v) >= len(status) && string(v[:len(status)]) == status
}
