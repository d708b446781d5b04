package s3

import "encoding/xml"

// BucketLogging is where the access logs of a bucket go.
type BucketLogging struct {
	Bucket, Prefix string
	KeyFormat      LogKeyFormat
	Grants         []Grant // the ACL of the log objects; used only for replies
}

// LogKeyFormat is the form of the names of log objects. Buckets store the format as its number, so
// new formats must be added at the end.
type LogKeyFormat uint8

// The formats of the names of log objects.
const (
	LogKeyDefault        LogKeyFormat = iota // the request named no format; works like LogKeySimple
	LogKeySimple                             // the format that S3 calls SimplePrefix
	LogKeyByEventTime                        // S3's PartitionedPrefix, by the day of the requests
	LogKeyByDeliveryTime                     // S3's PartitionedPrefix, by the time of the delivery
)

const eventTime, deliveryTime = "EventTime", "DeliveryTime"

// Write writes the document. A nil BucketLogging stands for a bucket without logs.
func (l *BucketLogging) Write(x *XML) {
	x.Begin("BucketLoggingStatus")
	defer x.Close("BucketLoggingStatus")
	if l == nil {
		return
	}
	x.Open("LoggingEnabled")
	x.Text("TargetBucket", l.Bucket)
	if len(l.Grants) > 0 {
		x.grants("TargetGrants", l.Grants)
	}
	if l.KeyFormat != LogKeyDefault {
		x.Open("TargetObjectKeyFormat")
		if l.KeyFormat == LogKeySimple {
			x.Empty("SimplePrefix")
		} else {
			source := eventTime
			if l.KeyFormat == LogKeyByDeliveryTime {
				source = deliveryTime
			}
			x.Open("PartitionedPrefix")
			x.Text("PartitionDateSource", source)
			x.Close("PartitionedPrefix")
		}
		x.Close("TargetObjectKeyFormat")
	}
	x.Text("TargetPrefix", l.Prefix)
	x.Close("LoggingEnabled")
}

// BucketLoggingStatus is the document of PutBucketLogging.
type BucketLoggingStatus struct {
	XMLName xml.Name `xml:"BucketLoggingStatus"`
	Enabled *struct {
		Bucket string     `xml:"TargetBucket"`
		Prefix *string    `xml:"TargetPrefix"`
		Grants *grantsXML `xml:"TargetGrants"`
		Format *struct {
			Simple      *struct{} `xml:"SimplePrefix"`
			Partitioned *struct {
				Source string `xml:"PartitionDateSource"`
			} `xml:"PartitionedPrefix"`
		} `xml:"TargetObjectKeyFormat"`
	} `xml:"LoggingEnabled"`
}

// Parse returns the logging that the document asks for, and the grants for the log objects. l is
// nil if the document switches logging off. Parse returns ErrMalformedXML when an element is
// missing or has a wrong value.
func (d *BucketLoggingStatus) Parse() (l *BucketLogging, grants []GivenGrant, err error) {
	in := d.Enabled
	if in == nil {
		return nil, nil, nil
	}
	if in.Bucket == "" || in.Prefix == nil {
		return nil, nil, MalformedXML("LoggingEnabled needs a TargetBucket and a TargetPrefix.")
	}
	l = &BucketLogging{Bucket: in.Bucket, Prefix: *in.Prefix}
	if in.Grants != nil {
		var ok bool
		grants, ok = in.Grants.parse()
		if !ok {
			return nil, nil, MalformedXML(badGrantee)
		}
	}
	if f := in.Format; f != nil {
		switch {
		case (f.Simple == nil) == (f.Partitioned == nil): // both formats are given, or neither
			return nil, nil, ErrMalformedXML
		case f.Simple != nil:
			l.KeyFormat = LogKeySimple
		case f.Partitioned.Source == eventTime || f.Partitioned.Source == "":
			l.KeyFormat = LogKeyByEventTime
		case f.Partitioned.Source == deliveryTime:
			l.KeyFormat = LogKeyByDeliveryTime
		default:
			return nil, nil, ErrMalformedXML
		}
	}
	return l, grants, nil
}
