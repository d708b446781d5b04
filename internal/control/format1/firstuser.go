package format1

// FirstEmail is the e-mail address of the user that `ostor serve` of 0.1.0 made in a volume without
// users.
const FirstEmail = "admin@ostor.local"

// MayBeFirstUser reports whether a user record may be the first user that release 0.1.0 created.
// Such a record has the format of 0.1.0 and the e-mail address FirstEmail. It is not a system user,
// because 0.1.0 had no management API. The caller must still check that the volume has no older
// user. If it has one, an administrator has given the address to somebody else.
func MayBeFirstUser(record []byte) bool {
	if Kind(record) != "user" {
		return false
	}
	u, err := parseUser(record)
	return err == nil && u.Email == FirstEmail && !u.System
}
