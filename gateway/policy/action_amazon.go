package policy

import "strings"

// unusedActions are the actions of Amazon S3 that no operation here needs (Service Authorization
// Reference, "Actions defined by Amazon S3"). Policies may name them, without effect.
var unusedActions = map[level][]string{
	onObject: strings.Fields(`
		s3:DeleteObjectAnnotation s3:DeleteObjectVersionAnnotation s3:GetIncompleteUpload
		s3:GetObjectVersionAnnotationForReplication s3:GetObjectVersionTorrent s3:PutObjectAnnotation
		s3:PutObjectVersionAnnotation s3:ReplicateObjectAnnotation`),
	onBucket: strings.Fields(`
		s3:AllowVendedLogDeliveryForResource s3:CreateBucketMetadataTableConfiguration
		s3:DeleteBucketMetadataTableConfiguration s3:GetBucketDefaultStorageClass
		s3:GetBucketMetadataTableConfiguration s3:PauseReplication s3:PutBucketDefaultStorageClass
		s3:UpdateBucketMetadataAnnotationTableConfiguration s3:UpdateBucketMetadataInventoryTableConfiguration
		s3:UpdateBucketMetadataJournalTableConfiguration`),
	elsewhere: strings.Fields(`
		s3:AssociateAccessGrantsIdentityCenter s3:CreateAccessGrant s3:CreateAccessGrantsInstance
		s3:CreateAccessGrantsLocation s3:CreateAccessPoint s3:CreateAccessPointForObjectLambda s3:CreateJob
		s3:CreateMultiRegionAccessPoint s3:CreateStorageLensGroup s3:DeleteAccessGrant s3:DeleteAccessGrantsInstance
		s3:DeleteAccessGrantsInstanceResourcePolicy s3:DeleteAccessGrantsLocation s3:DeleteAccessPoint
		s3:DeleteAccessPointForObjectLambda s3:DeleteAccessPointPolicy s3:DeleteAccessPointPolicyForObjectLambda
		s3:DeleteJobTagging s3:DeleteMultiRegionAccessPoint s3:DeleteStorageLensConfiguration
		s3:DeleteStorageLensConfigurationTagging s3:DeleteStorageLensGroup s3:DescribeJob
		s3:DescribeMultiRegionAccessPointOperation s3:DissociateAccessGrantsIdentityCenter s3:GetAccessGrant
		s3:GetAccessGrantsInstance s3:GetAccessGrantsInstanceForPrefix s3:GetAccessGrantsInstanceResourcePolicy
		s3:GetAccessGrantsLocation s3:GetAccessPoint s3:GetAccessPointConfigurationForObjectLambda
		s3:GetAccessPointForObjectLambda s3:GetAccessPointPolicy s3:GetAccessPointPolicyForObjectLambda
		s3:GetAccessPointPolicyStatus s3:GetAccessPointPolicyStatusForObjectLambda s3:GetAccountPublicAccessBlock
		s3:GetDataAccess s3:GetJobTagging s3:GetMultiRegionAccessPoint s3:GetMultiRegionAccessPointPolicy
		s3:GetMultiRegionAccessPointPolicyStatus s3:GetMultiRegionAccessPointRoutes s3:GetStorageLensConfiguration
		s3:GetStorageLensConfigurationTagging s3:GetStorageLensDashboard s3:GetStorageLensGroup s3:ListAccessGrants
		s3:ListAccessGrantsInstances s3:ListAccessGrantsLocations s3:ListAccessPoints
		s3:ListAccessPointsForObjectLambda s3:ListCallerAccessGrants s3:ListJobs s3:ListMultiRegionAccessPoints
		s3:ListStorageLensConfigurations s3:ListStorageLensGroups s3:PutAccessGrantsInstanceResourcePolicy
		s3:PutAccessPointConfigurationForObjectLambda s3:PutAccessPointPolicy s3:PutAccessPointPolicyForObjectLambda
		s3:PutAccessPointPublicAccessBlock s3:PutAccountPublicAccessBlock s3:PutJobTagging
		s3:PutMultiRegionAccessPointPolicy s3:PutStorageLensConfiguration s3:PutStorageLensConfigurationTagging
		s3:SubmitMultiRegionAccessPointRoutes s3:UpdateAccessGrantsLocation s3:UpdateJobPriority s3:UpdateJobStatus
		s3:UpdateStorageLensGroup`),
}
