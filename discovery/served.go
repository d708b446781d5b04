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

// CheckService checks that a service may start, and returns its past. It returns the errors of
// CheckFiles. While a restore of the volume is unfinished, it returns the past together with
// fault.Precondition. Call CheckRestored again once the process owns the service, because a restore
// could have begun in between.
func CheckService(fsys fsbackend.FS, id cluster.ServiceID) (ServiceHistory, error) {
	p, err := CheckFiles(fsys, id)
	if p.Volume == 0 {
		return p, err
	}
	return p, cmp.Or(CheckRestored(fsys, p.Volume), err)
}

// CheckFiles checks the directory of a service against its past, and returns that past. It returns
// fault.NotFound when no volume has this service. If the directory cannot be the one from which the
// service has served, CheckFiles returns the past together with fault.Precondition. That error
// names the remedy.
func CheckFiles(fsys fsbackend.FS, id cluster.ServiceID) (ServiceHistory, error) {
	v, err := VolumeOf(fsys, id)
	noVolumeFile := errors.Is(err, fault.NotFound)
	if noVolumeFile {
		v, err = volumeWith(fsys, id)
	}
	if err != nil {
		return ServiceHistory{}, err
	}
	p, err := readPast(fsys, v, id)
	if err != nil {
		return p, err
	}
	left, err := HasLeft(fsys, v, id)
	if err != nil {
		return p, err
	}
	if left {
		return p, fault.New(fault.Precondition, "service %s was removed from volume %s", id, v)
	}
	if noVolumeFile {
		return p, lostError(id, "its file \"volume\" is missing")
	}
	if p.Generation == 0 {
		return p, nil
	}
	newest, err := highestClaim(fsys, ServiceDir(id))
	switch {
	case errors.Is(err, fault.NotFound):
		return p, lostError(id, fmt.Sprintf("it has served in generation %d, and no generation is there", p.Generation))
	case err == nil && newest < p.Generation: // the highest claim is never removed
		return p, lostError(id, fmt.Sprintf("it has served in generation %d, and the newest one there is %d",
			p.Generation, newest))
	}
	return p, err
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

func lostError(id cluster.ServiceID, what string) error {
	evidence := fmt.Sprintf("%s is not the directory that service %s served from: %s", ServiceDir(id), id, what)
	return fault.Wrap(fault.Precondition, &LostFilesError{Service: id, Evidence: evidence}, "")
}

// readPast returns the past of a service from the names in the volume's directory.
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
// the service answers a request. From then on, programs of 0.1.0 refuse the volume.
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
	announce(fsys, change{v, 1}) // so that the agents list the services again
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
