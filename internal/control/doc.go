// Package control encodes control files. These are the small files and records that describe the
// owner of a service, the live hosts, the servers of a volume, the settings and the users.
//
// A control file is one header line and indented JSON, so that an administrator can read it with
// cat. The header names the kind and version of the content and holds its checksum. FORMAT.md
// describes the header and the fields of each kind. The packages that own a kind define its fields
// and check its values.
//
// The package does no I/O. Callers add the name of the file to the errors of [Decode].
//
// The subpackage format1 reads the control files of release 0.1.0.
package control
