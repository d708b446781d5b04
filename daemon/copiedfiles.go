package daemon

import (
	"path/filepath"

	"golang.org/x/sys/unix"

	"ostor/discovery"
	"ostor/fsbackend/lease"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/internal/ops/loss"
)

// A copy of a running service has files from different moments. The copy can start, because each
// file is valid, but some names may have lost their bytes. To detect such copies, each service
// stores its file identity (discovery.FileIdentity), and each start compares the files with it.

// findFileIdentity returns the file identity that a service should have on record. changed is false
// if the stored identity is already right. Call it before the claim, because it reads whether the
// last owner has released the service.
func (e *Env) findFileIdentity(id cluster.ServiceID) (now discovery.FileIdentity, changed bool, err error) {
	var st unix.Stat_t
	if err := unix.Lstat(filepath.Join(e.Path, discovery.VolumeFile(id)), &st); err != nil {
		return now, false, err
	}

	// Compare the identity that the files have with the stored one.
	now = discovery.FileIdentity{Inode: st.Ino, Changed: st.Ctim.Nano()}
	stored, err := discovery.ReadFileIdentity(e.FS, id)
	switch {
	case fault.KindOf(err) == fault.NotFound:
		return now, true, nil
	case err != nil:
		return now, false, err
	case !now.IsCopyOf(stored):
		return stored, false, nil
	}

	// The files are a copy. It is complete if the service had stopped cleanly, and suspect
	// otherwise.
	status, err := lease.ReadStatus(e.FS, discovery.ServiceDir(id), lease.Status{})
	now.Suspect = stored.Suspect || !status.Released
	return now, true, err
}

// IsCopy reports whether the files of a service were copied, and have had no owner since.
func (e *Env) IsCopy(id cluster.ServiceID) bool {
	now, _, err := e.findFileIdentity(id)
	noted, readErr := discovery.ReadFileIdentity(e.FS, id)
	return err == nil && readErr == nil && now.IsCopyOf(noted)
}

// IsUnservedCopy reports whether the files of a service were copied while it ran, and have had no
// owner since.
func (e *Env) IsUnservedCopy(id cluster.ServiceID) bool {
	identity, changed, err := e.findFileIdentity(id)
	return err == nil && changed && identity.Suspect
}

// noteFileIdentity stores the file identity of a service that this process owns. o, changed and err
// are the results of findFileIdentity. If the files are a copy that needs a check, it warns, and
// adds a loss record for ostor status. It only logs errors, because the service does not depend on
// its file identity.
func (e *Env) noteFileIdentity(volume, id cluster.ServiceID, o discovery.FileIdentity, changed bool, err error) {
	if err == nil && changed {
		err = discovery.PublishFileIdentity(e.FS, id, e.Host.ID, o)
	}
	if err != nil {
		e.Log.Warn("cannot check whether the files are a copy", logkey.Service, id.String(), logkey.Error, err)
	}
	if !o.Suspect {
		return
	}
	e.Log.Warn("the files of this service are a copy, perhaps made while it ran: objects may be unreadable; "+
		"stop ostor and run ostor fsck", logkey.Service, id.String())
	if err := lossDirOf(e.FS, volume).Add(loss.Record{Kind: loss.Copied, Service: volume}); err != nil {
		e.Log.Warn("cannot mark the store as a copy, so the status does not report it until the next start",
			logkey.Service, id.String(), logkey.Error, err)
	}
}

// TrustCopies clears the warnings about copied files of a volume. Call it after a check that found
// no problem.
func (e *Env) TrustCopies(v discovery.Volume) error {
	for _, id := range append(v.Objects(), v.Names...) {
		o, err := discovery.ReadFileIdentity(e.FS, id)
		if err != nil && fault.KindOf(err) != fault.NotFound {
			return err
		}
		if o.Suspect {
			o.Suspect = false
			if err := discovery.PublishFileIdentity(e.FS, id, e.Host.ID, o); err != nil {
				return err
			}
		}
	}
	return lossDirOf(e.FS, v.ID).Remove(loss.Record{Kind: loss.Copied, Service: v.ID})
}
