package miniopolicy

import (
	"fmt"
	"strings"
	"testing"
)

// TestRefusal checks that Refusal accepts each S3 action that MinIO has, and no unknown one.
func TestRefusal(t *testing.T) {
	t.Parallel()
	with := func(action string) []byte {
		return fmt.Appendf(nil, `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"s3:%s",`+
			`"Resource":"arn:aws:s3:::*"}]}`, action)
	}
	for action := range strings.FieldsSeq(`* Get* AbortMultipartUpload BypassGovernanceRetention CreateBucket
		DeleteBucket DeleteBucketCors DeleteBucketPolicy DeleteObject DeleteObjectTagging DeleteObjectVersion
		DeleteObjectVersionTagging ForceDeleteBucket GetBucketCors GetBucketLocation GetBucketNotification
		GetBucketObjectLockConfiguration GetBucketPolicy GetBucketPolicyStatus GetBucketTagging GetBucketVersioning
		GetEncryptionConfiguration GetLifecycleConfiguration GetObject GetObjectAttributes GetObjectLegalHold
		GetObjectRetention GetObjectTagging GetObjectVersion GetObjectVersionAttributes GetObjectVersionForReplication
		GetObjectVersionTagging GetReplicationConfiguration HeadBucket ListAllMyBuckets ListBucket
		ListBucketMultipartUploads ListBucketVersions ListMultipartUploadParts ListenBucketNotification
		ListenNotification PutBucketCors PutBucketNotification PutBucketObjectLockConfiguration PutBucketPolicy
		PutBucketTagging PutBucketVersioning PutEncryptionConfiguration PutLifecycleConfiguration PutObject
		PutObjectFanOut PutObjectLegalHold PutObjectRetention PutObjectTagging PutObjectVersionTagging
		PutReplicationConfiguration ReplicateDelete ReplicateObject ReplicateTags ResetBucketReplicationState
		RestoreObject`) {
		if reason := Refusal(with(action)); reason != "" {
			t.Errorf("%s: the policy %s", action, reason)
		}
	}
	if reason := Refusal(with("Nonsense")); reason != "has an unknown action" {
		t.Errorf("got %q", reason)
	}
}

// TestAllowWithoutResource checks that Convert drops an Allow without a Resource, and says so.
func TestAllowWithoutResource(t *testing.T) {
	t.Parallel()
	list, notes := Convert([]byte(`{"Statement":[{"Effect":"Allow","Action":"s3:*"}]}`))
	if len(list) != 0 || len(notes) != 1 {
		t.Errorf("got %+v, %q", list, notes)
	}
}
