package gateway

import (
	"errors"
	"net/http"
	"strconv"
	"strings"

	"ostor/gateway/internal/bucketconf"
	"ostor/gateway/notify"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// maxNotificationXML is the largest notification configuration, in bytes. It is enough for 100
// rules with the longest prefixes and suffixes.
const maxNotificationXML = 1 << 20

// putBucketNotification answers PutBucketNotificationConfiguration. A document without rules
// removes the bucket's notification configuration.
func (g *Gateway) putBucketNotification(c *call) error {
	var doc bucketconf.Notification
	if err := c.readDocument(maxNotificationXML, &doc); err != nil {
		return err
	}
	conf, err := doc.Parse(g.acceptsRegion)
	if err != nil {
		return err
	}
	if !strings.EqualFold(c.header("X-Amz-Skip-Destination-Validation"), "true") && len(conf.Rules) > 0 {
		if err := g.validateTargets(c, conf.Rules); err != nil {
			return err
		}
	}
	value, err := conf.Encode()
	if err != nil {
		return err
	}
	return g.setBucketAttr(c, cluster.AttrNotification, value, http.StatusOK)
}

// validateTargets returns an error that names all targets that cannot get events of the bucket.
func (g *Gateway) validateTargets(c *call, rules []notify.Rule) error {
	errs, err := g.jobs.events.sender.Validate(c.r.Context(), c.bkt, rules, c.id, g.ids.host)
	if err != nil {
		return err
	}

	// errs has one element for each rule. Describe each failure in the form that Amazon uses.
	var details []s3.Detail
	for i, err := range errs {
		if err == nil {
			continue
		}
		r := &rules[i]
		name := r.ARN
		reason := "The destination " + string(r.Kind) + " does not answer"
		switch {
		case r.Kind == notify.Function:
			// Amazon names a function in this error by its ARN followed by ", null".
			name = r.ARN + ", null"
			reason = "Not authorized to invoke function [" + r.ARN + "]"
		case errors.Is(err, fault.NotFound):
			reason = "The destination " + string(r.Kind) + " does not exist"
		case errors.Is(err, fault.Denied):
			reason = "Permissions on the destination " + string(r.Kind) +
				" do not allow S3 to publish notifications from this bucket"
		}
		n := strconv.Itoa(len(details)/2 + 1) // number the targets from 1; each adds two details
		details = append(details, s3.Detail{Name: "ArgumentName" + n, Value: name},
			s3.Detail{Name: "ArgumentValue" + n, Value: reason})
	}
	if details == nil {
		return nil
	}
	return s3.Explain(invalidArgument("Unable to validate the following destination configurations"), details...)
}

// getBucketNotification answers GetBucketNotificationConfiguration.
func (g *Gateway) getBucketNotification(c *call) error {
	conf, err := notify.Of(c.bkt)
	if err != nil {
		return err
	}
	return c.replyXML(func(x *s3.XML) { bucketconf.WriteNotification(x, conf) })
}
