package inspect

import (
	"testing"

	"ostor/internal/cluster"
	"ostor/internal/testkit/testseed"
)

// TestDescribeSurvivesAnything checks that describing random entries causes no panic, because a
// disk may hold any bytes.
func TestDescribeSurvivesAnything(t *testing.T) {
	t.Parallel()
	r := testseed.Rand(t)
	const tags = "bBgopqrstuvLORV?" // the first bytes of keys, which select a table
	decoded := 0
	for range 50000 {
		key := make([]byte, 1+r.IntN(50))
		value := make([]byte, r.IntN(120))
		// Small byte values make it likelier that lengths and versions in the entry are valid.
		for i := range key {
			key[i] = byte(r.IntN(3))
		}
		for i := range value {
			value[i] = byte(r.IntN(3))
		}
		key[0] = tags[r.IntN(len(tags))]
		for _, kind := range []cluster.ServiceType{cluster.TypeName, cluster.TypeObject} {
			d := decoder{kind: kind}
			if _, err := d.describe(key, value); err == nil {
				decoded++
			}
		}
	}
	if decoded == 0 {
		t.Error("nothing decoded at all: the test reaches too little")
	}
}
