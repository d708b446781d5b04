package miniopolicy

import "testing"

func TestWithinBucket(t *testing.T) {
	t.Parallel()
	doc := func(statements string) string { return `{"Statement":[` + statements + `]}` }
	for in, want := range map[string]string{
		`{"Resource":"arn:aws:s3:::*"}`:            `{"Resource":["arn:aws:s3:::box","arn:aws:s3:::box/*"]}`,
		`{"NotResource":["arn:aws:s3:::bo*/*.a"]}`: `{"NotResource":["arn:aws:s3:::box/*.a"]}`,
		`{"Resource":"arn:aws:s3:::*/a"}`:          `{"Resource":["arn:aws:s3:::box/*/a","arn:aws:s3:::box/a"]}`,

		`{"Action":["s3:ListAllMyBuckets","s3:GetObject","s3:Mistake"]}`: `{"Action":["s3:GetObject","s3:Mistake"]}`,
		`{"Action":"s3:ListAllMyBuckets"},{"Action":"s3:*"}`:             `{"Action":"s3:*"}`,

		// An empty string as the wanted result means that the statement stays as it is.
		`{"Resource": ["arn:aws:s3:::other*", "arn:aws:s3:::box/*"], "Action": "s3:ListBucket"}`: "",
		`{"Action":"s3:ListAllMyBuckets"}`: "", `1`: "",
	} {
		if want == "" {
			want = in
		}
		if got := string(WithinBucket([]byte(doc(in)), "box")); got != doc(want) {
			t.Errorf("%s: got %s", in, got)
		}
	}
}
