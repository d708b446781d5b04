package ctl

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"ostor/backups"
	"ostor/daemon"
	"ostor/discovery"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// volumeOfService returns the descriptor of the volume of a service whose files may be lost.
func volumeOfService(e *daemon.Env, id cluster.ServiceID) (discovery.Volume, error) {
	past, err := discovery.CheckFiles(e.FS, id)
	if past.Volume == 0 {
		return discovery.Volume{}, err
	}
	return discovery.LoadVolume(e.FS, past.Volume)
}

// movedSince returns a line about the names that a restore has taken from other name servers.
func movedSince(s *backups.State) string {
	n := 0
	for i := range s.Moved.From {
		n += s.Moved.From[i].Slots.Len()
	}
	if n == 0 {
		return ""
	}
	return fmt.Sprintf("%d of %d slots have moved to this name server since. Their names come from the backups of "+
		"the name servers that had them\n", n, discovery.Slots)
}

// checkRestoredSlots returns an error for each restored name server that lacks slots which the slot
// table gives it.
func checkRestoredSlots(e *daemon.Env, lacks map[cluster.ServiceID]cluster.SlotSet) error {
	var errs []error
	for _, id := range slices.Sorted(maps.Keys(lacks)) {
		v, err := volumeOfService(e, id)
		if err != nil {
			return err
		}
		missing, listed := lacks[id], v.KeySlotsOf(id)
		if missing.KeepAll(&listed); !missing.Empty() {
			errs = append(errs, fault.New(fault.Precondition, "name server %s is restored, but names of %d of its "+
				"slots are missing: they were moving, or at another name server, at the time of its backup. Restore "+
				"the other name servers too and run ostor-ctl fsck --rebuild, or use --backup-dir and another --at",
				id, missing.Len()))
		}
	}
	return errors.Join(errs...)
}
