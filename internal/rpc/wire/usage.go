package wire

import (
	"context"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// classUsage is the usage of one storage class.
type classUsage struct {
	Class uint8
	cluster.ClassUsage
}

// usage encodes or decodes what a bucket uses. Only the storage classes that are in use are sent,
// in ascending order.
func usage(c *codec, v *cluster.Usage) {
	u64(c, &v.Hour)
	u64(c, &v.ByteHours)
	u64(c, &v.PeakBytes)
	var used []classUsage
	if !c.decoding {
		for i, u := range v.Classes {
			if u != (cluster.ClassUsage{}) {
				used = append(used, classUsage{uint8(i), u})
			}
		}
	}
	list(c, &used, func(c *codec, v *classUsage) {
		u8(c, &v.Class)
		counters(c, &v.ClassUsage)
	})
	if !c.decoding {
		return
	}

	// Accept only what the encoder makes: classes that are in use, in ascending order.
	next := 0
	for _, u := range used {
		if int(u.Class) < next || int(u.Class) >= len(v.Classes) || u.ClassUsage == (cluster.ClassUsage{}) {
			c.fail("malformed usage")
			return
		}
		v.Classes[u.Class] = u.ClassUsage
		next = int(u.Class) + 1
	}
}

// counters encodes or decodes what a bucket uses in one storage class.
func counters(c *codec, v *cluster.ClassUsage) {
	for _, n := range []*int64{&v.Objects, &v.Bytes, &v.OldVersions, &v.OldBytes, &v.DeleteMarkers, &v.Uploads,
		&v.UploadBytes} {
		u64(c, n)
	}
}

var readUsage = newCall(57, "USAGE", idempotent,
	func(c *codec, v *cluster.UsageRequest) {
		list(c, &v.Buckets, u64[cluster.BucketID])
		optional(c, &v.Slots, slots)
		c.bool(&v.Counted)
	},
	func(c *codec, v *[]cluster.Usage) { list(c, v, usage) },
	cluster.NameServer.Usage)

var readClosingUsage = newCall(112, "USAGE_CLOSING", idempotent,
	func(c *codec, v *cluster.UsageRequest) {
		readUsage.request(c, v)
		u64(c, &v.EndOf)
	},
	func(c *codec, v *[]cluster.Usage) {
		list(c, v, func(c *codec, v *cluster.Usage) {
			usage(c, v)
			u64(c, &v.Closing.Bytes)
			u64(c, &v.Closing.Objects)
			u64(c, &v.Closing.Changed)
		})
	},
	cluster.NameServer.Usage)

// Usage implements cluster.NameServer. A server of 0.5.0 does not know the usage at the end of an
// hour, so Usage estimates it from that server's current figures.
func (s NameServer) Usage(ctx context.Context, r cluster.UsageRequest) ([]cluster.Usage, error) {
	if r.EndOf == 0 {
		return readUsage.send(ctx, s.To, r)
	}
	all, err := readClosingUsage.send(ctx, s.To, r)
	if fault.KindOf(err) != fault.NotSupported {
		return all, err
	}

	// The server is of an older release. Use its current figures as an estimate for the end of the
	// hour r.EndOf. If the server still knows the peak of that hour, the estimate must not exceed
	// that peak.
	all, err = readUsage.send(ctx, s.To, r)
	for i := range all {
		u := &all[i]
		total := u.Total()
		u.Closing = cluster.Closing{Bytes: total.TotalBytes(), Objects: total.Objects, Changed: r.EndOf}
		if u.Hour == r.EndOf {
			u.Closing = u.Closing.AtMost(u.PeakBytes)
		}
	}
	return all, err
}

var takeRates = newCall(61, "TAKE_RATES", atMostOnce,
	func(c *codec, v *[]cluster.RateClaim) {
		list(c, v, func(c *codec, v *cluster.RateClaim) {
			c.string(&v.Of)
			c.float(&v.Rate)
			c.float(&v.Want)
			c.float(&v.Least)
		})
	},
	func(c *codec, v *[]cluster.RateGrant) {
		list(c, v, func(c *codec, v *cluster.RateGrant) {
			c.float(&v.Got)
			u64(c, &v.Wait)
		})
	},
	cluster.NameServer.TakeRates)

// TakeRates implements cluster.NameServer.
func (s NameServer) TakeRates(ctx context.Context, claims []cluster.RateClaim) ([]cluster.RateGrant, error) {
	return takeRates.send(ctx, s.To, claims)
}
