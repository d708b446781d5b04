package lifecycle

import (
	"reflect"
	"testing"
	"time"

	"ostor/internal/cluster"
)

const day = 24 * time.Hour

func ptr[T any](v T) *T { return &v }

// at parses a date with hours and minutes, in UTC.
func at(s string) time.Time {
	t, err := time.Parse("2006-01-02 15:04", s)
	if err != nil {
		panic(err)
	}
	return t
}

// TestExpiration checks when an object expires. The first case is the example of the S3 User Guide
// ("Lifecycle rules: based on an object's age"): an object of January 15, 10:30, with a rule of
// three days, expires on January 19 at midnight.
func TestExpiration(t *testing.T) {
	t.Parallel()
	rule := func(id, prefix string, e Expiration) Rule {
		return Rule{ID: id, Status: "Enabled", Filter: &Filter{Prefix: &prefix}, Expiration: &e}
	}
	three := rule("three", "", Expiration{Days: ptr(3)})
	off := rule("off", "", Expiration{Days: ptr(1)})
	off.Status = "Disabled"
	legacy := Rule{ID: "legacy", Status: "Enabled", Prefix: ptr("logs/"), Expiration: &Expiration{Days: ptr(1)}}
	for _, c := range []struct {
		name  string
		rules []Rule
		want  time.Time
		rule  string
	}{
		{"days", []Rule{three}, at("2014-01-19 00:00"), "three"},
		{"the earliest", []Rule{three, rule("two", "logs/", Expiration{Days: ptr(2)})}, at("2014-01-18 00:00"), "two"},
		{"the first of equal ones", []Rule{three, rule("other", "", Expiration{Days: ptr(3)})},
			at("2014-01-19 00:00"), "three"},
		{"another prefix", []Rule{rule("x", "tmp/", Expiration{Days: ptr(1)})}, time.Time{}, ""},
		{"disabled", []Rule{off}, time.Time{}, ""},
		{"prefix of the rule", []Rule{legacy}, at("2014-01-17 00:00"), "legacy"},
		{"date", []Rule{rule("d", "", Expiration{Date: ptr(at("2013-01-01 00:00"))})}, at("2013-01-01 00:00"), "d"},
		{"only delete markers", []Rule{rule("m", "", Expiration{ExpiredMarker: ptr(true)})}, time.Time{}, ""},
		// A rule waits at most maxDays, which is about 274 years.
		{"very many days", []Rule{rule("m", "", Expiration{Days: ptr(1<<31 - 1)})}, at("2287-11-01 00:00"), "m"},
	} {
		conf := Configuration{Rules: c.rules}
		got, id := conf.Expiration(&Version{Key: "logs/1", Since: at("2014-01-15 10:30")}, day)
		if !got.Equal(c.want) || id != c.rule {
			t.Errorf("%s: %v by %q, want %v by %q", c.name, got, id, c.want, c.rule)
		}
	}

	// An object that is created exactly at midnight does not get an extra day.
	midnight := Configuration{Rules: []Rule{three}}
	if got, _ := midnight.Expiration(&Version{Since: at("2014-01-15 00:00")}, day); !got.Equal(at("2014-01-18 00:00")) {
		t.Errorf("an object of midnight expires at %v", got)
	}
}

// TestClass checks to which storage class the rules move a version, depending on its size and age.
// Small versions move only by a rule with a condition on the size.
func TestClass(t *testing.T) {
	t.Parallel()
	rules := []Rule{
		{
			Status:      "Enabled",
			Filter:      &Filter{},
			Transitions: []Transition{{Days: ptr(1), Class: 1}, {Days: ptr(5), Class: 2}},
		},
		{
			Status:                "Enabled",
			Filter:                &Filter{LessThan: ptr(int64(100))},
			Transitions:           []Transition{{Days: ptr(2), Class: 2}},
			NoncurrentTransitions: []NoncurrentTransition{{Days: ptr(0), Newer: ptr(2), Class: 1}},
		},
	}
	conf := Configuration{Rules: rules}
	begin := at("2025-01-01 00:00")
	for _, c := range []struct {
		size, days int
		want       uint8
	}{{1 << 20, 0, 0}, {1 << 20, 1, 1}, {1 << 20, 4, 1}, {1 << 20, 5, 2}, {1000, 9, 0}, {99, 1, 0}, {99, 2, 2}} {
		v := Version{Size: int64(c.size), Since: begin}
		if got := conf.Class(&v, begin.Add(time.Duration(c.days)*day), day); got != c.want {
			t.Errorf("%d bytes after %d days: class %d, want %d", c.size, c.days, got, c.want)
		}
	}

	// A noncurrent version moves only if at least two newer ones exist.
	for newer, want := range []uint8{0, 0, 1} {
		if got := conf.NoncurrentClass(&Version{Size: 9, Since: begin, Newer: newer}, begin, day); got != want {
			t.Errorf("%d newer versions: class %d, want %d", newer, got, want)
		}
	}
}

