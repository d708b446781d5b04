package table

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// receiptBytes is the length of a receipt without an entry.
const receiptBytes = 26

// The flags of a receipt.
const (
	receiptExecuted = 1 << iota
	receiptFound
	receiptDeleteMarker
	receiptNull
)

// ReceiptKey returns the store key of the receipt for a book of tickets (cluster.Ticket).
func ReceiptKey(book uint64) []byte {
	return binary.BigEndian.AppendUint64(append(make([]byte, 0, 9), TagReceipt), book)
}

// ReceiptRecords is the common prefix of the store keys of the records that hold receipts.
var ReceiptRecords = StringKey(TagRecord, "/receipts/")

// ReceiptRecordKey returns the store key of the record that holds the receipt for a book of
// tickets.
func ReceiptRecordKey(book uint64) []byte {
	return fmt.Appendf(bytes.Clone(ReceiptRecords), "%016x", book)
}

// EncodeReceipt encodes the receipt for the ticket with the given number.
func EncodeReceipt(number uint64, r *cluster.Receipt) []byte {
	var flags byte
	// The order of these fields is that of the flags receiptExecuted to receiptNull.
	for i, set := range [...]bool{r.Executed, r.Found, r.DeleteMarker, r.Null} {
		if set {
			flags |= 1 << i
		}
	}
	b := append(make([]byte, 0, receiptBytes), formatReceipt, flags)
	b = binary.LittleEndian.AppendUint64(b, number)
	b = binary.LittleEndian.AppendUint64(b, r.Version.Generation)
	b = binary.LittleEndian.AppendUint64(b, r.Version.Sequence)
	if r.Entry != nil {
		b = AppendEntry(b, r.Entry)
	}
	return b
}

// NumberOfReceipt returns the number of the ticket that an encoded receipt is for.
func NumberOfReceipt(b []byte) (uint64, error) {
	const knownFlags = receiptExecuted | receiptFound | receiptDeleteMarker | receiptNull
	// A receipt begins with its format, its flags and the number.
	if len(b) < receiptBytes || b[0] != formatReceipt || b[1]&^knownFlags != 0 {
		return 0, fault.Undecodable("a receipt", b, formatReceipt)
	}
	return binary.LittleEndian.Uint64(b[2:]), nil
}

// DecodeReceipt decodes a receipt. The result shares no memory with b.
func DecodeReceipt(b []byte) (number uint64, r cluster.Receipt, err error) {
	number, err = NumberOfReceipt(b)
	if err != nil {
		return 0, r, err
	}
	// Byte 1 has the flags. The ticket's number follows, and the version begins at byte 10.
	r.Executed = b[1]&receiptExecuted != 0
	r.Found = b[1]&receiptFound != 0
	r.DeleteMarker = b[1]&receiptDeleteMarker != 0
	r.Null = b[1]&receiptNull != 0
	r.Version.Generation = binary.LittleEndian.Uint64(b[10:])
	r.Version.Sequence = binary.LittleEndian.Uint64(b[18:])
	// Any further bytes are a whole entry.
	if len(b) > receiptBytes {
		r.Entry = new(cluster.Entry)
		*r.Entry, err = DecodeEntry(b[receiptBytes:], "", DetailAll)
	}
	return number, r, err
}
