package s3

// StorageClasses are the names of the storage classes 0 to 3. They are Amazon's names, because S3
// clients accept no others. At Amazon, objects of these four classes can be read without a restore.
var StorageClasses = [...]string{"STANDARD", "STANDARD_IA", "ONEZONE_IA", "REDUCED_REDUNDANCY"}
