package lease

import (
	"time"

	"ostor/fsbackend"
)

// ReleasedAt returns when a generation of the service in dir was released, by the clock of its
// host. It returns the zero time if there is no such release. The time is for people and for ostor
// status: ownership never depends on it.
func ReleasedAt(fsys fsbackend.FS, dir string, generation uint64) time.Time {
	o := Options{FS: fsys, Dir: dir}
	release, err := readRecord(fsys, o.releaseName(generation), kindRelease, serviceID(dir), generation)
	if err != nil {
		return time.Time{}
	}
	return release.wall
}
