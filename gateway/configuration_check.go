package gateway

import (
	"bytes"

	"ostor/gateway/internal/bucketconf"
	"ostor/gateway/policy"
	"ostor/gateway/s3"
	"ostor/internal/cluster/lifecycle"
)

// CheckConfiguration returns why no store would take a document as the policy, lifecycle,
// notification or object-lock of a bucket. It accepts other configurations, and asks nothing that
// depends on the store, such as its users and targets.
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
		return bucketconf.CheckLifecycle(&conf, noClasses{}, true)
	case "notification":
		var conf bucketconf.Notification
		if err := s3.DecodeXML(r, maxNotificationXML, &conf); err != nil {
			return err
		}
		_, err := conf.Parse(func(string) bool { return true })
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

type noClasses struct{}

func (noClasses) HasClass(uint8) bool { return false }
