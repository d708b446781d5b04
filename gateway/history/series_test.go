package history

import (
	"bytes"
	"errors"
	"flag"
	"math/rand/v2"
	"os"
	"reflect"
	"testing"
	"time"

	"ostor/internal/fault"
	"ostor/internal/testkit/testseed"
)

var rewrite = flag.Bool("rewrite", false, "write the golden files again")

// goldenSeries is the series in testdata/golden/v1.
func goldenSeries() Series {
	return Series{Bucket: 0xb0c4e7, Owner: 0x205feceb66ffc86f, Points: []Point{
		{499_000, 1 << 40, 3_000_000, Traffic{500, 1 << 30, 7}}, {499_001, 5, 1, Traffic{1, 0, 1 << 41}},
		{499_100, 6, 1, Traffic{}},
	}}
}

// TestGolden checks that the encoding of a series does not change, and that damage to any byte is
// noticed.
func TestGolden(t *testing.T) {
	t.Parallel()
	s := goldenSeries()
	const file = "testdata/golden/v1/bucket"
	if *rewrite {
		if err := os.WriteFile(file, s.encode(), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if err != nil || !bytes.Equal(s.encode(), want) {
		t.Errorf("encodes as %x, the golden file has %x, %v", s.encode(), want, err)
	}
	if got, err := decode(want); err != nil || !reflect.DeepEqual(got, s) {
		t.Errorf("got %+v, %v; want %+v", got, err, s)
	}
	for i := range want {
		damaged := bytes.Clone(want)
		damaged[i] ^= 0x40
		_, err := decode(damaged)
		isOtherVersion := i == 0 && errors.Is(err, fault.NotSupported)
		if !errors.Is(err, fault.Corrupt) && !isOtherVersion {
			t.Errorf("byte %d is damaged: %v", i, err)
		}
	}
}

// FuzzDecode checks that any series that can be decoded survives another encoding and decoding.
func FuzzDecode(f *testing.F) {
	s := goldenSeries()
	f.Add(s.encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		s, err := decode(b)
		if err != nil {
			return
		}
		again, err := decode(s.encode())
		if err != nil || !reflect.DeepEqual(again, s) {
			t.Errorf("%+v becomes %+v, %v", s, again, err)
		}
	})
}

// TestSeries records random hours of two years, some of them twice, and compares the samples with a
// list of all hours. The encoded series must stay bounded in size.
func TestSeries(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(testseed.New(t), 0))
	const first, hours = 495_000 / 24 * 24, 730 * 24 // first is a midnight, in hours since 1970
	var s Series
	all := make([]Point, hours)
	now := Point{Bytes: 1 << 50, Objects: 1 << 40}
	for i := range all {
		now.Hour = first + int64(i)
		now.Traffic = Traffic{}
		// In about one hour out of three, the usage stays the same and there is no traffic.
		if i == 0 || r.IntN(3) > 0 {
			now.Bytes = r.Int64N(1 << 60)
			now.Objects = r.Int64N(1 << 40)
			now.Traffic = Traffic{r.Int64N(1 << 30), r.Int64N(1 << 50), r.Int64N(1 << 50)}
		}
		all[i] = now
		for range 1 + r.IntN(2) {
			s.record(now.Hour, now.Bytes, now.Objects, hourly{now.Hour: now.Traffic})
		}
	}

	// Two weeks of hours and 386 further days are about 722 points.
	if n := len(s.encode()); len(s.Points) > 740 || n > 40_000 {
		t.Errorf("%d points in %d bytes", len(s.Points), n)
	}
	for _, tc := range []struct {
		days int64
		step time.Duration
	}{{13, time.Hour}, {13, 24 * time.Hour}, {390, 24 * time.Hour}} {
		end := now.Hour + 1
		begin := end - tc.days*24
		// The range reaches beyond the last recorded hour, which must not add samples.
		got := s.Samples(time.Unix(begin*3600, 0), time.Unix(end*3600+5000, 0), tc.step, now.Hour)
		size := int64(tc.step / time.Hour)
		if int64(len(got)) != tc.days*24/size {
			t.Fatalf("%d samples in %d days", len(got), tc.days)
		}
		// Each sample must have the traffic of all its hours, and the usage of its last hour.
		for i, g := range got {
			var want Traffic
			hour := begin + int64(i)*size
			for h := hour; h < hour+size; h++ {
				want.Add(all[h-first].Traffic)
			}
			last := all[hour+size-1-first]
			if g.Traffic != want || g.Bytes != last.Bytes || g.Objects != last.Objects || g.Begin.Unix() != hour*3600 {
				t.Fatalf("%d days, sample %d: got %+v, want %+v %+v", tc.days, i, g, last, want)
			}
		}
	}
}

// TestFullAt checks the estimate for a storage with 2400 free bytes.
func TestFullAt(t *testing.T) {
	t.Parallel()
	// "last" is the last recorded hour, counted from 1970. Its value is arbitrary.
	const last = 496_000
	now := time.Unix((last+1)*3600, 0)
	for _, tc := range []struct {
		name  string
		hours int64
		used  func(hour int64) int64 // the bytes in use in each hour, from hour 0 on
		days  int                    // days until the storage is full; 0 = no estimate
	}{
		{"a day is not enough", 24, func(h int64) int64 { return 10 * h }, 0},
		{"240 bytes a day", 49, func(h int64) int64 { return 10 * h }, 10},
		{"the same for long, with a large deletion", 600, func(h int64) int64 {
			if h > 500 {
				return 10*h - 1000
			}
			return 10 * h
		}, 10},
		{"it does not change", 600, func(int64) int64 { return 500 }, 0},
		{"it falls", 600, func(h int64) int64 { return 10_000 - h }, 0},
		{"up and down", 600, func(h int64) int64 { return 500 + h/24%2*100 }, 0},
		{"too slowly", 600, func(h int64) int64 { return h / 300 }, 0},
	} {
		var s Series
		for h := range tc.hours {
			// The second argument is the bytes, and the third an arbitrary number of objects.
			s.record(last+1-tc.hours+h, tc.used(h), 1<<40, nil)
		}
		full, perDay, found := s.FullAt(now, 2400)
		days := int(full.Sub(now).Hours()+12) / 24 // rounded to the nearest day
		// The tests that expect an estimate all grow by about 240 bytes a day.
		isRight := days == tc.days && perDay >= 230 && perDay <= 250
		if found != (tc.days > 0) || (found && !isRight) {
			t.Errorf("%s: %v, %d days, %d bytes a day", tc.name, found, days, perDay)
		}
	}
}
