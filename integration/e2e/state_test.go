//go:build linux

package e2e

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"testing"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

// state updates a state file as Terraform's S3 backend does. The lock is an object, which a writer
// creates with If-None-Match: *, and which is deleted afterwards. Writers compete for the lock in
// many rounds. Each round must have exactly one winner, which increments the serial number in the
// state. Then the writers compete without a lock, using If-Match with the ETag of the state. No
// increment may be lost.
func state(t *testing.T, s *remote) {
	const writers, rounds, increments = 2, 60, 25
	c := newSDK(s)
	c.makeBucket(t, "state")
	// put writes an object with the headers If-Match and If-None-Match. An empty one is left out.
	put := func(key, body, ifMatch, ifNoneMatch string) error {
		in := &awss3.PutObjectInput{Bucket: ptr("state"), Key: &key, Body: bytes.NewReader([]byte(body))}
		if ifMatch != "" {
			in.IfMatch = &ifMatch
		}
		if ifNoneMatch != "" {
			in.IfNoneMatch = &ifNoneMatch
		}
		_, err := c.c.PutObject(t.Context(), in)
		return err
	}
	read := func() (serial int, etag string, err error) {
		out, err := c.c.GetObject(t.Context(), &awss3.GetObjectInput{Bucket: ptr("state"),
			Key: ptr("env/terraform.tfstate")})
		if err != nil {
			return 0, "", err
		}
		defer out.Body.Close()
		b, err := io.ReadAll(out.Body)
		if err != nil {
			return 0, "", err
		}
		var doc struct{ Serial int }
		if err := json.Unmarshal(b, &doc); err != nil {
			return 0, "", err
		}
		return doc.Serial, *out.ETag, nil
	}
	document := func(serial int) string { return fmt.Sprintf(`{"serial":%d}`, serial) }

	// If-None-Match: * must let the state be created only once.
	if err := put("env/terraform.tfstate", document(0), "", "*"); err != nil {
		t.Fatal(err)
	}
	if err := put("env/terraform.tfstate", document(0), "", "*"); !preconditionFailed(err) {
		t.Fatalf("a second first version: %v", err)
	}

	// The writers compete for the lock.
	for round := range rounds {
		var mu sync.Mutex
		var winners int
		parallel(t, writers, func(w int) error {
			err := put("env/terraform.tfstate.tflock", fmt.Sprintf(`{"ID":"%d-%d"}`, round, w), "", "*")
			if preconditionFailed(err) {
				return nil
			}
			if err != nil {
				return err
			}
			mu.Lock()
			winners++
			mu.Unlock()
			serial, etag, err := read()
			if err != nil {
				return err
			}
			if serial != round {
				return fmt.Errorf("round %d: the winner reads serial %d", round, serial)
			}
			return put("env/terraform.tfstate", document(serial+1), etag, "")
		})
		if winners != 1 {
			t.Fatalf("round %d has %d winners", round, winners)
		}
		c.remove(t, "state", "env/terraform.tfstate.tflock")
	}

	// The writers compete without a lock, and retry when they lose.
	lost := 0
	var mu sync.Mutex
	parallel(t, writers, func(int) error {
		for done := 0; done < increments; {
			serial, etag, err := read()
			if err != nil {
				return err
			}
			err = put("env/terraform.tfstate", document(serial+1), etag, "")
			switch {
			case preconditionFailed(err):
				mu.Lock()
				lost++
				mu.Unlock()
			case err != nil:
				return err
			default:
				done++
			}
		}
		return nil
	})
	serial, _, err := read()
	if want := rounds + writers*increments; err != nil || serial != want {
		t.Errorf("the document ends at serial %d (%v), want %d", serial, err, want)
	}
	t.Logf("%d rounds with a lock, one winner each; %d increments by If-Match, %d attempts lost", rounds,
		writers*increments, lost)
}

// preconditionFailed reports whether a conditional write failed with 412, or with 409 because of a
// concurrent write.
func preconditionFailed(err error) bool {
	var api smithy.APIError
	var resp *smithyhttp.ResponseError
	if !errors.As(err, &api) || !errors.As(err, &resp) {
		return false
	}
	switch resp.HTTPStatusCode() {
	case http.StatusPreconditionFailed:
		return api.ErrorCode() == "PreconditionFailed"
	case http.StatusConflict:
		return api.ErrorCode() == "ConditionalRequestConflict"
	}
	return false
}
