package agent

import (
	"time"

	"ostor/discovery"
	"ostor/fsbackend"
)

// checkRepairs adds where damage was found. A repair is no problem: clients have all their data,
// and nothing in the store is left to do. What stays damaged is a problem of checkLosses.
func (h *Health) checkRepairs(fsys fsbackend.FS, now time.Time) {
	r, err := discovery.ReadRepairs(fsys, 0, now)
	if err != nil {
		h.add(false, err.Error(), unreadableAdvice)
	} else if len(r.Files)+len(r.Unrepaired) > 0 {
		h.Repairs = &r
	}
}
