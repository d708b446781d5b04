package conform

import (
	"fmt"
	"strings"
)

// configurationCases test bucket settings that tools expect to be able to store, such as
// accelerate, metrics and analytics. Most of them have no effect. The cases also test
// RestoreObject, which always fails because no object is archived.
func configurationCases() section {
	status := func(element, value string) string {
		return "<" + element + "><Status>" + value + "</Status></" + element + ">"
	}
	accelerate := func(value string) string { return status("AccelerateConfiguration", value) }
	abac := func(value string) string { return status("AbacStatus", value) }
	// tagged sets a policy that lets everybody read objects if the condition key has this value.
	tagged := func(key, value string) step {
		return put("/{b}?policy", allow("s3:GetObject", "{b}/*", `"StringEquals":{"`+key+`":"`+value+`"}`)).gives(204)
	}

	// A policy's conditions see the tags of the bucket only while attribute-based access control
	// (ABAC) is enabled for it.
	bucketTagged := []step{
		put("/{b}/k", "x"),
		put("/{b}?tagging", tagSet("team", "red")).gives(204),
		tagged("aws:ResourceTag/team", "red"),
		get("/{b}?abac").shows("<AbacStatus", "<Status>Disabled</Status>"),
		get("/{b}/k").by(alt).fails(403, denied),
		put("/{b}?abac", abac("Enabled")),
		get("/{b}?abac").shows("<Status>Enabled</Status>"),
		get("/{b}/k").by(alt).shows("x"),
		tagged("s3:BucketTag/team", "red"),
		get("/{b}/k").by(alt).shows("x"),
		tagged("s3:BucketTag/team", "blue"),
		get("/{b}/k").by(alt).fails(403, denied),
		tagged("aws:ResourceTag/other", "red"),
		get("/{b}/k").by(alt).fails(403, denied),
		tagged("aws:ResourceTag/team", "red"),
		put("/{b}?abac", abac("Disabled")),
		get("/{b}?abac").shows("<Status>Disabled</Status>"),
		get("/{b}/k").by(alt).fails(403, denied),
		put("/{b}?abac", abac("enabled")).fails(400, "MalformedXML"),
		put("/{b}?abac", "").fails(400, "MissingRequestBodyError"),
	}
	return section{"configurations", []testCase{
		{"accelerate", []step{
			get("/{b}?accelerate").shows("<AccelerateConfiguration").hides("<Status>"),
			put("/{b}?accelerate", accelerate("Enabled")),
			get("/{b}?accelerate").shows("<Status>Enabled</Status>"),
			put("/{b}?accelerate", accelerate("Suspended")),
			get("/{b}?accelerate").shows("<Status>Suspended</Status>"),
			put("/{b}?accelerate", accelerate("enabled")).fails(400, "MalformedXML"),
			put("/{b}?accelerate", accelerate("")).fails(400, "MalformedXML"),
			put("/{b}?accelerate", "").fails(400, "MissingRequestBodyError"),
			// A bucket with a dot in its name cannot be accelerated.
			put("/{c}.dot", ""),
			put("/{c}.dot?accelerate", accelerate("Enabled")).fails(400, "InvalidRequest"),
			get("/{c}.dot?accelerate").hides("<Status>"),
		}},
		{"abac", bucketTagged},
		{"metrics", severalConfigurations("metrics", "MetricsConfiguration", "", "MalformedXML", "MalformedXML")},
		{"limits", manyConfigurations()},
		{"analytics", join(
			severalConfigurations("analytics", "AnalyticsConfiguration",
				"<StorageClassAnalysis></StorageClassAnalysis>", "InvalidConfigId", "InvalidAnd"),
			analyticsSteps())},
		{"tiering", join(
			severalConfigurations("intelligent-tiering", "IntelligentTieringConfiguration",
				tierings("ARCHIVE_ACCESS", 90, "DEEP_ARCHIVE_ACCESS", 180), "InvalidConfigId", "InvalidAnd"),
			tieringSteps())},
		{"inventory", inventorySteps()},
		{"restore", []step{
			put("/{b}/k", "x"),
			post("/{b}/k?restore", "<RestoreRequest><Days>1</Days></RestoreRequest>").fails(403, "InvalidObjectState").
				shows("<StorageClass>STANDARD</StorageClass>"),
			post("/{b}/none?restore", "<RestoreRequest><Days>1</Days></RestoreRequest>").fails(404, "NoSuchKey"),
			post("/{b}/k?restore", "<RestoreRequest>").fails(400, "MalformedXML"),
			post("/{b}/k?restore", "").fails(400, "MissingRequestBodyError"),
		}},
	}}
}

