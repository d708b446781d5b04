package nameserver

import (
	"sync"

	"ostor/internal/cluster"
)

// The history of usage asks some minutes after an hour what the buckets had at its end. A row of
// counters that has not changed since then says that itself. For the other rows, the server
// remembers what they had before their first change in each hour. A restart or a move of slots
// loses this memory, and then the server estimates.

const (
	closedHours = 2       // the present hour, and the one before it
	maxClosings = 100_000 // rows in each hour
)

// closings has what rows of counters had before their first change in the last hours. No other lock
// is taken while mu is held.
type closings struct {
	mu    sync.Mutex
	hours [closedHours]closedRows
}

type closedRows struct {
	before int64                      // the hour of the first change
	rows   map[string]cluster.Closing // by the key of the row
}

// note is called before a row changes. It does no harm if the change then fails.
func (c *closings) note(key []byte, row *usageRow, now int64) {
	hour := now / hourMs
	if hour <= row.changed/hourMs {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	h := &c.hours[hour%closedHours]
	if h.before != hour {
		*h = closedRows{before: hour, rows: map[string]cluster.Closing{}}
	}
	if len(h.rows) < maxClosings {
		h.rows[string(key)] = row.closing()
	}
}

// at returns what a row had at the end of an hour.
func (c *closings) at(key []byte, row *usageRow, hour, now int64) cluster.Closing {
	present := row.closing()
	if present.Changed <= hour {
		return present
	}
	if now/hourMs <= hour+closedHours {
		if noted, ok := c.find(key, hour); ok {
			return noted
		}
		if present.Changed == hour+1 {
			present = present.AtMost(int64(row.last.peak))
		}
	}
	present.Changed = hour
	return present
}

func (c *closings) find(key []byte, hour int64) (cluster.Closing, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range c.hours {
		h := &c.hours[i]
		if noted, ok := h.rows[string(key)]; ok && noted.Changed <= hour && hour < h.before {
			return noted, true
		}
	}
	return cluster.Closing{}, false
}

// closing returns what the row has now.
func (u *usageRow) closing() cluster.Closing {
	total := u.total()
	return cluster.Closing{Bytes: total.TotalBytes(), Objects: total.Objects, Changed: u.changed / hourMs}
}
