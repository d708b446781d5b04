package limits

import (
	"errors"
	"math"
	"reflect"
	"testing"

	"ostor/internal/fault"
)

// TestEncode checks that limits survive encoding and decoding, and that malformed values count as
// corrupt.
func TestEncode(t *testing.T) {
	t.Parallel()
	for _, l := range []Limits{{}, {QuotaBytes: new(int64)}, {QuotaBytes: new(int64(1 << 60)), Requests: new(0.1)},
		{Get: new(3600.0), Put: new(1.0), List: new(2.0), Delete: new(3.0), BytesOut: new(int64(4))}} {
		if got, err := Decode(l.Encode()); err != nil || !reflect.DeepEqual(got, l) {
			t.Errorf("got %+v, %v; want %+v", got, err, l)
		}
	}
	// The first byte is the format, which must be 1. The two texts with that byte have broken
	// JSON and an impossible value.
	for _, bad := range []string{"\x00{}", "\x01{", `x`, "\x01{\"quotaBytes\":-1}"} {
		if _, err := Decode([]byte(bad)); !errors.Is(err, fault.Corrupt) {
			t.Errorf("%q: %v", bad, err)
		}
	}
}

// TestChanged checks that a change sets and removes only the limits that it names, and that
// impossible values are refused.
func TestChanged(t *testing.T) {
	t.Parallel()
	before := Limits{QuotaBytes: new(int64(5)), Get: new(1.0)}
	got, err := before.Changed(Change{"quotaBytes": nil, "put": new(0.5), "bytesOut": new(2e12), "list": new(0.0)})
	want := Limits{Get: new(1.0), Put: new(0.5), BytesOut: new(int64(2e12)), List: new(0.0)}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
	for _, bad := range []Change{{"quotaObjects": new(-1.0)}, {"get": new(-1.0)}, {"put": new(math.NaN())},
		{"list": new(math.Inf(1))}, {"bytesOut": new(0.5)}, {"quota": new(1.0)}} {
		if _, err := before.Changed(bad); !errors.Is(err, fault.Invalid) {
			t.Errorf("%+v: %v", bad, err)
		}
	}
}

// TestDefaults checks that an own limit overrides the default, also if it is 0 for no limit.
func TestDefaults(t *testing.T) {
	t.Parallel()
	defaults := Limits{QuotaBytes: new(int64(10)), QuotaObjects: new(int64(20)), Requests: new(5.0),
		BytesOut: new(int64(7))}
	own := Limits{QuotaBytes: new(int64(0)), Get: new(6.0), BytesOut: new(int64(8))}
	want := Values{Quota{0, 20}, Operations{Default: 5, Get: 6}, Bandwidth{Out: 8}}
	if got := own.Values(&defaults); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