// severalConfigurations returns steps that test a kind of configuration, such as metrics, of which
// a bucket can have several under different ids. element is the root of its XML documents, and rest
// is the XML that each needs besides its id and its filter. badID is the error code for an invalid
// id, and badAnd is the error code for a filter whose And has only one member.
func severalConfigurations(subresource, element, rest, badID, badAnd string) []step {
	at := func(id string) string { return "/{b}?" + subresource + "&id=" + id }
	doc := func(id, filter string) string {
		return "<" + element + ` xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><Id>` + id + "</Id>" + filter + rest +
			"</" + element + ">"
	}
	tag := func(k, v string) string { return "<Tag><Key>" + k + "</Key><Value>" + v + "</Value></Tag>" }
	prefix := "<Filter><Prefix>a&amp;b/</Prefix></Filter>"
	and := "<Filter><And><Prefix>c/</Prefix>" + tag("x", "1") + tag("y", "2") + "</And></Filter>"
	set := func(id, filter string) step { return put(at(id), doc(id, filter)) }
	return []step{
		// Configurations can be stored, replaced, listed and deleted, but not by other users.
		get("/{b}?"+subresource).shows("ConfigurationsResult", "<IsTruncated>false</IsTruncated>").hides("<Id>"),
		get(at("one")).fails(404, "NoSuchConfiguration"),
		del(at("one")).fails(404, "NoSuchConfiguration"),
		set("one", "").gives(204),
		get(at("one")).shows("<"+element+" xmlns=", "><Id>one</Id>"+rest+"</"+element+">"),
		set("one", prefix).gives(204),
		set("Two_2.b", and).gives(204),
		set("three", "<Filter>"+tag("x", "")+"</Filter>").gives(204),
		get(at("one")).shows("<Id>one</Id>" + prefix + rest),
		get("/{b}?"+subresource).times("<Id>", 3).
			shows("<" + element + "><Id>Two_2.b</Id>" + and + rest + "</" + element + ">"),
		get("/{b}?"+subresource+"&continuation-token=x").fails(400, "MalformedContinuationToken"),
		get(at("on")).fails(404, "NoSuchConfiguration"),
		get("/{b}?"+subresource).by(alt).fails(403, denied),
		get(at("one")).by(alt).fails(403, denied),
		set("one", "").by(alt).fails(403, denied),
		del(at("one")).by(alt).fails(403, denied),
		del(at("one")),
		get(at("one")).fails(404, "NoSuchConfiguration"),
		get("/{b}?"+subresource).times("<Id>", 2),

		// Invalid ids and filters are refused.
		put("/{b}?"+subresource, doc("one", "")).fails(400, "InvalidConfigurationId"),
		put(at(""), doc("one", "")).fails(400, "InvalidConfigurationId"),
		del("/{b}?"+subresource).fails(400, "InvalidConfigurationId"),
		put(at("one"), doc("two", "")).fails(400, "MalformedXML"),
		put(at("one"), doc("", "")).fails(400, badID),
		set("a%20b", "").body(doc("a b", "")).fails(400, badID),
		set(strings.Repeat("a", 65), "").fails(400, badID),
		put(at("one"), "").fails(400, "MissingRequestBodyError"),
		set("one", "<Filter></Filter>").fails(400, "MalformedXML"),
		set("one", "<Filter><Prefix>a</Prefix>"+tag("x", "1")+"</Filter>").fails(400, "MalformedXML"),
		set("one", "<Filter><And><Prefix>a</Prefix></And></Filter>").fails(400, badAnd),
	}
}

