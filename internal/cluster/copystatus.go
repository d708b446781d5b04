package cluster

// The beginnings of AttrReplica that name servers read (gateway/FORMAT.md).
const (
	copyPending = "\x01\x01"
	copyFailed  = "\x01\x03"
)

// CopyPending reports whether a version with these attributes has the replication status PENDING.
func CopyPending(attrs []Attribute) bool { return hasCopyStatus(attrs, copyPending) }

// CopyFailed reports whether a version with these attributes has the replication status FAILED.
func CopyFailed(attrs []Attribute) bool { return hasCopyStatus(attrs, copyFailed) }

func hasCopyStatus(attrs []Attribute, status string) bool {
	v := GetAttribute(attrs, AttrReplica)
	return len(v) >= len(status) && string(v[:len(status)]) == status
}
