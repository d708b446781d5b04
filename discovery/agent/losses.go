package agent

import (
	"fmt"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/ops/loss"
)

const rebuildCommand = "ostor ctl fsck --rebuild DIR"

// checkLosses adds the problems that the marks of a volume show. Marks end only when somebody asks
// the servers, so callers of ReadHealth do that first (loss.Marks.Recheck).
func (h *Health) checkLosses(fsys fsbackend.FS, volume cluster.ServiceID) {
	marks, err := loss.In(fsys, discovery.VolumeDir(volume)).List()
	if err != nil {
		h.add(false, fmt.Sprintf("volume %s: %v", volume, err), "check the mount, and who owns the directory")
	}
	services := map[loss.Kind][]cluster.ServiceID{}
	for _, m := range marks {
		services[m.Kind] = append(services[m.Kind], m.Service)
	}
	if len(marks) > 0 {
		h.explained["garbage"], h.explained["orphans"] = true, true
	}
	const replace = "Upload these objects again, or delete them"
	rebuild := h.supervisor.whileStopped(rebuildCommand) + ". It recovers what it can, and lists the rest. " +
		replace + ", unless ostor ctl fsck --repair finds them in a backup"
	if ids := services[loss.Incomplete]; len(ids) > 0 {
		h.add(true, fmt.Sprintf("contents are lost on %s: reads get 410", plural(ids, "object server")), rebuild)
	}
	if n := len(services[loss.Missing]); n > 0 {
		h.add(true, contentOf(n, volume)+" is lost: reads get 410", rebuild)
	}
	if n := len(services[loss.Damaged]); n > 0 {
		h.add(true, contentOf(n, volume)+" is damaged: reads fail",
			"the log names them, and so does ostor ctl fsck --payloads while ostor is stopped. "+replace)
	}
	if ids := services[loss.Restored]; len(ids) > 0 {
		h.add(false, fmt.Sprintf("the names of %s are of an earlier time, and may have lost their contents",
			plural(ids, "name server")),
			h.supervisor.whileStopped(rebuildCommand)+". Until then, objects without a name are not freed")
	}
	if ids := services[loss.Unconfirmed]; len(ids) > 0 {
		h.add(false, fmt.Sprintf("the names of %s are not confirmed, so the space of deleted objects is not freed",
			plural(ids, "name server")), "when nobody misses an object, run ostor ctl confirm-names DIR")
	}
}

func contentOf(objects int, volume cluster.ServiceID) string {
	if objects == 1 {
		return fmt.Sprintf("the content of at least 1 object of volume %s", volume)
	}
	return fmt.Sprintf("the content of at least %d objects of volume %s", objects, volume)
}
