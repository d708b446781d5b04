package s3

// StorageClasses are the names of the storage classes 0 to 3. They are Amazon's names, because S3
// clients accept no others. These four were chosen from the classes whose objects can be read at
// Amazon without a restore.
var StorageClasses = [...]string{"STANDARD", "STANDARD_IA", "ONEZONE_IA", "REDUCED_REDUNDANCY"}
