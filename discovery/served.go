package discovery

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// servedDir holds an empty file served/<service>.<generation> for each service of the volume. The
// file says which generation of the service has served last, and is made before that generation
// answers.
//
// servedDir lies outside of the service's own directory. So a start notices when that directory is
// not mounted, or was restored only in part or from an older copy. Without this check a name server
// would start without names, and all its objects would look like orphans.
const servedDir = "served"

// ServiceHistory is what a volume has recorded about the history of one of its services.
type ServiceHistory struct {
	Volume     cluster.ServiceID
	Generation cluster.Generation // the last generation that has served; 0 if none has
}

// CheckService checks that a service may start, and returns its history. It returns the errors of
// CheckFiles. While a restore of the volume is unfinished, it returns the history together with the
// error of CheckRestored. Call CheckRestored again once the process owns the service, because a
// restore could have begun in between.
func CheckService(fsys fsbackend.FS, id cluster.ServiceID) (ServiceHistory, error) {
	history, err := CheckFiles(fsys, id)
	if history.Volume == 0 { // CheckFiles has not found the volume
		return history, err
	}
	return history, cmp.Or(CheckRestored(fsys, history.Volume), err)
}

// CheckFiles checks the directory of a service against the history that its volume has recorded,
// and returns that history. It returns fault.NotFound when no volume has this service. If the
// directory cannot be the one from which the service has served, CheckFiles returns the history
// together with fault.Precondition. That error names the remedy.
func CheckFiles(fsys fsbackend.FS, id cluster.ServiceID) (ServiceHistory, error) {
	// The file "volume" in the service's directory names the volume. If that file is missing,
	// search all volumes for the service.
	volume, err := VolumeOf(fsys, id)
	noVolumeFile := errors.Is(err, fault.NotFound)
	if noVolumeFile {
		volume, err = volumeWith(fsys, id)
	}
	if err != nil {
		return ServiceHistory{}, err
	}

	history, err := readPast(fsys, volume, id)
	if err != nil {
		return history, err
	}
	left, err := HasLeft(fsys, volume, id)
	if err != nil {
		return history, err
	}
	if left {
		return history, fault.New(fault.Precondition, "service %s was removed from volume %s", id, volume)
	}
	if noVolumeFile {
		return history, lostError(id, "its file \"volume\" is missing")
	}

	// A service that has served must still have the claim of that generation, or a later one. ostor
	// never removes the highest claim.
	if history.Generation == 0 {
		return history, nil
	}
	newest, err := highestClaim(fsys, ServiceDir(id))
	switch {
	case errors.Is(err, fault.NotFound):
		return history, lostError(id, fmt.Sprintf("it has served in generation %d, and no generation is there",
			history.Generation))
	case err == nil && newest < history.Generation:
		return history, lostError(id, fmt.Sprintf("it has served in generation %d, and the newest one there is %d",
			history.Generation, newest))
	}
	return history, err
}

// LostFilesError says that the directory of a service is not the one that it has served from.
type LostFilesError struct {
	Service  cluster.ServiceID
	Evidence string
}

func (e *LostFilesError) Error() string {
	return fmt.Sprintf("%s. Is it not mounted, or was it restored only in part, or from an older copy? Mount or "+
		"restore all of it. If the missing files are lost for ever, let the service start without them: "+
		"ostor ctl accept-loss DIR --service %s", e.Evidence, e.Service)
}

// lostError returns a LostFilesError for a service, with the kind fault.Precondition. what says how
// the loss was noticed.
func lostError(id cluster.ServiceID, what string) error {
	evidence := fmt.Sprintf("%s is not the directory that service %s served from: %s", ServiceDir(id), id, what)
	return fault.Wrap(fault.Precondition, &LostFilesError{Service: id, Evidence: evidence}, "")
}

// readPast returns the history of a service, from the file names in the volume's servedDir.
func readPast(fsys fsbackend.FS, volume, id cluster.ServiceID) (ServiceHistory, error) {
	p := ServiceHistory{Volume: volume}
	names, err := fsbackend.ListIfExists(fsys, VolumeDir(volume)+"/"+servedDir)
	if err != nil {
		return p, fmt.Errorf("discovery: past of service %s: %w", id, err)
	}
	_, last := numbersOf(names, id)
	p.Generation = cluster.Generation(last)
	return p, nil
}

// newestServed returns the newest generation of each service that has served. It costs one listing,
// however many services there are.
func newestServed(fsys fsbackend.FS, volume cluster.ServiceID) (map[cluster.ServiceID]cluster.Generation, error) {
	names, err := fsbackend.ListIfExists(fsys, VolumeDir(volume)+"/"+servedDir)
	if err != nil {
		return nil, fmt.Errorf("discovery: services of volume %s that have served: %w", volume, err)
	}
	newest := make(map[cluster.ServiceID]cluster.Generation, len(names))
	for _, n := range names {
		if id, g, ok := parseNumbered(n); ok {
			newest[id] = max(newest[id], cluster.Generation(g))
		}
	}
	return newest, nil
}

// PublishServed records in the volume that generation g of a service serves. It must return before
// the service answers a request. From then on, ostor 0.1.0 refuses the volume.
func PublishServed(fsys fsbackend.FS, volume, id cluster.ServiceID, g cluster.Generation) error {
	if err := fence(fsys, volume); err != nil {
		return err
	}
	dir := VolumeDir(volume) + "/" + servedDir
	name := dir + "/" + numberedName(id, uint64(g))
	if err := createWithDir(fsys, dir, name, nil); err != nil {
		return fmt.Errorf("discovery: record that service %s serves: %w", id, withKind(err))
	}
	// Remove the records of older generations. After an error, the next generation does that.
	names, _ := fsys.List(dir)
	all, _ := numbersOf(names, id)
	for _, n := range all {
		if n < uint64(g) {
			_ = fsys.Remove(dir + "/" + numberedName(id, n))
		}
	}
	return nil
}

// RestoreService makes the directory of a service and its volume file when they are missing. Call
// it after the other files of the directory were restored or given up.
func RestoreService(fsys fsbackend.FS, id cluster.ServiceID) error {
	v, err := volumeWith(fsys, id)
	if err != nil {
		return err
	}
	if err := makeDir(fsys, ServiceDir(id)); err != nil {
		return fmt.Errorf("discovery: restore service %s: %w", id, err)
	}
	err = createFile(fsys, ServiceDir(id)+"/"+volumeName, []byte(v.String()+"\n"))
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("discovery: restore service %s: %w", id, err)
	}
	// Make the agents list the services again.
	announceVolume(fsys, v)
	return nil
}

// volumeWith returns the volume whose descriptor lists a service.
func volumeWith(fsys fsbackend.FS, id cluster.ServiceID) (cluster.ServiceID, error) {
	all, err := Volumes(fsys)
	if err != nil {
		return 0, err
	}
	for _, v := range all {
		d, err := LoadVolume(fsys, v)
		if err != nil {
			return 0, err
		}
		if slices.Contains(d.Names, id) || slices.Contains(d.Objects(), id) {
			return v, nil
		}
	}
	return 0, fault.New(fault.NotFound, "no volume has a service %s", id)
}
