package notify

import "testing"

const amazonARN, minioARN = "arn:aws:sqs:::q", "arn:minio:sqs::q:webhook"

// filtered returns a rule for all new objects whose keys have the prefix and the suffix.
func filtered(arn, prefix, suffix string) Rule {
	return Rule{ARN: arn, Events: []string{"s3:ObjectCreated:*"}, Prefix: prefix, Suffix: suffix}
}

// TestFilterReadings checks which keys a rule's filter selects. With an ARN of Amazon, the filter
// matches literally or URL-decoded. With one of MinIO, it matches literally, and * stands for any
// text.
func TestFilterReadings(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		arn, prefix, suffix, key string
		want                     bool
	}{
		{amazonARN, "day%3D1/", "", "day=1/a", true},
		{amazonARN, "day%3d1%2F", "", "day=1/a", true},
		{amazonARN, "day%3D1/", "", "day%3D1/a", true},
		{amazonARN, "day%3D1/", "", "day=2/a", false},
		{amazonARN, "day=1/", "", "day=1/a", true},
		{amazonARN, "day=1/", "", "day%3D1/a", false},
		{amazonARN, "new+scans/", "", "new scans/a", true},
		{amazonARN, "c++/", "", "c++/a", true},
		{amazonARN, "c%2B%2B/", "", "c++/a", true},
		{amazonARN, "c%2B%2B/", "", "c  /a", false},
		{amazonARN, "100%/", "", "100%/a", true},
		{amazonARN, "a%2520", "", "a b", false},
		{amazonARN, "c++/", "+%281%29.%C3%A4", "c++/a (1).ä", true},
		{amazonARN, "", "*.jpg", "a.jpg", false},
		{minioARN, "c++/", "", "c++/a", true},
		{minioARN, "c++/", "", "c  /a", false},
		{minioARN, "", "*.jpg", "a.jpg", true},
		{minioARN, "in/*", "", "in/a", true},
		{minioARN, "users/*/in/", ".csv", "users/ann/in/a.csv", true},
		{minioARN, "users/*/in/", ".csv", "users/ann/out/a.csv", false},
		{minioARN, "users/*/in/", ".csv", "old/users/ann/in/a.csv", false},
		{minioARN, "users/*/in/", ".csv", "users/ann/in/a.txt", false},
	} {
		conf := Configuration{Rules: []Rule{filtered(tc.arn, tc.prefix, tc.suffix)}}
		if got := conf.Wants("ObjectCreated:Put", tc.key); got != tc.want {
			t.Errorf("%+v: got %t", tc, got)
		}
	}
}

// TestEncodedOverlaps checks that two prefixes overlap if they do literally or after URL decoding,
// but not if only one of them is decoded.
func TestEncodedOverlaps(t *testing.T) {
	t.Parallel()
	for prefixes, want := range map[[2]string]bool{
		{"day%3D1/", "day=1/a"}: true, {"a+b", "a%20b"}: true, {"a+b", "a%2Bb"}: false, {"a%3D1", "a=2"}: false,
	} {
		a := filtered(amazonARN, prefixes[0], "")
		b := filtered(amazonARN, prefixes[1], "")
		if a.Overlaps(&b) != want || b.Overlaps(&a) != want {
			t.Errorf("%q overlap: want %t", prefixes, want)
		}
	}
}
