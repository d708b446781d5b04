package agent

import (
	"ostor/discovery"
	"ostor/fsbackend"
)

// checkRescued adds the start files that a process has found damaged.
func (h *Health) checkRescued(fsys fsbackend.FS) {
	damaged, err := discovery.RescuedFiles(fsys)
	if err != nil {
		h.add(false, err.Error(), unreadableAdvice)
	}
	for _, r := range damaged {
		h.add(false, r.String(), "ostor has saved the right content. To put it back, run "+
			discovery.RestoreFilesCommand+". No restart is needed. Then check the disk")
	}
}
