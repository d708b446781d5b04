package conform

import "strings"

// notificationCases test the configuration of event notifications. No events are sent, because a
// Site has no notification targets. The tests of gateway/notify and integration/brokers cover the
// delivery of events.
func notificationCases() section {
	const (
		skip      = "x-amz-skip-destination-validation: true"
		created   = "<Event>s3:ObjectCreated:*</Event>"
		arn       = "arn:aws:sns:us-east-1:123456789012:events"
		topic     = "<Topic>" + arn + "</Topic>"
		begin     = `<NotificationConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/">`
		end       = "</NotificationConfiguration>"
		none      = begin + end
		bad       = "InvalidArgument"
		ambiguous = "Configuration is ambiguously defined. Cannot have overlapping suffixes in two rules if the " +
			"prefixes are overlapping for the same event type."
	)
	doc := func(rules ...string) string {
		return begin + strings.Join(rules, "") + end
	}
	rule := func(kind, content string) string {
		return "<" + kind + "Configuration>" + content + "</" + kind + "Configuration>"
	}
	filter := func(nameAndValue ...string) string {
		b := "<Filter><S3Key>"
		for i := 0; i < len(nameAndValue); i += 2 {
			b += "<FilterRule><Name>" + nameAndValue[i] + "</Name><Value>" + nameAndValue[i+1] + "</Value></FilterRule>"
		}
		return b + "</S3Key></Filter>"
	}
	// set stores rules, and tells the server not to check that their targets exist.
	set := func(rules ...string) step { return put("/{b}?notification", doc(rules...)).with(skip) }
	refused := func(text string, rules ...string) step { return set(rules...).fails(400, bad).shows(text) }
	jpg := rule("Topic", "<Id>jpg</Id>"+topic+created+filter("prefix", "images/", "Suffix", ".jpg"))
	removed := rule("Queue", "<Id>gone</Id><Queue>arn:aws:sqs:::q</Queue><Event>s3:ObjectRemoved:Delete</Event>"+
		"<Event>s3:LifecycleExpiration:*</Event>")
	tagged := rule("CloudFunction", "<Id>f</Id><CloudFunction>arn:aws:lambda:us-east-1:1:function:f</CloudFunction>"+
		"<Event>s3:ObjectTagging:*</Event>")
	return section{"notifications", []testCase{
		{"rules", []step{
			get("/{b}?notification").shows(none),
			set(jpg, removed, tagged),
			get("/{b}?notification").inOrder("<TopicConfiguration><Id>jpg</Id>", topic, created,
				// The reply spells the name of the filter rule "Prefix", although the request had
				// "prefix".
				filter("Prefix", "images/", "Suffix", ".jpg"), "</TopicConfiguration>", removed, tagged),
			set(rule("Topic", topic+created)),
			get("/{b}?notification").shows(topic).hides("jpg", "<Id></Id>", "Filter"),
			get("/{b}?notification").by(alt).fails(403, denied),
			set().by(alt).fails(403, denied),
			put("/{b}?notification", doc()),
			get("/{b}?notification").hides("Topic"),
			get("/{c}?notification").fails(404, "NoSuchBucket"),
		}},
		{"events", []step{
			set(rule("Topic", topic+"<Event>s3:ObjectLifecycle:Expiration:Current</Event>"+
				"<Event>s3:ObjectLifecycle:Expiration:AbortMultipartUpload</Event><Event>s3:ObjectAcl:Put</Event>"+
				"<Event>s3:Replication:OperationCompletedReplication</Event>"+
				"<Event>s3:ReducedRedundancyLostObject</Event>")),
			refused("The event is not supported for notifications",
				rule("Topic", topic+"<Event>s3:ObjectEaten</Event>")).
				shows("<ArgumentName>Event</ArgumentName><ArgumentValue>s3:ObjectEaten</ArgumentValue>"),
			set(rule("Topic", topic)).fails(400, "MalformedXML"),
			set(rule("Topic", created)).fails(400, "MalformedXML"),
			put("/{b}?notification", "").fails(400, "MissingRequestBodyError"),
			put("/{b}?notification", "<a/>").fails(400, "MalformedXML"),
			set("<EventBridgeConfiguration/>").fails(501, "NotImplemented"),
		}},
		{"filters", []step{
			refused("filter rule name must be either prefix or suffix",
				rule("Topic", topic+created+filter("infix", "a"))),
			refused("Cannot specify more than one prefix rule in a filter.",
				rule("Topic", topic+created+filter("prefix", "a", "Prefix", "b"))),
			refused("Cannot specify more than one suffix rule in a filter.",
				rule("Topic", topic+created+filter("suffix", "a", "suffix", "b"))),
			refused("Size of filter rule value cannot exceed 1024 bytes in UTF-8 representation",
				rule("Topic", topic+created+filter("prefix", strings.Repeat("a", 1025)))),
			refused(ambiguous, jpg, rule("Topic", topic+"<Event>s3:ObjectCreated:Put</Event>")),
			refused(ambiguous, jpg, rule("Topic", topic+created+filter("prefix", "images/a", "suffix", "g"))),
			set(jpg, rule("Topic", topic+created+filter("prefix", "images/", "suffix", ".png"))),
			refused("Same ID used for multiple configurations. IDs must be unique.", jpg,
				rule("Topic", "<Id>jpg</Id>"+topic+"<Event>s3:ObjectAcl:Put</Event>")),
		}},
		{"targets", []step{
			refused("The ARN is not well formed", rule("Topic", "<Topic>events</Topic>"+created)),
			refused("The ARN is not well formed", rule("Topic", "<Topic>arn:aws:sqs:::events</Topic>"+created)),
			set(rule("Topic", "<Topic>arn:aws:sns:mars-1::events</Topic>"+created)),
			// Without the header that skips the validation, the server finds that no target exists.
			put("/{b}?notification", doc(jpg, removed, tagged)).fails(400, bad).
				shows("Unable to validate the following destination configurations",
					"<ArgumentName1>"+arn+"</ArgumentName1>",
					"<ArgumentValue1>The destination topic does not exist</ArgumentValue1>",
					"<ArgumentName2>arn:aws:sqs:::q</ArgumentName2>",
					"<ArgumentValue2>The destination queue does not exist</ArgumentValue2>",
					"<ArgumentName3>arn:aws:lambda:us-east-1:1:function:f, null</ArgumentName3>",
					"<ArgumentValue3>Not authorized to invoke function "+
						"[arn:aws:lambda:us-east-1:1:function:f]</ArgumentValue3>"),
			get("/{b}?notification").hides("jpg"),
		}},
	}}
}
