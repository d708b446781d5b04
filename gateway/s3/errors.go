package s3

import "net/http"

// Error is an error as S3 shows it to a client. Code and Status are part of the protocol, and
// Message is for people. The Err variables are shared and must not be changed: [Error.With] returns
// a copy with another message. Compare with errors.Is(err, s3.ErrNoSuchKey), which compares codes,
// or get the *Error from a chain with errors.AsType[*s3.Error].
type Error struct {
	Code    string // as in the API reference, "Error responses"
	Message string // a sentence without secrets
	Status  int    // HTTP status
}

func (e *Error) Error() string { return e.Code + ": " + e.Message }

// Is reports whether target is an *Error with the same code.
func (e *Error) Is(target error) bool {
	t, ok := target.(*Error)
	return ok && t.Code == e.Code
}

// With returns an error with the same code and status and another message.
func (e *Error) With(message string) *Error {
	return &Error{Code: e.Code, Message: message, Status: e.Status}
}

// The errors that this server returns (API reference, "Error responses", and the pages of the
// operations). When a code has several statuses, the most common one is here.
var (
	ErrAccessDenied = &Error{"AccessDenied",
		"Access Denied.", http.StatusForbidden}
	ErrLocked                        = ErrAccessDenied.With("Access Denied because object protected by object lock.")
	ErrAccessControlListNotSupported = &Error{"AccessControlListNotSupported",
		"The bucket does not allow ACLs.", http.StatusBadRequest}
	ErrAmbiguousGrantByEmailAddress = &Error{"AmbiguousGrantByEmailAddress",
		"The e-mail address that you provided is associated with more than one account.", http.StatusBadRequest}
	ErrAuthorizationHeaderMalformed = &Error{"AuthorizationHeaderMalformed",
		"The authorization header that you provided is not valid.", http.StatusBadRequest}
	ErrAuthorizationQueryParameters = &Error{"AuthorizationQueryParametersError",
		"The authorization query parameters that you provided are not valid.", http.StatusBadRequest}
	ErrBadDigest = &Error{"BadDigest",
		"The Content-MD5 or checksum value that you specified did not match what the server received.",
		http.StatusBadRequest}
	ErrBadRequest = &Error{"BadRequest",
		"The request is not valid.", http.StatusBadRequest}
	ErrBucketAlreadyExists = &Error{"BucketAlreadyExists",
		"The requested bucket name is not available. The bucket namespace is shared by all users of the system. " +
			"Select a different name and try again.", http.StatusConflict}
	ErrBucketAlreadyOwnedByYou = &Error{"BucketAlreadyOwnedByYou",
		"The bucket that you tried to create already exists, and you own it.", http.StatusConflict}
	ErrBucketNotEmpty = &Error{"BucketNotEmpty",
		"The bucket that you tried to delete is not empty.", http.StatusConflict}
	ErrContentLost = &Error{"ContentLost",
		"The content of this object is lost. Upload it again, or delete it.", http.StatusGone}
	ErrEntityTooLarge = &Error{"EntityTooLarge",
		"Your proposed upload exceeds the maximum allowed object size.", http.StatusBadRequest}
	ErrEntityTooSmall = &Error{"EntityTooSmall",
		"Your proposed upload is smaller than the minimum allowed object size.", http.StatusBadRequest}
	ErrInvalidEncryptionAlgorithm = &Error{"InvalidEncryptionAlgorithmError",
		"The Encryption request you specified is not valid. Supported value: AES256.", http.StatusBadRequest}
	ErrExpiredToken = &Error{"ExpiredToken",
		"The provided token has expired.", http.StatusBadRequest}
	ErrIllegalVersioningConfiguration = &Error{"IllegalVersioningConfigurationException",
		"The versioning configuration specified in the request is not valid.", http.StatusBadRequest}
	ErrIncompleteBody = &Error{"IncompleteBody",
		"You did not provide the number of bytes specified by the Content-Length HTTP header.", http.StatusBadRequest}
	ErrIncorrectNumberOfFilesInPost = &Error{"IncorrectNumberOfFilesInPostRequest",
		"POST requires exactly one file upload per request.", http.StatusBadRequest}
	ErrInsufficientStorage = &Error{"InsufficientStorage",
		"The storage has no room for this request. Reads and deletions go on.", http.StatusInsufficientStorage}
	ErrInternalError = &Error{"InternalError",
		"An internal error occurred. Try again.", http.StatusInternalServerError}
	ErrInvalidAccessKeyID = &Error{"InvalidAccessKeyId",
		"The access key ID that you provided does not exist in our records.", http.StatusForbidden}
	ErrInvalidArgument = &Error{"InvalidArgument",
		"A specified argument was not valid.", http.StatusBadRequest}
	ErrInvalidBucketACLWithOwnership = &Error{"InvalidBucketAclWithObjectOwnership",
		"Bucket cannot have ACLs set with ObjectOwnership's BucketOwnerEnforced setting.", http.StatusBadRequest}
	ErrInvalidBucketName = &Error{"InvalidBucketName",
		"The specified bucket is not valid.", http.StatusBadRequest}
	ErrInvalidBucketState = &Error{"InvalidBucketState",
		"The request is not valid for the current state of the bucket.", http.StatusConflict}
	ErrInvalidChunkSize = &Error{"InvalidChunkSizeError",
		"Only the last chunk is allowed to have a size less than 8192 bytes", http.StatusForbidden}
	ErrInvalidDigest = &Error{"InvalidDigest",
		"The Content-MD5 or checksum value that you specified is not valid.", http.StatusBadRequest}
	ErrInvalidLocationConstraint = &Error{"InvalidLocationConstraint",
		"The specified location constraint is not valid.", http.StatusBadRequest}
	ErrInvalidObjectState = &Error{"InvalidObjectState",
		"Restore is not allowed for the object's current storage class.", http.StatusForbidden}
	ErrInvalidPart = &Error{"InvalidPart",
		"One or more of the specified parts could not be found. The part might not have been uploaded, or the " +
			"specified entity tag might not have matched the part's entity tag.", http.StatusBadRequest}
	ErrInvalidPartOrder = &Error{"InvalidPartOrder",
		"The list of parts was not in ascending order. Parts must be ordered by part number.", http.StatusBadRequest}
	ErrInvalidPolicyDocument = &Error{"InvalidPolicyDocument",
		"The content of the form does not meet the conditions specified in the policy document.", http.StatusBadRequest}
	ErrInvalidRange = &Error{"InvalidRange",
		"The requested range is not satisfiable.", http.StatusRequestedRangeNotSatisfiable}
	ErrInvalidRedirectLocation = &Error{"InvalidRedirectLocation",
		"The website redirect location must have a prefix of 'http://' or 'https://' or '/'.", http.StatusBadRequest}
	ErrInvalidRequest = &Error{"InvalidRequest",
		"The request is not valid.", http.StatusBadRequest}
	ErrInvalidRetentionPeriod = &Error{"InvalidRetentionPeriod",
		"The retention period must be a positive integer value.", http.StatusBadRequest}
	ErrInvalidStorageClass = &Error{"InvalidStorageClass",
		"The storage class that you specified is not valid.", http.StatusBadRequest}
	ErrInvalidTag = &Error{"InvalidTag",
		"The tag provided was not valid.", http.StatusBadRequest}
	ErrInvalidTargetBucketForLogging = &Error{"InvalidTargetBucketForLogging",
		"The target bucket for logging does not exist, is not owned by you, or does not have the appropriate grants " +
			"for the log-delivery group.", http.StatusBadRequest}
	ErrInvalidToken = &Error{"InvalidToken",
		"The provided token is malformed or otherwise not valid.", http.StatusBadRequest}
	ErrInvalidURI = &Error{"InvalidURI",
		"Couldn't parse the specified URI.", http.StatusBadRequest}
	ErrKeyTooLong = &Error{"KeyTooLongError",
		"Your key is too long.", http.StatusBadRequest}
	ErrMalformedACL = &Error{"MalformedACLError",
		"The ACL that you provided was not well formed or did not validate against our published schema.",
		http.StatusBadRequest}
	ErrMalformedPolicy = &Error{"MalformedPolicy",
		"The policy is not valid.", http.StatusBadRequest}
	ErrMalformedPOSTRequest = &Error{"MalformedPOSTRequest",
		"The body of your POST request is not well-formed multipart/form-data.", http.StatusBadRequest}
	ErrMalformedTrailer = &Error{"MalformedTrailerError",
		"The request contained trailing data that was not well-formed or did not conform to our published schema.",
		http.StatusBadRequest}
	ErrKMSInvalidState = &Error{"KMS.KMSInvalidStateException",
		"The request was rejected because the state of the specified resource is not valid for this request.",
		http.StatusBadRequest}
	ErrKMSNotFound = &Error{"KMS.NotFoundException",
		"The request was rejected because the specified entity or resource could not be found.", http.StatusBadRequest}
	ErrMalformedXML = &Error{"MalformedXML",
		"The XML that you provided was not well formed or did not validate against our published schema.",
		http.StatusBadRequest}
	ErrMaxMessageLengthExceeded = &Error{"MaxMessageLengthExceeded",
		"Your request was too large.", http.StatusBadRequest}
	ErrMaxPostPreDataLengthExceeded = &Error{"MaxPostPreDataLengthExceededError",
		"Your POST request fields preceding the upload file were too large.", http.StatusBadRequest}
	ErrMetadataTooLarge = &Error{"MetadataTooLarge",
		"Your metadata headers exceed the maximum allowed metadata size.", http.StatusBadRequest}
	ErrMethodNotAllowed = &Error{"MethodNotAllowed",
		"The specified method is not allowed against this resource.", http.StatusMethodNotAllowed}
	ErrMissingContentLength = &Error{"MissingContentLength",
		"You must provide the Content-Length HTTP header.", http.StatusLengthRequired}
	ErrMissingRequestBody = &Error{"MissingRequestBodyError",
		"Request body is empty.", http.StatusBadRequest}
	ErrMissingSecurityHeader = &Error{"MissingSecurityHeader",
		"Your request is missing a required header.", http.StatusBadRequest}
	ErrNoSuchBucket = &Error{"NoSuchBucket",
		"The specified bucket does not exist.", http.StatusNotFound}
	ErrNoSuchBucketPolicy = &Error{"NoSuchBucketPolicy",
		"The specified bucket does not have a bucket policy.", http.StatusNotFound}
	ErrNoSuchConfiguration = &Error{"NoSuchConfiguration",
		"The specified configuration does not exist.", http.StatusNotFound}
	ErrNoSuchCORSConfiguration = &Error{"NoSuchCORSConfiguration",
		"The CORS configuration does not exist.", http.StatusNotFound}
	ErrNoSuchKey = &Error{"NoSuchKey",
		"The specified key does not exist.", http.StatusNotFound}
	ErrNoSuchLifecycleConfiguration = &Error{"NoSuchLifecycleConfiguration",
		"The lifecycle configuration does not exist.", http.StatusNotFound}
	ErrNoSuchObjectLockConfiguration = &Error{"NoSuchObjectLockConfiguration",
		"The specified object does not have an ObjectLock configuration.", http.StatusNotFound}
	ErrNoSuchPublicAccessBlock = &Error{"NoSuchPublicAccessBlockConfiguration",
		"The public access block configuration was not found.", http.StatusNotFound}
	ErrNoSuchTagSet = &Error{"NoSuchTagSet",
		"The TagSet does not exist.", http.StatusNotFound}
	ErrNoSuchUpload = &Error{"NoSuchUpload",
		"The specified multipart upload does not exist. The upload ID might not be valid, or the multipart upload " +
			"might have been aborted or completed.", http.StatusNotFound}
	ErrNoSuchVersion = &Error{"NoSuchVersion",
		"The version ID specified in the request does not match an existing version.", http.StatusNotFound}
	ErrNoSuchWebsiteConfiguration = &Error{"NoSuchWebsiteConfiguration",
		"The specified bucket does not have a website configuration.", http.StatusNotFound}
	ErrNotImplemented = &Error{"NotImplemented",
		"A header, parameter or operation that you asked for is not implemented.", http.StatusNotImplemented}
	ErrNotModified = &Error{"NotModified",
		"Not Modified", http.StatusNotModified}
	ErrObjectLockConfigurationNotFound = &Error{"ObjectLockConfigurationNotFoundError",
		"Object Lock configuration does not exist for this bucket.", http.StatusNotFound}
	ErrOperationAborted = &Error{"OperationAborted",
		"A conflicting conditional operation is currently in progress against this resource. Try again.",
		http.StatusConflict}
	ErrOwnershipControlsNotFound = &Error{"OwnershipControlsNotFoundError",
		"The bucket ownership controls were not found.", http.StatusNotFound}
	ErrPreconditionFailed = &Error{"PreconditionFailed",
		"At least one of the preconditions that you specified did not hold.", http.StatusPreconditionFailed}
	ErrReplicationConfigurationNotFound = &Error{"ReplicationConfigurationNotFoundError",
		"The replication configuration was not found.", http.StatusNotFound}
	ErrRequestExpired = &Error{"AccessDenied",
		"Request has expired.", http.StatusForbidden}
	ErrRequestIsNotMultiPartContent = &Error{"RequestIsNotMultiPartContent",
		"A bucket POST request must be of the enclosure-type multipart/form-data.", http.StatusPreconditionFailed}
	ErrRequestTimeout = &Error{"RequestTimeout",
		"Your socket connection to the server was not read from or written to within the timeout period.",
		http.StatusBadRequest}
	ErrQuotaExceeded = &Error{"QuotaExceeded",
		"The storage quota is exceeded.", http.StatusForbidden}
	ErrRequestTimeTooSkewed = &Error{"RequestTimeTooSkewed",
		"The difference between the request time and the server's time is too large.", http.StatusForbidden}
	ErrServerSideEncryptionConfigNotFound = &Error{"ServerSideEncryptionConfigurationNotFoundError",
		"The server side encryption configuration was not found.", http.StatusNotFound}
	ErrServiceUnavailable = &Error{"ServiceUnavailable",
		"The service is unavailable now. Try again.", http.StatusServiceUnavailable}
	ErrSignatureDoesNotMatch = &Error{"SignatureDoesNotMatch",
		"The request signature that the server calculated does not match the signature that you provided. Check " +
			"your secret access key and signing method.", http.StatusForbidden}
	ErrSlowDown = &Error{"SlowDown",
		"Please reduce your request rate.", http.StatusServiceUnavailable}
	ErrUnexpectedContent = &Error{"UnexpectedContent",
		"This request contains unsupported content.", http.StatusBadRequest}
	ErrUnresolvableGrantByEmailAddress = &Error{"UnresolvableGrantByEmailAddress",
		"The e-mail address that you provided does not match any account on record.", http.StatusBadRequest}
	ErrUserKeyMustBeSpecified = &Error{"UserKeyMustBeSpecified",
		"User key must be specified.", http.StatusBadRequest}
	// ErrVersionExists is returned only when versions are imported from another store. Amazon S3
	// has no such error.
	ErrVersionExists = &Error{"VersionAlreadyExists",
		"The key has a different version with this id, or a newer null version.", http.StatusConflict}
	ErrXAmzContentSHA256Mismatch = &Error{"XAmzContentSHA256Mismatch",
		"The provided 'x-amz-content-sha256' header does not match what was computed.", http.StatusBadRequest}
)
