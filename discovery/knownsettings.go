package discovery

import (
	"strconv"
	"strings"
	"time"

	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

// Keys of settings.
const (
	SettingMaxCount     = "OS.max_count"             // a class with so many object servers does not grow by itself
	SettingMaxSize      = "OS.max_size"              // average size of the object servers of a class, in GB
	SettingGrow         = "cfg.autosplit.enabled"    // storage classes get new object servers by themselves
	SettingGrowAtOnce   = "cfg.autosplit.max_active" // how many of them at a time
	SettingBalance      = "ostor.balance.enabled"    // large name servers move names to smaller ones
	SettingBlockPublic  = "ostor.block_public_access.enabled"
	SettingAnyClass     = "ostor.any_storage_class.enabled"
	SettingDefaultCORS  = "ostor.default_cors.enabled"  // buckets without a CORS configuration allow all origins
	SettingLifecycleDay = "ostor.lifecycle.day_seconds" // how long a day of the lifecycle rules lasts
	SettingLocalTargets = "ostor.local_replication.enabled"
	SettingSigV2        = "ostor.sigv2.enabled"       // signature version 2 is accepted
	SettingLogEvery     = "ostor.bucket_logs.seconds" // time between two deliveries of the access logs of buckets
	SettingEncryption   = "ostor.encryption.enabled"  // new objects are encrypted without being asked
	SettingMaxEvents    = "ostor.events.max_waiting"  // events that a name server keeps for targets that are away
	// Signature version 2 is accepted for ?ostor-..., although it does not sign the parameters.
	SettingUnsigned  = "ostor.unsigned_management.enabled"
	SettingUsage     = "ostor.usage.enabled" // requests and bytes of users and buckets are counted
	SettingUsageDays = "ostor.usage.days"    // how long these counts are kept

	SettingSelfService  = "ostor.self_service.enabled"
	SettingMaxMembers   = "ostor.self_service.max_users"
	SettingMaxPolicies  = "ostor.self_service.max_policies"
	SettingLocalIssuers = "ostor.local_issuers.enabled"

	// An unfinished upload is aborted when it has got no part for so long. 0 means never.
	SettingAbandonedUploads = "ostor.abandoned_uploads.seconds"
)

// MaxAbandonedUploads is the highest value of SettingAbandonedUploads.
const MaxAbandonedUploads = 3650 * parse.Day

// KnownSetting describes a setting of this program. Its values are whole numbers from Min to Max.
// A switch has 0 (off) and 1 (on).
type KnownSetting struct {
	Key               string
	Min, Max, Default int
	Meaning           string // for people: one line
}

// KnownSettings are the settings of this program, ascending by key. `make docs` copies them to
// docs/reference/configuration.md.
var KnownSettings = []KnownSetting{
	{SettingMaxCount, 1, MaxServers, 100, "automatic growth stops at this many object servers in a storage class"},
	{SettingMaxSize, 1, 16000, 1000, "a storage class grows when its object servers hold more GB than this on average"},
	{SettingGrow, 0, 1, 0, "storage classes get new object servers automatically"},
	{SettingGrowAtOnce, 1, 100, 1, "how many object servers a storage class gets at a time"},
	{SettingAbandonedUploads, 0, int(MaxAbandonedUploads / time.Second), 0, "a multipart upload is aborted " +
		"when it has got no part for this many seconds, unless a lifecycle rule of its bucket applies to it. " +
		"0 means never"},
	{SettingAnyClass, 0, 1, 0, "objects with a storage class that the volume does not have go to STANDARD"},
	{SettingBalance, 0, 1, 1, "name servers that have many names move some of them to name servers that have " +
		"fewer"},
	{SettingBlockPublic, 0, 1, 0, "every bucket blocks all public access, whatever its owner sets"},
	{SettingLogEvery, 1, 86400, 300, "how many seconds pass between two deliveries of the access logs of " +
		"buckets"},
	{SettingDefaultCORS, 0, 1, 1, "buckets without a CORS configuration allow web pages of all origins"},
	{SettingEncryption, 0, 1, 0, "buckets without a default encryption encrypt new objects with SSE-S3"},
	{SettingMaxEvents, 1000, 100_000_000, 1_000_000, "how many events each name server keeps for targets " +
		"that it cannot reach. Each takes about 400 bytes, and further events are lost"},
	{SettingLifecycleDay, 1, 86400, 86400, "how many seconds count as a day in lifecycle rules. Change it " +
		"only for tests, because a shorter day deletes objects too early"},
	{SettingLocalIssuers, 0, 1, 0, "customers can use OpenID providers with private addresses. That lets " +
		"customers send requests into your network"},
	{SettingLocalTargets, 0, 1, 0, "buckets can replicate to servers with private addresses. That lets their " +
		"owners send requests into your network"},
	{SettingSelfService, 0, 1, 1, "customers manage their own users, keys and policies"},
	{SettingMaxPolicies, 0, 10_000, 1000, "how many managed policies each customer can have"},
	{SettingMaxMembers, 0, 10_000, 1000, "how many users, and how many roles, each customer can have"},
	{SettingSigV2, 0, 1, 1, "signature version 2 is accepted"},
	{SettingUnsigned, 0, 1, 0, "the management API accepts signature version 2, although that leaves its " +
		"parameters unsigned. Such requests must use TLS or come from the same host"},
	{SettingUsageDays, 1, 3660, 92, "for how many days ostor keeps its counts of requests and bytes"},
	{SettingUsage, 0, 1, 1, "ostor counts the requests and bytes of each account and bucket"},
}

// foreignSettings are settings of other object stores with the same commands. They have no meaning
// here. The text says why, or what to do instead.
var foreignSettings = map[string]string{
	"NS.bkup_hour":                    "make backups with ostor backup",
	"OS.bkup_hour":                    "the file system keeps copies of the objects",
	"gen.lj.max_size_mb":              "--log-size of the agents sets the size of the redo logs",
	"gen.lj.min_size_mb":              "--log-size of the agents sets the size of the redo logs",
	"gen.paxos.cache_size":            "services don't use Paxos",
	"gen.paxos.lease_tout":            "--profile of the agents says how long a takeover waits",
	"gen.rj.mismatch_abort":           "damage is always an error",
	"gen.rj.obj_type_dump":            "ostor ctl inspect dump shows the files",
	"hostd.automaintenance.enabled":   "move services away from a host with ostor ctl drain-host",
	"hostd.automaintenance.threshold": "move services away from a host with ostor ctl drain-host",
}

func knownSetting(key string) (KnownSetting, bool) {
	for _, k := range KnownSettings {
		if k.Key == key {
			return k, true
		}
	}
	return KnownSetting{}, false
}

// timeUnits has the unit of each setting that is a length of time.
var timeUnits = map[string]time.Duration{
	SettingLogEvery: time.Second, SettingLifecycleDay: time.Second, SettingUsageDays: parse.Day,
	SettingAbandonedUploads: time.Second,
}

// parse reads a value as people type it. A bare number counts in the unit of the setting.
func (k KnownSetting) parse(value string) (int, error) {
	var n int64
	var err error
	inUnit := ""
	switch unit := timeUnits[k.Key]; {
	case k.IsSwitch():
		on, err := parse.Bool(value)
		if on {
			return 1, nil
		}
		return 0, err
	case k.Key == SettingMaxSize:
		n, err = parse.SizeIn(value, parse.GB)
		inUnit = " GB"
	case unit != 0 && k.Min == 0 && isOff(value):
		return 0, nil
	case unit != 0:
		var d time.Duration
		d, err = parse.DurationIn(value, unit)
		n = int64(d / unit)
		if d%unit != 0 {
			n = -1 // no setting allows it, so a fraction is refused below
		}
		inUnit = map[time.Duration]string{time.Second: " seconds", parse.Day: " days"}[unit]
	default:
		n, err = parse.Whole[int64](value)
	}
	if err == nil && (n < int64(k.Min) || n > int64(k.Max)) {
		err = fault.New(fault.Invalid, "%.80q is not allowed; want a whole number from %d to %d%s", value, k.Min, k.Max,
			inUnit)
	}
	return int(n), err
}

func isOff(value string) bool {
	on, err := parse.Bool(value)
	return err == nil && !on
}

// IsSwitch reports whether a setting is either on or off.
func (k KnownSetting) IsSwitch() bool { return k.Min == 0 && k.Max == 1 }

// stored returns the value as the settings file has it: a plain number, which every release reads.
// It returns fault.Invalid when this program does not know the setting or its value.
func (c Setting) stored() (string, error) {
	if k, ok := knownSetting(c.Key); ok {
		n, err := k.parse(c.Value)
		return strconv.Itoa(n), fault.Wrap(fault.Invalid, err, "%s", c.Key)
	}
	if instead, ok := foreignSettings[c.Key]; ok {
		return "", fault.New(fault.Invalid, "%s has no meaning in ostor: %s", c.Key, instead)
	}
	var keys []string
	for _, k := range KnownSettings {
		keys = append(keys, k.Key)
	}
	return "", fault.New(fault.Invalid, "there is no setting %q: want one of %s", c.Key, strings.Join(keys, ", "))
}
