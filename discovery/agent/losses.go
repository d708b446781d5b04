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
		h.add(false, fmt.Sprintf("volume %s: %v", volume, err), unreadableAdvice)
	}
	services := map[loss.Kind][]cluster.ServiceID{}
	for _, m := range marks {
		services[m.Kind] = append(services[m.Kind], m.Service)
	}
	copied := services[loss.Copied]
	if len(marks) > len(copied) { // a copy alone does not keep space from being freed
		h.explained["garbage"], h.explained["orphans"] = true, true
	}
	const replace = "Upload these objects again, or delete them"
	rebuild := h.supervisor.whileStopped(rebuildCommand) + ". fsck recovers what it can, and lists the objects that " +
		"stay lost. " + replace + ". If you have a backup, first try to take their contents from it with " +
		"ostor ctl fsck --repair DIR"
	if ids := services[loss.Incomplete]; len(ids) > 0 {
		h.add(true, fmt.Sprintf("contents are lost on %s: reads get 410 (Gone)", plural(ids, "object server")), rebuild)
	}
	if n := len(services[loss.Missing]); n > 0 {
		h.add(true, contentOf(n, volume)+" is lost: reads get 410 (Gone)", rebuild)
	}
	if n := len(services[loss.Damaged]); n > 0 {
		h.add(true, contentOf(n, volume)+" is damaged: reads fail",
			"find the names of the damaged objects in the log, or run ostor ctl fsck --payloads DIR. "+replace)
	}
	if len(copied) > 0 {
		h.add(false, fmt.Sprintf("the files of volume %s are a copy, perhaps made while ostor ran, so some objects "+
			"may have no contents", volume),
			h.supervisor.whileStopped(rebuildCommand)+". This warning ends when fsck finds no problem")
	}
	if ids := services[loss.Restored]; len(ids) > 0 {
		h.add(false, fmt.Sprintf("the object names on %s were restored from an earlier time, so some of them may "+
			"have no contents", plural(ids, "name server")),
			h.supervisor.whileStopped(rebuildCommand)+". Until then, ostor does not free the space of contents that "+
				"have no name")
	}
	if ids := services[loss.Unconfirmed]; len(ids) > 0 {
		h.add(false, fmt.Sprintf("the object names on %s are not confirmed to be complete, so the space of deleted "+
			"objects is not freed",
			plural(ids, "name server")), "check that no object is missing from your buckets. Then run "+
			"ostor ctl confirm-names DIR")
	}
}

func contentOf(objects int, volume cluster.ServiceID) string {
	if objects == 1 {
		return fmt.Sprintf("the content of at least 1 object of volume %s", volume)
	}
	return fmt.Sprintf("the content of at least %d objects of volume %s", objects, volume)
}