// inventorySteps returns steps that store valid and invalid inventory configurations. The reports
// that inventories write are checked by TestInventory in integration/s3.
func inventorySteps() []step {
	const target = "<Destination><S3BucketDestination><Bucket>arn:aws:s3:::lists</Bucket><Format>CSV</Format>" +
		"</S3BucketDestination></Destination>"
	const valid = "<Id>a</Id>" + target + "<IsEnabled>true</IsEnabled><Filter><Prefix>x/</Prefix></Filter>" +
		"<IncludedObjectVersions>All</IncludedObjectVersions><OptionalFields><Field>Size</Field><Field>ETag</Field>" +
		"</OptionalFields><Schedule><Frequency>Weekly</Frequency></Schedule>"
	// set stores the valid configuration, with the first occurrence of old replaced. With two empty
	// strings, it stores the configuration unchanged.
	set := func(old, replacement string) step {
		return put("/{b}?inventory&id=a", "<InventoryConfiguration>"+strings.Replace(valid, old, replacement, 1)+
			"</InventoryConfiguration>")
	}
	// The id R&D is escaped differently in XML and in the URL.
	escaped := set("<Id>a", "<Id>R&amp;D").gives(204)
	escaped.target = "/{b}?inventory&id=R%26D"
	return []step{
		get("/{b}?inventory").shows("<ListInventoryConfigurationsResult", "<IsTruncated>false</IsTruncated>"),
		set("", "").gives(204),
		get("/{b}?inventory&id=a").shows("<InventoryConfiguration", valid),
		get("/{b}?inventory").shows("<InventoryConfiguration>" + valid + "</InventoryConfiguration>"),
		get("/{b}?inventory").by(alt).fails(403, denied),
		set("All", "Old").fails(400, "MalformedXML"),
		set("Weekly", "Hourly").fails(400, "MalformedXML"),
		set("ETag", "Colour").fails(400, "MalformedXML"),
		set("CSV", "XML").fails(400, "MalformedXML"),
		set("<Prefix>x/", "<Prefix>").fails(400, "MalformedXML"),
		set("<IsEnabled>true</IsEnabled>", "").fails(400, "MalformedXML"),
		set("<Id>a", "<Id>b").fails(400, "IdMismatch"),
		set("arn:aws:s3:::", "").fails(400, "InvalidS3DestinationBucket"),
		set("CSV", "Parquet").fails(501, "NotImplemented"),
		set("ETag", "LifecycleExpirationDate").gives(204),
		del("/{b}?inventory&id=a"),
		get("/{b}?inventory&id=a").fails(404, "NoSuchConfiguration"),

		// Storing the id R&D twice must leave one configuration.
		escaped, escaped, get("/{b}?inventory").times("<Id>", 1), get(escaped.target).shows("<Id>R&amp;D</Id>"),
		del(escaped.target), get("/{b}?inventory").hides("<Id>"),
	}
}

// manyConfigurations returns steps that give a bucket more metrics configurations than fit on one
// page of a listing, and more than the name server's record of the bucket has room for.
// TestLargestRequests in integration/s3 tests the maximum number.
func manyConfigurations() []step {
	set := func(bucket string, id int, prefix string) step {
		doc := fmt.Sprintf("<MetricsConfiguration><Id>%d</Id><Filter><Prefix>%s</Prefix></Filter>"+
			"</MetricsConfiguration>", id, prefix)
		return put(fmt.Sprintf("/%s?metrics&id=%d", bucket, id), doc).gives(204)
	}
	// The ids are 100 to 200, so the first page of the listing ends with 199.
	const pageSize = 100
	var steps []step
	for i := range pageSize + 1 {
		steps = append(steps, set("{b}", 100+i, strings.Repeat("a", 1024)))
	}
	return append(steps, set("{b}", 200, "b"), get("/{b}?metrics&id=200").shows("<Prefix>b</Prefix>"),
		get("/{b}?metrics").shows("<IsTruncated>true</IsTruncated>", "<NextContinuationToken>", "<Id>199</Id>").
			hides("<Id>200</Id>"))
}

