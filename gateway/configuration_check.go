package gateway

import (
	"bytes"

	"ostor/gateway/internal/bucketconf"
	"ostor/gateway/policy"
	"ostor/gateway/s3"
	"ostor/internal/cluster/lifecycle"
)

// CheckConfiguration returns an error if every store would refuse doc as the configuration of a
// bucket. name is "policy", "lifecycle", "notification" or "object-lock". For any other name it
// returns nil. It checks nothing that depends on the store, such as its users and event targets.
func CheckConfiguration(bucket, name string, doc []byte) error {
	switch r := bytes.NewReader(doc); name {
	case "policy":
		_, err := policy.ParseWithRoles(fitPolicy(doc), bucket)
		return err
	case "lifecycle":
		var conf lifecycle.Configuration
		if err := s3.DecodeXML(r, maxRulesXML, &conf); err != nil {
			return err
		}
		// The storage classes depend on the store, so accept a transition to any class.
		const anyClass = true
		return bucketconf.CheckLifecycle(&conf, noClasses{}, anyClass)
	case "notification":
		var conf bucketconf.Notification
		if err := s3.DecodeXML(r, maxNotificationXML, &conf); err != nil {
			return err
		}
		anyRegion := func(string) bool { return true }
		_, err := conf.Parse(anyRegion)
		return err
	case "object-lock":
		var conf s3.LockConfiguration
		if err := s3.DecodeXML(r, maxSmallXML, &conf); err != nil {
			return err
		}
		return conf.Check()
	}
	return nil
}

// noClasses stands for a volume that has no storage classes.
type noClasses struct{}

func (noClasses) HasClass(uint8) bool { return false }
