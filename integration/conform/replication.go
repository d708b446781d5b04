package conform

import "strings"

// replicationCases test the replication configuration of a bucket. The replication of objects needs
// two clusters, and integration/s3 tests it.
func replicationCases() section {
	const (
		to       = "<Destination><Bucket>arn:aws:s3:::{c}</Bucket></Destination>"
		on       = "<Status>Enabled</Status>"
		filter   = "<Filter><Prefix>a/</Prefix></Filter>"
		priority = "<Priority>1</Priority>"
		markers  = "<DeleteMarkerReplication><Status>Disabled</Status></DeleteMarkerReplication>"
		badRule  = " for this version of Cross Region Replication configuration schema. Please refer to S3 Developer " +
			"Guide for more information."
	)
	set := func(rules ...string) step {
		return put("/{b}?replication", "<ReplicationConfiguration><Role>arn:aws:iam::1:role/r</Role><Rule>"+
			strings.Join(rules, "</Rule><Rule>")+"</Rule></ReplicationConfiguration>")
	}
	invalid := func(message string, rules ...string) step {
		return set(rules...).fails(400, "InvalidRequest").shows(message)
	}
	// newer is a valid rule in the newer of Amazon's two schemas, which has a filter and a
	// priority.
	newer := priority + filter + on + to + markers
	const tag = "<Tag><Key>k</Key><Value>v</Value></Tag>"
	versioned := []step{put("/{c}", ""), put("/{c}?versioning", versioning("Enabled")),
		put("/{b}?versioning", versioning("Enabled"))}
	return section{"replication", []testCase{
		{"buckets", []step{
			get("/{b}?replication").fails(404, "ReplicationConfigurationNotFoundError"),
			invalid("Versioning must be 'Enabled' on the bucket to apply a replication configuration", newer),
			put("/{b}?versioning", versioning("Enabled")),
			invalid("Destination bucket must exist.", newer),
			put("/{c}", ""),
			invalid("Destination bucket must have versioning enabled.", newer),
			put("/{c}?versioning", versioning("Enabled")),
			set(strings.Replace(newer, "</Bucket>", "</Bucket><StorageClass>standard_ia</StorageClass>", 1)).
				fails(400, "MalformedXML"),
			set(newer),
			put("/{b}?versioning", versioning("Suspended")).fails(409, "InvalidBucketState"),
			del("/{b}?replication"),
			del("/{b}?replication"),
			get("/{b}?replication").fails(404, "ReplicationConfigurationNotFoundError"),
			put("/{b}?versioning", versioning("Suspended")),
		}},
		{"documents", join(versioned, []step{
			set("<ID>new</ID>" + newer),
			get("/{b}?replication").shows("<Role>arn:aws:iam::1:role/r</Role><Rule><ID>new</ID>" + newer + "</Rule>"),
			set("<ID>old</ID><Prefix></Prefix>" + on + to),
			get("/{b}?replication").shows("<Rule><ID>old</ID><Prefix></Prefix>" + on + to + "</Rule>"),
			set(priority + "<Filter><And><Prefix>a</Prefix>" + tag + "</And></Filter>" + on + to + markers),
			set(newer).by(alt).fails(403, denied),
			// Only the bucket's account may configure replication, even if a policy allows the
			// action.
			put("/{b}?policy", allow("s3:PutReplicationConfiguration", "{b}", "")).gives(204),
			set(newer).by(alt).fails(403, denied),
			get("/{b}?replication").by(alt).fails(403, denied),
			set("").fails(400, "MalformedXML"),
			set(on+to).fails(400, "MalformedXML"),
			set("<Prefix>a</Prefix>"+filter+on+to).fails(400, "MalformedXML"),
			set(priority+filter+"<Status>On</Status>"+to+markers).fails(400, "MalformedXML"),
			set(priority+"<Filter><Prefix>a</Prefix>"+tag+"</Filter>"+on+to+markers).fails(400, "MalformedXML"),
			set(newer, "<Prefix>b</Prefix>"+on+to).fails(400, "MalformedXML"),
			put("/{b}?replication", "").fails(400, "MissingRequestBodyError"),
			invalid("Priority must be specified"+badRule, filter+on+to+markers),
			invalid("DeleteMarkerReplication must be specified"+badRule, priority+filter+on+to),
			invalid("Priority cannot be used"+badRule, priority+"<Prefix>a</Prefix>"+on+to),
			invalid("DeleteMarkerReplication cannot be used"+badRule, "<Prefix>a</Prefix>"+on+to+markers),
			invalid("Delete marker replication is not supported if any Tag filter is specified.",
				priority+"<Filter>"+tag+"</Filter>"+on+to+strings.Replace(markers, "Disabled", "Enabled", 1)),
			// These are refused: two rules with one id, two with one priority, the bucket as its
			// own destination, and a destination that is no ARN.
			set("<ID>x</ID>"+newer, "<ID>x</ID>"+newer).fails(400, "InvalidArgument"),
			set(newer, newer).fails(400, "InvalidRequest"),
			set(strings.Replace(newer, "{c}", "{b}", 1)).fails(400, "InvalidRequest"),
			set(strings.Replace(newer, "arn:aws:s3:::", "", 1)).fails(400, "InvalidArgument"),
			// The first endpoint is no URL, and the second comes without keys.
			set(newer).with("x-amz-geo-endpoint: s3.example.com").fails(400, "InvalidArgument"),
			set(newer).with("x-amz-geo-endpoint: https://s3.example.com").fails(400, "InvalidArgument"),
		})},
		{"status", join(versioned, []step{
			set(newer),
			put("/{b}/b", "x"),
			// No replication rule matches the key b, so the object has no replication status.
			get("/{b}/b").replyHeader("x-amz-replication-status:"),
			// The header that marks an upload as a replica gives no rights.
			put("/{b}/a", "x").by(alt).with("x-ostor-replica: true").fails(403, denied),
		})},
	}}
}
