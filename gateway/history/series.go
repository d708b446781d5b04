package history

import (
	"encoding/binary"
	"maps"
	"slices"
	"time"

	"ostor/internal/base/checksum"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// How long points are kept, in hours.
const (
	hourlyFor = 14 * 24 // Points that are older than hourlyFor are merged into one for each day.
	// Of the points that are older than keptFor, only the last known size is kept.
	keptFor = 400 * 24
)

// Point is what a bucket, a user or the volume had at the end of an hour, and its traffic since the
// point before.
type Point struct {
	Hour           int64 // hours since the start of 1970, UTC
	Bytes, Objects int64
	Traffic
}

// Traffic counts requests, and bytes of their bodies and of the replies.
type Traffic struct{ Requests, In, Out int64 }

// Add adds other traffic.
func (t *Traffic) Add(o Traffic) {
	t.Requests += o.Requests
	t.In += o.In
	t.Out += o.Out
}

// Series is the history of a bucket, a user or the volume. Hours in which nothing has changed have
// no point: the sizes were the same as at the point before, and there was no traffic.
type Series struct {
	// Bucket and Owner identify a bucket and its owner. They are 0 for other subjects.
	Bucket cluster.BucketID
	Owner  cluster.UserID
	Points []Point // ascending by Hour
}

// last returns the newest point, or an empty one.
func (s *Series) last() Point {
	if len(s.Points) == 0 {
		return Point{}
	}
	return s.Points[len(s.Points)-1]
}

// hourly is the traffic of a subject by hour.
type hourly map[int64]Traffic

// record adds points up to the given hour, each with the traffic of its own hour. The parameters
// "bytes" and "objects" are the sizes at the end of the given hour. It reports whether that has
// changed anything. It is idempotent, because it adds no traffic to an hour that has a point.
func (s *Series) record(hour, bytes, objects int64, traffic hourly) (changed bool) {
	// Earlier hours with traffic get points with the old sizes.
	before := s.last()
	for _, h := range slices.Sorted(maps.Keys(traffic)) {
		if h > before.Hour && h < hour {
			s.Points = append(s.Points, Point{h, before.Bytes, before.Objects, traffic[h]})
			changed = true
		}
	}
	// The given hour gets a point only if the sizes have changed, or if it had traffic.
	p := Point{hour, bytes, objects, traffic[hour]}
	same := bytes == before.Bytes && objects == before.Objects
	switch {
	case before.Hour >= hour: // the hour is recorded already, so only its sizes may be corrected
		if same {
			return false
		}
		at := &s.Points[len(s.Points)-1]
		at.Bytes = bytes
		at.Objects = objects
	case same && p.Traffic == (Traffic{}):
		return changed
	default:
		s.Points = append(s.Points, p)
	}
	s.condense(hour)
	return true
}

// size is the bytes and objects of a subject, or a change of them.
type size struct{ bytes, objects int64 }

func (s size) plus(o size) size  { return size{s.bytes + o.bytes, s.objects + o.objects} }
func (s size) minus(o size) size { return size{s.bytes - o.bytes, s.objects - o.objects} }

func (p Point) size() size { return size{p.Bytes, p.Objects} }

// recordHours is like record, but for all hours since the last pass. The parameter "last" is the
// last of these hours, "end" is the size at the end of that hour, and growth says by how much the
// size has changed in each hour.
func (s *Series) recordHours(last int64, end size, growth map[int64]size, traffic hourly) (changed bool) {
	// Work back to the size before all growth, and then go forward hour by hour.
	at := end
	for _, g := range growth {
		at = at.minus(g)
	}
	for _, hour := range slices.Sorted(maps.Keys(growth)) {
		at = at.plus(growth[hour])
		// Skip the hours that have a point already, and the last hour, which is recorded below.
		if hour <= s.last().Hour || hour >= last {
			continue
		}
		if s.record(hour, max(0, at.bytes), max(0, at.objects), traffic) {
			changed = true
		}
	}
	return s.record(last, max(0, end.bytes), max(0, end.objects), traffic) || changed
}

// condense merges the points of each day that is older than hourlyFor. Of the points that are older
// than keptFor, it keeps only the last one. The parameter "now" is the present hour, counted from
// 1970.
func (s *Series) condense(now int64) {
	out := s.Points[:0]
	for _, p := range s.Points {
		if p.Hour/24 < (now-hourlyFor)/24 {
			// Move the point to the last hour of its day, so that it is merged with the day's other
			// points.
			p.Hour = p.Hour/24*24 + 23
		}
		isExpired := p.Hour <= now-keptFor
		if n := len(out); n > 0 && (isExpired || out[n-1].Hour >= p.Hour) { // p replaces the previous point
			if !isExpired {
				p.Traffic.Add(out[n-1].Traffic)
			}
			out = out[:n-1]
		}
		out = append(out, p)
	}
	s.Points = out
}

// Sample is the usage in an hour or a day.
type Sample struct {
	Begin time.Time
	Point
}

// Samples returns the usage in each hour or day between two times. step is time.Hour or 24 hours.
// The parameter "until" is the last recorded hour. There are no samples after it, and none before
// the first point.
func (s *Series) Samples(from, to time.Time, step time.Duration, until int64) (all []Sample) {
	if len(s.Points) == 0 {
		return nil
	}
	stepHours := int64(step / time.Hour)

	// begin and end are hours since 1970. begin is rounded down to a whole step.
	begin := max(from.Unix()/3600, s.Points[0].Hour) / stepHours * stepHours
	end := min((to.Unix()+3599)/3600, until+1)

	// A sample has the sizes of the last point so far, and the traffic of the points in its step.
	var sample Point
	next := 0
	for ; begin < end; begin += stepHours {
		sample.Hour = begin + stepHours - 1
		sample.Traffic = Traffic{}
		for ; next < len(s.Points) && s.Points[next].Hour < begin+stepHours; next++ {
			p := &s.Points[next]
			sample.Bytes = p.Bytes
			sample.Objects = p.Objects
			if p.Hour >= begin {
				sample.Add(p.Traffic)
			}
		}
		all = append(all, Sample{time.Unix(begin*3600, 0).UTC(), sample})
	}
	return all
}

const formatVersion = 1

// fields returns pointers to the fields of a point, in their stored order. The sizes are stored as
// differences to the point before, and the counts as they are.
func (p *Point) fields() (sizes [2]*int64, counts [3]*int64) {
	return [...]*int64{&p.Bytes, &p.Objects}, [...]*int64{&p.Requests, &p.In, &p.Out}
}

// encode returns the value of the record (FORMAT.md).
func (s *Series) encode() []byte {
	b := append(make([]byte, 0, 32+12*len(s.Points)), formatVersion)
	b = binary.LittleEndian.AppendUint64(b, uint64(s.Bucket))
	b = binary.LittleEndian.AppendUint64(b, uint64(s.Owner))
	var before Point
	for _, p := range s.Points {
		b = binary.AppendUvarint(b, uint64(p.Hour-before.Hour))
		sizes, counts := p.fields()
		old, _ := before.fields()
		for i := range sizes {
			b = binary.AppendVarint(b, *sizes[i]-*old[i])
		}
		for _, n := range counts {
			b = binary.AppendUvarint(b, uint64(*n))
		}
		before = p
	}
	return binary.LittleEndian.AppendUint32(b, checksum.CRC32C(b))
}

// The head of an encoded series has the version, the bucket and the owner. Its tail is the
// checksum.
const headBytes, tailBytes = 1 + 8 + 8, 4

// decode reads the output of encode.
func decode(b []byte) (s Series, err error) {
	damaged := fault.New(fault.Corrupt, "history: a record is damaged")
	end := len(b) - tailBytes
	if end < headBytes || binary.LittleEndian.Uint32(b[end:]) != checksum.CRC32C(b[:end]) {
		return s, damaged
	}
	if b[0] != formatVersion {
		return s, fault.UnknownVersion("history: a record", b[0])
	}
	// The format version is followed by two ids of 8 bytes each.
	s.Bucket = cluster.BucketID(binary.LittleEndian.Uint64(b[1:]))
	s.Owner = cluster.UserID(binary.LittleEndian.Uint64(b[9:]))

	// Each point has its hour and its sizes as differences to the point before, and then its
	// traffic.
	var p Point
	for b = b[headBytes:end]; len(b) > 0; {
		bad := false
		// unsigned takes the next unsigned varint off b. It sets the variable "bad" if that number
		// is malformed or too large.
		unsigned := func() int64 {
			v, n := binary.Uvarint(b)
			bad = bad || n <= 0 || int64(v) < 0
			b = b[max(n, 0):]
			return int64(v)
		}
		hoursLater := unsigned()
		bad = bad || hoursLater == 0
		p.Hour += hoursLater
		sizes, counts := p.fields()
		for _, x := range sizes {
			v, n := binary.Varint(b)
			b = b[max(n, 0):]
			*x += v
			bad = bad || n <= 0 || *x < 0
		}
		for _, x := range counts {
			*x = unsigned()
		}
		if bad || p.Hour < 0 {
			return Series{}, damaged
		}
		s.Points = append(s.Points, p)
	}
	return s, nil
}

// FullAt estimates when the free bytes of a storage will be used up, and by how many bytes its use
// grows each day. It takes the median growth rate between all pairs of samples of the last 28 days,
// so that a day on which much was stored or deleted hardly counts. There is no estimate when less
// than two days are known, when the used bytes have grown in less than three quarters of the pairs,
// or when the free bytes would last for more than ten years.
func (s *Series) FullAt(now time.Time, free int64) (full time.Time, perDay int64, found bool) {
	const every, days = 6, 28 // a sample every 6 hours, for 28 days
	// Get hourly samples up to the last hour that has ended, and compare every sixth sample with
	// each later sixth one.
	all := s.Samples(now.Add(-days*24*time.Hour), now, time.Hour, now.Unix()/3600-1)
	var rates []float64 // bytes an hour
	grown := 0
	for i := 0; i < len(all); i += every {
		for j := i + every; j < len(all); j += every {
			rate := float64(all[j].Bytes-all[i].Bytes) / float64(j-i)
			rates = append(rates, rate)
			if rate > 0 {
				grown++
			}
		}
	}
	// Require the 48 hourly samples of two days, and growth in three quarters of the pairs.
	if len(all) < 48 || 4*grown < 3*len(rates) {
		return full, 0, false
	}
	slices.Sort(rates)
	rate := rates[len(rates)/2]
	hours := float64(free) / rate
	if hours > 10*365*24 {
		return full, 0, false
	}
	return now.Add(time.Duration(hours * float64(time.Hour))).UTC().Truncate(time.Hour), int64(rate * 24), true
}
