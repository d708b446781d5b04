package miniodrive

// Leftover is a file or a setting on the drive that an import does not bring over.
type Leftover struct {
	What   string // a path below the drive, or the name of a setting
	Reason string // never has a secret
}