// analyticsSteps checks the export destination of an analytics configuration.
func analyticsSteps() []step {
	export := func(bucket, format string) step {
		return put("/{b}?analytics&id=e", "<AnalyticsConfiguration><Id>e</Id><StorageClassAnalysis><DataExport>"+
			"<OutputSchemaVersion>V_1</OutputSchemaVersion><Destination><S3BucketDestination><Format>"+format+
			"</Format><Bucket>"+bucket+"</Bucket><Prefix>out/</Prefix></S3BucketDestination></Destination>"+
			"</DataExport></StorageClassAnalysis></AnalyticsConfiguration>")
	}
	return []step{
		export("arn:aws:s3:::{c}", "CSV").gives(204),
		get("/{b}?analytics&id=e").shows("<Destination><S3BucketDestination><Format>CSV</Format>" +
			"<Bucket>arn:aws:s3:::{c}</Bucket><Prefix>out/</Prefix></S3BucketDestination></Destination>"),
		export("{c}", "CSV").fails(400, "InvalidDestination"),
		export("arn:aws:s3:::{c}", "ORC").fails(400, "MalformedXML"),
		put("/{b}?analytics&id=e", "<AnalyticsConfiguration><Id>e</Id></AnalyticsConfiguration>").
			fails(400, "MissingStorageClassAnalysis"),
	}
}

// tierings returns the status and the tiers of an intelligent-tiering configuration as XML. pairs
// has a name and a number of days for each tier.
func tierings(pairs ...any) string {
	out := "<Status>Enabled</Status>"
	for i := 0; i < len(pairs); i += 2 {
		out += fmt.Sprintf("<Tiering><Days>%d</Days><AccessTier>%s</AccessTier></Tiering>", pairs[i+1], pairs[i])
	}
	return out
}

// tieringSteps checks that invalid intelligent-tiering configurations are refused.
func tieringSteps() []step {
	set := func(rest string) step {
		return put("/{b}?intelligent-tiering&id=t",
			"<IntelligentTieringConfiguration><Id>t</Id>"+rest+"</IntelligentTieringConfiguration>")
	}
	const archive, deep = "ARCHIVE_ACCESS", "DEEP_ARCHIVE_ACCESS"
	return []step{
		// The archive tier needs at least 90 days, and the deep archive tier 180 to 730. Each tier
		// may occur once, and the deep one must begin later.
		set(tierings(archive, 89)).fails(400, "InvalidAccessTier").
			shows("Days specified in ARCHIVE_ACCESS tier should not be less than 90."),
		set(tierings(deep, 179)).fails(400, "InvalidAccessTier"),
		set(tierings(deep, 731)).fails(400, "InvalidAccessTier"),
		set(tierings(archive, 90, archive, 91)).fails(400, "InvalidAccessTier"),
		set(tierings(deep, 200, archive, 200)).fails(400, "InvalidAccessTier"),
		set(tierings("FROZEN", 90)).fails(400, "MalformedXML"),
		set(tierings()).fails(400, "MalformedXML"),
		set("<Status>On</Status>").fails(400, "MalformedXML"),
		set("<Filter><And><Tag><Key>x</Key></Tag><Tag><Key>x</Key></Tag></And></Filter>"+tierings(archive, 90)).
			fails(400, "InvalidAnd"),
		get("/{b}?intelligent-tiering&id=t").fails(404, "NoSuchConfiguration"),
	}
}