// TestPrefixes checks that Prefixes leaves out disabled rules, duplicates, and prefixes that a
// shorter one covers.
func TestPrefixes(t *testing.T) {
	t.Parallel()
	conf := Configuration{Rules: []Rule{
		{Status: "Enabled", Prefix: ptr("b")},
		{Status: "Enabled", Filter: &Filter{And: &Filter{Prefix: ptr("ab")}}},
		{Status: "Enabled", Prefix: ptr("a")},
		{Status: "Disabled", Prefix: ptr("")},
		{Status: "Enabled", Prefix: ptr("b")},
	}}
	if got := conf.Prefixes(); !reflect.DeepEqual(got, []string{"a", "b"}) {
		t.Errorf("got %q", got)
	}
}

// stored is a configuration as it is in the record of a bucket. It must be readable for ever.
const stored = "\x01" + `{"rules":[{"id":"a","prefix":"logs/","status":"Enabled","expiration":{"days":3},` +
	`"transitions":[{"date":"2030-01-01T00:00:00Z","class":"STANDARD_IA","number":1}],` +
	`"noncurrent":{"days":1,"newer":5},"noncurrentMoves":[{"days":0,"newer":2,"class":"GLACIER"}],` +
	`"abort":{"days":7}},{"id":"b","filter":{"and":{"prefix":"x","tags":[{"key":"k","value":"v"}],` +
	`"greaterThan":1,"lessThan":9}},"status":"Disabled","expiration":{"marker":true}}],` +
	`"minimumSize":"all_storage_classes_128K"}`

// TestStoredForm checks that a stored configuration is parsed and encoded to the same bytes, and
// that Parse refuses other formats.
func TestStoredForm(t *testing.T) {
	t.Parallel()
	conf, err := Parse([]byte(stored))
	if err != nil {
		t.Fatal(err)
	}
	if b, err := conf.Encode(); err != nil || string(b) != stored {
		t.Errorf("%v, got %s", err, b)
	}
	// The first byte is the format. These values are empty, have an unknown format, and have
	// malformed JSON.
	for _, bad := range []string{"", "\x02{}", "\x01{"} {
		if _, err := Parse([]byte(bad)); err == nil {
			t.Errorf("%q was accepted", bad)
		}
	}
}

func TestHasTag(t *testing.T) {
	t.Parallel()
	// The format byte, and then the tags a=one and bc="". Each string has its length before it.
	tags := []byte("\x01\x01a\x03one\x02bc\x00")
	for _, c := range []struct {
		key, value string
		want       bool
	}{{"a", "one", true}, {"bc", "", true}, {"a", "", false}, {"one", "bc", false}, {"b", "", false}} {
		if got := cluster.HasTag(tags, c.key, c.value); got != c.want {
			t.Errorf("%s=%s: %v", c.key, c.value, got)
		}
	}
}

// TestGiveFilters checks that rules keep their older Prefix only if all of them have one.
func TestGiveFilters(t *testing.T) {
	t.Parallel()
	prefix := new("logs/")
	old := Rule{Prefix: prefix}
	filtered := Rule{Filter: &Filter{Prefix: prefix}}
	all := Rule{Filter: &Filter{}}
	for name, tc := range map[string]struct{ rules, want []Rule }{
		"only prefixes": {[]Rule{old, old}, []Rule{old, old}},
		"mixed":         {[]Rule{old, filtered}, []Rule{filtered, filtered}},
		"neither":       {[]Rule{{}, old}, []Rule{all, filtered}},
	} {
		c := Configuration{Rules: tc.rules}
		GiveFilters(&c)
		if !reflect.DeepEqual(c.Rules, tc.want) {
			t.Errorf("%s: got %+v", name, c.Rules)
		}
	}
}
