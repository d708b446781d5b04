package discovery

import (
	"strings"

	"ostor/internal/fault"
	"ostor/internal/settings"
	"ostor/internal/text/parse"
)

// Keys of settings.
const (
	SettingMaxCount = "OS.max_count" // a storage class grows by itself up to so many object servers
	// A storage class grows when the average size of its object servers exceeds SettingMaxSize, in
	// GB.
	SettingMaxSize      = "OS.max_size"
	SettingGrow         = "cfg.autosplit.enabled"    // storage classes get new object servers by themselves
	SettingGrowAtOnce   = "cfg.autosplit.max_active" // how many servers are added at a time
	SettingBalance      = "ostor.balance.enabled"    // large name servers move names to smaller ones
	SettingBlockPublic  = "ostor.block_public_access.enabled"
	SettingAnyClass     = "ostor.any_storage_class.enabled"
	SettingDefaultCORS  = "ostor.default_cors.enabled"  // buckets without a CORS configuration allow all origins
	SettingLifecycleDay = "ostor.lifecycle.day_seconds" // how long a day of the lifecycle rules lasts
	SettingLocalTargets = "ostor.local_replication.enabled"
	SettingSigV2        = "ostor.sigv2.enabled"       // signature version 2 is accepted
	SettingLogEvery     = "ostor.bucket_logs.seconds" // time between two deliveries of the access logs of buckets
	SettingEncryption   = "ostor.encryption.enabled"  // new objects are encrypted without being asked
	SettingMaxEvents    = "ostor.events.max_waiting"  // events that a name server queues for unreachable targets
	// With SettingUnsigned, signature version 2 is accepted for requests with ?ostor-..., although
	// such a signature does not cover the query parameters.
	SettingUnsigned  = "ostor.unsigned_management.enabled"
	SettingUsage     = "ostor.usage.enabled" // requests and bytes of users and buckets are counted
	SettingUsageDays = "ostor.usage.days"    // how many days the usage counts are kept

	SettingSelfService  = "ostor.self_service.enabled"
	SettingMaxUsers     = "ostor.self_service.max_users"
	SettingMaxPolicies  = "ostor.self_service.max_policies"
	SettingLocalIssuers = "ostor.local_issuers.enabled"

	// An unfinished upload is aborted when it has received no part for this many seconds. 0 means
	// never.
	SettingAbandonedUploads = "ostor.abandoned_uploads.seconds"
)

// MaxAbandonedUploads is the highest value of SettingAbandonedUploads.
const MaxAbandonedUploads = 3650 * parse.Day

// KnownSetting describes a setting of this program. Its values are whole numbers from Min to Max.
// A switch has 0 (off) and 1 (on).
type KnownSetting struct {
	Key               string
	Min, Max, Default int
	Meaning           string // one line of help for people
}

// KnownSettings are the settings that exist only for the whole cluster, sorted by key. They are
// derived from the table in internal/settings.
var KnownSettings = knownSettings()

func knownSettings() (known []KnownSetting) {
	for _, s := range settings.All() {
		if s.Scope != settings.Cluster {
			continue
		}
		k := KnownSetting{s.Name, int(s.Range.Min), int(s.Range.Max), int(s.DefaultValue().Number), s.Help}
		if s.Type == settings.Switch {
			k.Max = 1
		}
		known = append(known, k)
	}
	return known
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

// IsSwitch reports whether a setting is either on or off.
func (k KnownSetting) IsSwitch() bool { return k.Min == 0 && k.Max == 1 }

// stored returns the value as the settings file has it: a plain number, which every release reads.
// It returns fault.Invalid when this program does not know the setting or its value.
func (c Setting) stored() (string, error) {
	if s := settings.Find(c.Key); s != nil && s.Scope == settings.Cluster {
		return s.Stored(c.Value)
	}

	// The key is not one of the cluster's settings. Find the most helpful error.
	if instead, ok := foreignSettings[c.Key]; ok {
		return "", fault.New(fault.Invalid, "%s has no meaning in ostor: %s", c.Key, instead)
	}
	if s := settings.Find(c.Key); s != nil && s.IsShared() {
		return "", fault.New(fault.Invalid, "there is no setting %q here: change it with ostor config set", c.Key)
	}
	var keys []string
	for _, k := range KnownSettings {
		keys = append(keys, k.Key)
	}
	return "", fault.New(fault.Invalid, "there is no setting %q: want one of %s", c.Key, strings.Join(keys, ", "))
}
