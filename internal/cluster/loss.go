package cluster

// LossRecorder is a Topology that shows lost objects in the status of its volume.
type LossRecorder interface {
	// RecordLoss is called when a name refers to an object that cannot be read. It ignores causes
	// other than fault.NotFound and fault.Corrupt. It returns within about a second.
	RecordLoss(l Link, cause error)
}
