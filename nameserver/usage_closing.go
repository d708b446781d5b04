package nameserver

import (
	"sync"

	"ostor/internal/cluster"
)

// Some minutes after each hour, the history of usage asks what the buckets had at the end of that
// hour. That value is called a closing. A row of counters that has not changed since then still has
// it. For the other rows, the server remembers what they had before their first change in each
// hour. A restart or a move of slots loses this memory, and the server then estimates the closing.

const (
	closedHours = 2       // hours that are remembered: the current one, and the one before it
	maxClosings = 100_000 // the most rows of usage counters that are remembered for each hour
)

// closings remembers the values that the rows of counters had at the start of the current hour and
// of the previous one. It notes a row before the row's first change in an hour. No other lock is
// taken while mu is held.
type closings struct {
	mu    sync.Mutex
	hours [closedHours]closedRows
}

// closedRows has the values that rows of counters had before their first change in one hour.
type closedRows struct {
	before int64                      // the hour in which the rows changed, counted from 1970
	rows   map[string]cluster.Closing // by the store key of the row of counters
}

// note remembers the value of a row if this is its first change in the current hour. It is called
// before the row changes, and does no harm if the change then fails.
func (c *closings) note(key []byte, row *usageRow, now int64) {
	hour := now / hourMs
	if hour <= row.changed/hourMs {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	// c.hours is a ring with one element for each recent hour. Clear the element if it still
	// belongs to an earlier hour.
	h := &c.hours[hour%closedHours]
	if h.before != hour {
		*h = closedRows{before: hour, rows: map[string]cluster.Closing{}}
	}
	if len(h.rows) < maxClosings {
		h.rows[string(key)] = row.closing()
	}
}

// at returns what a row of counters had at the end of an hour. If that is not remembered, it
// returns an estimate from the current value. hour counts from 1970, and now is in milliseconds.
func (c *closings) at(key []byte, row *usageRow, hour, now int64) cluster.Closing {
	present := row.closing()
	// A row that has not changed since the requested hour still has its value from the end of that
	// hour.
	if present.Changed <= hour {
		return present
	}
	// The value at the end of a recent hour may be remembered. If it is not, the current value
	// serves as an estimate. If the row last changed in the hour after the wanted one, the row
	// still has the wanted hour's peak, and the estimate must not exceed that peak.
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

// find returns the remembered value that a row had at the end of an hour.
func (c *closings) find(key []byte, hour int64) (cluster.Closing, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range c.hours {
		h := &c.hours[i]
		// The remembered value was valid from the hour noted.Changed until the hour h.before began.
		if noted, ok := h.rows[string(key)]; ok && noted.Changed <= hour && hour < h.before {
			return noted, true
		}
	}
	return cluster.Closing{}, false
}

// closing returns the row's current totals as a cluster.Closing.
func (u *usageRow) closing() cluster.Closing {
	total := u.total()
	return cluster.Closing{Bytes: total.TotalBytes(), Objects: total.Objects, Changed: u.changed / hourMs}
}
