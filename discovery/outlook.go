package discovery

import "sync/atomic"

// Outlook says whether it is worth waiting for a service that does not answer.
type Outlook uint8

// The outlooks.
const (
	// Connected is the usual one: this process will find the service when it is back.
	Connected Outlook = iota
	// Stalled says that the file system stands still on all hosts.
	Stalled
	// CutOff says that this host has lost the mount or the network. Others can do better.
	CutOff
)

// lookout finds the outlook.
type lookout struct{ now atomic.Uint32 }

// Outlook returns the present outlook. It is cheap.
func (t *Topology) Outlook() Outlook { return Outlook(t.lookout.now.Load()) }
