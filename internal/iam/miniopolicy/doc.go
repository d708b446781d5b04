// Package miniopolicy translates the policies of MinIO's users into policies with which ostor
// decides as MinIO would. A translation never allows more than its original.
//
// [Convert] is for policies that a MinIO has accepted already: it leaves out what it cannot
// translate, and says so. [Translate] is for new policies: it refuses a policy that it cannot
// translate, and also translates the rights to manage users. [ConvertBucket] is for bucket
// policies. [Correct] and [CorrectImport] are for the stored translations of earlier releases.
//
// The package has no state and no goroutines.
package miniopolicy
